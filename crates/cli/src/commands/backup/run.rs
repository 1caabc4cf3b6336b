//! The command.

use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{ArgAction, Args};
use ottla_client::Client;
use ottla_metadata::acl::Operation;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::state::CopyMethod;
use serde_json::json;

use super::brokers::ClusterBrokers;
use super::collect::collect;
use super::file::BackupWriter;
use super::jobs::{self, LastTransactions};
use super::manifest::{BackupManifest, BackupPart, HELD_RECORDS, OMITTED_RECORDS};
use super::overtaken::ReadTopic;
use super::ranges::RecordWait;
use super::{registry, size};
use crate::connect::ConnectArgs;
use crate::countdown::Countdown;
use crate::durations::parse_duration;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::interruption::unless_interrupted;
use crate::output::Output;
use crate::own_tenants::own_tenants;
use crate::permissions::{NeededResource, denied};
use crate::quantities::format_bytes;
use crate::scan::{self, OffsetRanges, ScannedBatch};

/// Back up topics with their records, configs, schemas, group offsets, ACLs, users and quotas to a file
///
/// This command works with any Kafka cluster, and clients can keep running. The backup contains
/// the records that were committed when it started, so it waits for the transactions that were open then. It includes
/// only what your user has permission to see, and no passwords, because brokers never return them. The file is written
/// under a temporary name and renamed when it is complete and synced to disk. Use `ottla dump` to inspect and verify
/// a backup, and `ottla restore` to restore it.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla backup monday.backup
  ottla backup orders.backup --topic orders       back up one topic and its group offsets
  ottla backup settings.backup --data=false       leave out the records")]
pub(crate) struct BackupArgs {
    /// The backup file to write
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Whether to include the records; without them, groups are restored at offset 0
    #[arg(long, value_name = "BOOL", action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true")]
    data: bool,

    /// Back up only these topics, their group offsets and the schemas
    #[arg(short, long, value_name = "TOPIC,…", value_delimiter = ',')]
    topic: Vec<String>,

    /// Parts to omit from the backup
    #[arg(long, value_name = "PART,…", value_delimiter = ',')]
    skip: Vec<BackupPart>,

    /// The URL of any broker's HTTP port, used to reach the schema registry [default: the address that the brokers report]
    #[arg(long, value_name = "URL")]
    registry: Option<String>,

    /// How long to wait for open transactions, and for partitions that are held while their topic grows
    #[arg(long, value_name = "DURATION", default_value = "75s", value_parser = parse_duration)]
    timeout: Duration,

