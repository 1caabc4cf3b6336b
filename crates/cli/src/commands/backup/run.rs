//! The command.

use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use clap::Args;
use ottla_client::Client;
use serde_json::json;

use super::collect::collect;
use super::file::BackupWriter;
use super::manifest::{BackupManifest, BackupPart};
use crate::connect::ConnectArgs;
use crate::countdown::Countdown;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::interruption::unless_interrupted;
use crate::output::Output;
use crate::quantities::format_bytes;
use crate::scan::{self, OffsetRanges};

/// Back up topics, configs, group offsets, ACLs, users and quotas to a file; --data includes the records
///
/// This command works with any Kafka cluster, and clients can keep running. With --data, the backup contains
/// the records that were committed when it started. It includes only what your user has permission to see, and
/// no passwords, because brokers never return them. The file is written under a temporary name and renamed when
/// it is complete and synced to disk. Use `ottla dump` to inspect and verify a backup, and `ottla restore` to
/// restore it.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla backup monday.backup --data
  ottla backup orders.backup --data --topic orders       back up one topic and its group offsets
  ottla backup settings.backup -b kafka-1:9092 --skip groups")]
pub(crate) struct BackupArgs {
    /// The backup file to write
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Include the topics' records in the backup
    #[arg(long)]
    data: bool,

    /// Back up only these topics and their group offsets
    #[arg(short, long, value_name = "TOPIC,…", value_delimiter = ',')]
    topic: Vec<String>,

    /// Parts to omit from the backup
    #[arg(long, value_name = "PART,…", value_delimiter = ',')]
    skip: Vec<BackupPart>,

    /// Replace the file if it exists
    #[arg(long)]
    force: bool,

    /// Show what the backup would contain without writing it
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl BackupArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        if self.file.exists() && !(self.force && self.file.is_file()) {
            let file = self.file.display();
            return Err(CommandError::failed(format!(
                "{file} already exists: choose another name, or use --force to overwrite a regular file"
            )));
        }
        let client = self.connect.client_without_settings().await?;
        let skipped = BackupPart::skipped(&self.skip, &self.topic);
        let manifest = BackupManifest {
            has_data: self.data,
            ..collect(&client, &self.topic, &skipped).await?
        };
        // After the groups' offsets, so that none of them is beyond the records.
        let topics = manifest.topics.iter().filter(|_| self.data);
        let partitions: Vec<_> = topics
            .flat_map(|it| scan::partitions_of(&it.name, it.partitions))
            .collect();
        let ranges = scan::ranges(&client, &partitions).await?;
        let offsets: u64 = ranges.values().map(scan::span).sum();
        let bytes = if self.dry_run {
            None
        } else {
            Some(self.write_or_remove(&client, &manifest, ranges).await?)
        };
        if !manifest.secret_configs.is_empty() {
            eprintln!(
                "ottla: secret configs are not in the backup: {}",
                some_of(&manifest.secret_configs)
            );
        }
        if self.json {
            let mut object = manifest.counts_json();
            object["offsets"] = json!(self.data.then_some(offsets));
            object["bytes"] = json!(bytes);
            let mut output = Output::new();
            output.json(&object)?;
            return Ok(output.finish()?);
        }
        let records = if self.data {
            format!("records spanning {offsets} offsets")
        } else {
            "no records (use --data to include them)".to_owned()
        };
        let (file, summary) = (self.file.display(), manifest.summary());
        match bytes {
            Some(bytes) => eprintln!(
                "wrote {file} ({}): {summary}, {records}",
                format_bytes(bytes as f64)
            ),
            None => eprintln!("would write {file}: {summary}, {records}"),
        }
        Ok(())
    }

    /// Returns the file's size.
    async fn write_or_remove(
        &self,
        client: &Client,
        manifest: &BackupManifest,
        ranges: OffsetRanges,
    ) -> Result<u64, CommandError> {
        let mut partial = self.file.clone().into_os_string();
        partial.push(format!(".{}.partial", std::process::id()));
        let partial = PathBuf::from(partial);
        match unless_interrupted(self.write(client, manifest, ranges, &partial)).await {
            Err(CommandError::Failed(reason)) => {
                let _ = fs::remove_file(&partial);
                Err(CommandError::failed(format!(
                    "{reason}\nottla: no backup was written"
                )))
            }
            written => written,
        }
    }

    async fn write(
        &self,
        client: &Client,
        manifest: &BackupManifest,
        ranges: OffsetRanges,
        partial: &Path,
    ) -> Result<u64, CommandError> {
        let in_file =
            |error: io::Error| CommandError::failed(format!("{}: {error}", self.file.display()));
        let file = File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(partial)
            .map_err(in_file)?;
        let mut writer = BackupWriter::new(BufWriter::with_capacity(256 * 1024, &file), manifest)
            .map_err(in_file)?;
        let mut countdown = Countdown::start("backing up", ranges.values().map(scan::span).sum());
        let ranges = Vec::from_iter(ranges);
        for of_topic in ranges.chunk_by(|(one, _), (next, _)| one.topic == next.topic) {
            let visit = |batch| writer.write(&batch).map_err(in_file);
            scan::scan(
                client,
                of_topic.iter().cloned().collect(),
                &mut countdown,
                visit,
            )
            .await?;
        }
        let finish = || {
            writer.finish()?;
            file.sync_all()?;
            fs::rename(partial, &self.file)?;
            let directory = self
                .file
                .parent()
                .filter(|directory| !directory.as_os_str().is_empty());
            File::open(directory.unwrap_or(Path::new(".")))?.sync_all()?;
            Ok(file.metadata()?.len())
        };
        finish().map_err(in_file)
    }
}
