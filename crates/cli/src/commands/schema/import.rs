//! `ottla schema import`. All parts are tried before the first one is imported.

use std::io::{self, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use ottla_config::text::decode;
use ottla_http_api::schemas_topic::SchemasTopic;
use serde::Deserialize;
use serde_json::json;

use super::registry::{RegistryArgs, RegistryConnection};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;

/// Each part is one batch of the metadata log, which other changes of the cluster wait for.
const PART_BYTES: usize = 512 << 10;

/// Import the schemas, IDs and settings of another schema registry
///
/// The file contains the records of the _schemas topic, in which Confluent Schema Registry and Karapace store
/// their state. Each line has a key and a value, separated by a tab.
///
/// If an ID or a version is already used by a different schema, the import fails before it changes anything.
/// Existing schemas are kept, so it is safe to repeat an import. The command warns about each schema that it
/// cannot parse, also with --dry-run.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla consume _schemas -b old:9092 --from earliest --exit-at-end --format '%k\\t%s\\n' > schemas.txt
  ottla schema import schemas.txt --dry-run
  ottla schema import schemas.txt")]
pub(crate) struct ImportSchemasArgs {
    /// A file with the records of the _schemas topic or the output of `ottla schema export`; use - for standard
    /// input
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Validate the file and print what would be imported, without importing it
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    registry: RegistryArgs,
}

/// Versions, and scopes with settings.
#[derive(Default, Deserialize)]
pub(in crate::commands) struct ImportCounts {
    imported: usize,
    unchanged: usize,
}

impl ImportSchemasArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let topic = read(&self.file);
        let topic = topic.map_err(|why| {
            CommandError::Usage(format!("{}: {}", self.file.display(), escaped(&why)))
        })?;
        for what in topic.ignored() {
            message!(
                "ottla: skipped during import (not supported): {}",
                escaped(what)
            );
        }
        let unparsable = topic.unparsable_versions();
        for it in &unparsable {
            let (subject, reason) = (escaped(it.subject.as_str()), escaped(&it.reason));
            message!(
                "ottla: warning: version {} of {subject} (ID {}) cannot be parsed: {reason}",
                it.version,
                it.id
            );
        }
        if !unparsable.is_empty() {
            message!(
                "ottla: clients can fetch and look up these schemas, but full validation rejects their records, and a new version \
                 cannot be compared with them"
            );
        }
        let parts = parts(topic.lines());
        if parts.is_empty() {
            return Err(CommandError::Usage(format!(
                "{}: the file contains no schemas",
                self.file.display()
            )));
        }
        let registry = self.registry.open().await?;
        let mut counts = send(&registry, &parts, true).await?;
        if !self.dry_run {
            counts = send(&registry, &parts, false).await.inspect_err(|_| {
                message!(
                    "ottla: the import may be incomplete: run the same command again to import the rest"
                );
            })?;
        }
        let ImportCounts {
            imported,
            unchanged,
        } = counts;
        let mut output = Output::new();
        if self.json {
            output.json(
                &json!({"imported": imported, "unchanged": unchanged, "dry_run": self.dry_run, "unparsable": unparsable}),
            )?
        } else {
            let verb = if self.dry_run {
                "would import"
            } else {
                "imported"
            };
            output.line(&format!(
                "{verb} {imported} versions and settings; {unchanged} already existed"
            ))?;
        }
        Ok(output.finish()?)
    }
}

fn read(file: &Path) -> Result<SchemasTopic, String> {
    let mut bytes = Vec::new();
    let read = if file == Path::new("-") {
        io::stdin().read_to_end(&mut bytes)
    } else {
        std::fs::File::open(file).and_then(|mut file| file.read_to_end(&mut bytes))
    };
    read.map_err(|error| error.to_string())?;
    let decoded = decode(&bytes).map_err(|error| error.to_string())?;
    SchemasTopic::read(&decoded)
}

/// For links, which import the schemas of their source.
pub(in crate::commands) fn imports_in_parts(
    text: &str,
) -> Result<Vec<ottla_metadata::operations::ImportSchemas>, String> {
    let parts = parts(SchemasTopic::read(text)?.lines());
    parts
        .iter()
        .map(|it| SchemasTopic::read(it).map(SchemasTopic::into_import))
        .collect()
}

pub(in crate::commands) fn parts(lines: impl Iterator<Item = String>) -> Vec<String> {
    let mut parts: Vec<String> = Vec::new();
    for line in lines {
        match parts.last_mut().filter(|part| part.len() < PART_BYTES) {
            Some(part) => part.push_str(&line),
            None => parts.push(line),
        }
    }
    parts
}

pub(in crate::commands) async fn send(
    registry: &RegistryConnection,
    parts: &[String],
    is_dry_run: bool,
) -> Result<ImportCounts, CommandError> {
    let path = format!("/_schemas?dryRun={is_dry_run}");
    let is_watched = parts.len() > 1 && io::stderr().is_terminal();
    let mut all = ImportCounts::default();
    for (part, number) in parts.iter().zip(1..) {
        let mut answer = Vec::new();
        let sent = registry.request(&path, Some(part.clone()), |piece| {
            answer.extend_from_slice(piece);
            answer.len() < PART_BYTES
        });
        sent.await?;
        let counts: ImportCounts = serde_json::from_slice(&answer).map_err(CommandError::failed)?;
        all.imported += counts.imported;
        all.unchanged += counts.unchanged;
        if is_watched {
            let verb = if is_dry_run { "checked" } else { "imported" };
            let end = if number == parts.len() { "\n" } else { "" };
            let _ = write!(
                io::stderr(),
                "\r{verb} part {number} of {}{end}",
                parts.len()
            );
        }
    }
    Ok(all)
}
