//! `ottla schema list`, `ottla schema get` and `ottla schema diff`.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use futures::{StreamExt, TryStreamExt};
use ottla_http_client::Method;
use ottla_record_formats::schema_text::{DiffLine, differences, readable_schema};
use ottla_schema::{Schema, SchemaType};
use serde_json::{Value, json};

use super::file::{read_text, version_path};
use super::registry::{RegistryArgs, RegistryConnection, segment};
use crate::failure::CommandError;
use crate::output::Output;
use crate::topic_names::fits;

const REQUESTS_IN_FLIGHT_MAX: usize = 8;

/// List the subjects with their latest versions, or all versions of some subjects
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla schema list
  ottla schema list 'orders*' --versions")]
pub(crate) struct ListSchemasArgs {
    /// List only the subjects with this name, in which * stands for any text
    #[arg(value_name = "SUBJECT", default_value = "*")]
    pattern: String,

    /// List every version instead of only the latest
    #[arg(long)]
    versions: bool,

    /// Print one JSON object per version
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    registry: RegistryArgs,
}

/// Print a schema
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("which").required(true), after_help = "\
Examples:
  ottla schema get payments-value > payment.avsc
  ottla schema get payments-value --version 2
  ottla schema get --id 17")]
pub(crate) struct GetSchemaArgs {
    /// The subject
    #[arg(value_name = "SUBJECT", group = "which")]
    subject: Option<String>,

    /// The version of the subject [default: the latest]
    #[arg(long, value_name = "NUMBER", requires = "subject")]
    version: Option<i32>,

    /// The schema's ID, in place of a subject
    #[arg(long, value_name = "ID", group = "which")]
    id: Option<i32>,

    /// Print the registry's JSON object, with the schema's ID, type and references
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    registry: RegistryArgs,
}

/// Show the differences between two versions of a subject, or between a version and a file
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla schema diff payments-value                       the latest version and the one before it
  ottla schema diff payments-value 1 3
  ottla schema diff payments-value --file payment.avsc   the latest version and a file")]
pub(crate) struct DiffSchemasArgs {
    /// The subject
    #[arg(value_name = "SUBJECT")]
    subject: String,

    /// The old version [default: the one before the latest, or with --file the latest]
    #[arg(value_name = "OLD")]
    old: Option<i32>,

    /// The new version [default: the latest]
    #[arg(value_name = "NEW", conflicts_with = "file")]
    new: Option<i32>,

    /// Compare with the schema in this file
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,

    #[command(flatten)]
    registry: RegistryArgs,
}

impl ListSchemasArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let registry = &self.registry.open().await?;
        // This prefix selects all contexts.
        let subjects = registry
            .call(Method::GET, "/subjects?subjectPrefix=:*:", None)
            .await?;
        let subjects = subjects
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str);
        let mut wanted = Vec::new();
        for subject in subjects.filter(|it| fits(&self.pattern, it)) {
            if self.versions {
                wanted.extend(
                    versions(registry, subject)
                        .await?
                        .into_iter()
                        .map(|it| (subject, Some(it))),
                );
            } else {
                wanted.push((subject, None));
            }
        }
        let described = futures::stream::iter(wanted).map(|(subject, version)| async move {
            // It may have been deleted meanwhile.
            let found = registry
                .find(Method::GET, &version_path(subject, version), None)
                .await?;
            Ok::<_, CommandError>(found.map(|it| {
                (
                    subject,
                    it["version"].clone(),
                    it["id"].clone(),
                    type_of(&it).to_owned(),
                )
            }))
        });
        let described: Vec<_> = described
            .buffered(REQUESTS_IN_FLIGHT_MAX)
            .try_collect()
            .await?;
        let (mut output, mut rows) = (Output::new(), Vec::new());
        for (subject, version, id, schema_type) in described.into_iter().flatten() {
            if self.json {
                output.json(
                    &json!({"subject": subject, "version": version, "id": id, "type": schema_type}),
                )?;
            } else {
                rows.push(vec![
                    subject.to_owned(),
                    version.to_string(),
                    id.to_string(),
                    schema_type,
                ]);
            }
        }
        output.table(&["SUBJECT", ">VERSION", ">ID", "TYPE"], &rows)?;
        Ok(output.finish()?)
    }
}

impl GetSchemaArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let path = match (&self.subject, self.id) {
            (Some(subject), _) => version_path(subject, self.version),
            (None, id) => format!("/schemas/ids/{}", id.unwrap_or_default()),
        };
        let schema = self
            .registry
            .open()
            .await?
            .call(Method::GET, &path, None)
            .await?;
        let mut output = Output::new();
        if self.json {
            output.json(&schema)?;
        } else {
            output.line(&text_of(&schema))?;
        }
        Ok(output.finish()?)
    }
}

impl DiffSchemasArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (registry, subject) = (self.registry.open().await?, &self.subject);
        let file = self
            .file
            .as_deref()
            .map(read_text)
            .transpose()
            .map_err(CommandError::Usage)?;
        let old = match (self.old, &file) {
            (None, None) => {
                let before_latest = versions(&registry, subject).await?.into_iter().nth_back(1);
                Some(before_latest.ok_or_else(|| {
                    CommandError::Failed(format!("{subject} has only one version"))
                })?)
            }
            (old, _) => old,
        };
        let old = registry
            .call(Method::GET, &version_path(subject, old), None)
            .await?;
        let (new_name, new_text) = if let Some(text) = file {
            // The registry has rewritten the layout of its schema. A file with references cannot be parsed here.
            let parsed = SchemaType::from_name(type_of(&old))
                .and_then(|it| Schema::parse(it, &text, &[]).ok());
            (
                "the file".to_owned(),
                readable_schema(
                    type_of(&old),
                    &parsed.map_or(text, |it| it.text()),
                    usize::MAX,
                ),
            )
        } else {
            let new = registry
                .call(Method::GET, &version_path(subject, self.new), None)
                .await?;
            (format!("version {}", new["version"]), text_of(&new))
        };
        let lines = differences(&text_of(&old), &new_text);
        let verb = if lines.is_empty() {
            "there are no differences"
        } else {
            "differences"
        };
        message!(
            "{verb} between version {} (-) and {new_name} (+)",
            old["version"]
        );
        let mut output = Output::new();
        output.lines(&Vec::from_iter(lines.iter().map(DiffLine::text)))?;
        Ok(output.finish()?)
    }
}

pub(super) async fn versions(
    registry: &RegistryConnection,
    subject: &str,
) -> Result<Vec<i32>, CommandError> {
    let listed = registry
        .call(
            Method::GET,
            &format!("/subjects/{}/versions", segment(subject)),
            None,
        )
        .await?;
    serde_json::from_value(listed).map_err(CommandError::failed)
}

/// Confluent's registry leaves the type out for Avro.
pub(super) fn type_of(schema: &Value) -> &str {
    schema["schemaType"]
        .as_str()
        .unwrap_or(SchemaType::Avro.name())
}

fn text_of(schema: &Value) -> String {
    readable_schema(
        type_of(schema),
        schema["schema"].as_str().unwrap_or_default(),
        usize::MAX,
    )
}