    /// After the timeout, write the backup without the records that cannot be read yet
    #[arg(long)]
    accept_loss: bool,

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
        let url = self
            .registry
            .as_deref()
            .map(registry::named_url)
            .transpose()?;
        let client = self.connect.client_without_settings().await?;
        let skipped = BackupPart::skipped(&self.skip, &self.topic);
        let mut manifest = BackupManifest {
            has_data: self.data,
            ..collect(&client, &self.topic, &skipped).await?
        };
        // After the groups' offsets, so that none of them is beyond the records.
        let (ranges, last) = if self.data {
            Box::pin(jobs::choose_ranges(&client, &mut manifest, self.wait())).await?
        } else {
            manifest.groups.retain(|it| !it.id.starts_with(ID_PREFIX));
            Default::default()
        };
        require_readable(&client, &ranges).await?;
        Box::pin(size::require_room(&client, &ranges, self.directory())).await?;
        // After the end offsets, so that no record has a newer schema.
        if !skipped.contains(&BackupPart::Schemas) {
            manifest.schemas = Box::pin(read_schemas(&client, url.as_deref())).await?;
        }
        let offsets: u64 = ranges.values().map(scan::span).sum();
        let bytes = if self.dry_run {
            let partial = self.partial_path();
            let tried = File::create_new(&partial).and_then(|_| fs::remove_file(&partial));
            tried.map_err(|error| self.file_error(&error))?;
            None
        } else {
            Some(
                self.write_or_remove(&client, &manifest, (ranges, last))
                    .await?,
            )
        };
        if !manifest.secret_configs.is_empty() {
            message!(
                "ottla: secret configs are not in the backup: {}",
                some_of(&manifest.secret_configs)
            );
        }
        if let tenants @ [_, ..] = &own_tenants(&client).await[..] {
            message!(
                "note: you are the admin of {}, so the backup lacks the cluster's configs, and the topics, groups, schemas, users, ACLs and quotas of others",
                some_of(tenants)
            );
        }
        if self.topic.is_empty() && !self.json {
            message!(
                "note: a backup never contains {}",
                CopyMethod::Backup.left_out()
            );
        }
        let held = manifest.held_partitions();
        if !held.is_empty() {
            message!(
                "ottla: {HELD_RECORDS}: {}; make another backup when `ottla topic describe` shows no hold",
                some_of(&held)
            );
        }
        let omitted = manifest.omitted_partitions();
        if !omitted.is_empty() {
            message!("ottla: {OMITTED_RECORDS}: {}", some_of(&omitted));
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
            "no records".to_owned()
        };
        let (file, summary) = (self.file.display(), manifest.summary());
        match bytes {
            Some(bytes) => message!(
                "wrote {file} ({}): {summary}, {records}",
                format_bytes(bytes as f64)
            ),
            None => message!("would write {file}: {summary}, {records}"),
        }
        Ok(())
    }

    fn wait(&self) -> RecordWait {
        RecordWait {
            timeout: self.timeout,
            accepts_loss: self.accept_loss,
        }
    }

    /// Returns the file's size.
    async fn write_or_remove(
        &self,
        client: &Client,
        manifest: &BackupManifest,
        records: (OffsetRanges, LastTransactions),
    ) -> Result<u64, CommandError> {
        let partial = self.partial_path();
        match unless_interrupted(self.write(client, manifest, records, &partial)).await {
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
        (ranges, last): (OffsetRanges, LastTransactions),
        partial: &Path,
    ) -> Result<u64, CommandError> {
        let in_file = |error: io::Error| self.file_error(&error);
        let file = File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(partial)
            .map_err(in_file)?;
        let mut writer = BackupWriter::new(BufWriter::with_capacity(256 * 1024, &file), manifest)
            .map_err(in_file)?;
        let mut countdown = Countdown::start("backing up", ranges.values().map(scan::span).sum());
        let (ranges, jobs) = (Vec::from_iter(ranges), manifest.jobs());
        for of_topic in ranges.chunk_by(|(one, _), (next, _)| one.topic == next.topic) {
            let mut read = ReadTopic::new(of_topic.iter().cloned().collect());
            let left = read.ranges.clone();
            let visit = |it: ScannedBatch| {
                read.count(&it);
                if last.includes(&it.batch.header) {
                    writer.write(&it).map_err(in_file)
                } else {
                    Ok(())
                }
            };
            let deleted = scan::scan(client, left, &mut countdown, visit).await?;
            for job in jobs.iter().filter(|it| it.topic == of_topic[0].0.topic) {
                read.require_backlog(client, manifest, job, &deleted)
                    .await?;
            }
        }
        let finish = || {
            writer.finish()?;
            file.sync_all()?;
            fs::rename(partial, &self.file)?;
            File::open(self.directory())?.sync_all()?;
            Ok(file.metadata()?.len())
        };
        finish().map_err(in_file)
    }

    fn directory(&self) -> &Path {
        let parent = self.file.parent().filter(|it| !it.as_os_str().is_empty());
        parent.unwrap_or(Path::new("."))
    }

    fn partial_path(&self) -> PathBuf {
        let mut partial = self.file.clone().into_os_string();
        partial.push(format!(".{}.partial", std::process::id()));
        PathBuf::from(partial)
    }

    fn file_error(&self, error: &io::Error) -> CommandError {
        CommandError::failed(format!("{}: {error}", self.file.display()))
    }
}

async fn require_readable(client: &Client, ranges: &OffsetRanges) -> Result<(), CommandError> {
    let with_records = ranges.iter().filter(|(_, range)| scan::span(range) > 0);
    let mut topics: Vec<&str> = with_records.map(|(it, _)| &*it.topic).collect();
    topics.dedup();
    let needed = topics
        .into_iter()
        .map(|it| (Operation::Read, NeededResource::Topic(it)));
    let missing = denied(client, needed.collect()).await;
    if missing.is_empty() {
        return Ok(());
    }
    let missing = some_of(&missing);
    Err(CommandError::failed(format!(
        "permission denied: you need {missing}"
    )))
}

/// Returns `None` if the cluster has no registry of its own.
async fn read_schemas(client: &Client, url: Option<&str>) -> Result<Option<String>, CommandError> {
    let brokers = ClusterBrokers::read(client).await?;
    if url.is_none() && registry::is_absent(&brokers) {
        message!(
            "ottla: schemas are not in the backup: the cluster has no built-in schema registry, or no fixed HTTP port"
        );
        return Ok(None);
    }
    let found = match url.or(client.config().registry_url.as_deref()) {
        Some(_) => registry::find(client, &brokers, url).await,
        None => Box::pin(registry::find_own(client)).await,
    };
    let exported = match found {
        Ok(found) => registry::export(client, &found).await,
        Err(why) => Err(why),
    };
    exported.map(Some).map_err(|why| {
        CommandError::Failed(format!(
            "cannot back up the schemas: {why}; set --registry to the URL of an Ottla broker's HTTP port, or save them \
             separately and add --skip schemas"
        ))
    })
}
