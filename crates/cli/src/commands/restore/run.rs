//! The command. Nothing is changed before the whole file has been read, and the cluster has checked what it can.
//! Quotas and ACLs come last, because they may slow down or shut out whoever restores.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::Args;
use ottla_client::Client;
use ottla_protocol::records::Compression;
use ottla_security::secret::Secret;
use serde_json::json;

use super::contents::BackupContents;
use super::target::{self, RestoreProgress};
use super::{records, rest, topics};
use crate::commands::backup::file::BackupReader;
use crate::commands::backup::manifest::{BackupManifest, BackupPart};
use crate::connect::ConnectArgs;
use crate::countdown::Countdown;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::interruption::unless_interrupted;
use crate::output::Output;
use crate::properties;
use crate::quantities::counted;

/// Restore a whole backup to an empty cluster, or selected topics from a backup to any cluster
///
/// The whole file is checked first. Records keep their partition, order, key, value, headers and timestamp.
/// They keep their offsets if the log began at 0 and had no gaps; otherwise they are numbered from 0, and group
/// offsets are translated to point at the same records. Do not start producers or consumers until the restore
/// is complete.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla restore monday.backup --dry-run
  ottla restore monday.backup --passwords passwords.properties
  ottla restore monday.backup --resume                    continue after an interruption
  ottla restore monday.backup --topic orders              restore a deleted topic
  ottla restore monday.backup --replication-factor 1 --skip acls,users")]
pub(crate) struct RestoreArgs {
    /// The backup file, as written by `ottla backup`
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Continue an interrupted restore of the same file
    #[arg(long)]
    resume: bool,

    /// Restore only these topics and their group offsets
    #[arg(short, long, value_name = "TOPIC,…", value_delimiter = ',')]
    topic: Vec<String>,

    /// Parts of the backup to skip
    #[arg(long, value_name = "PART,…", value_delimiter = ',')]
    skip: Vec<BackupPart>,

    /// Configs to skip wherever they are set, such as those that only the source cluster supports
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    skip_config: Vec<String>,

    /// Number of replicas of each partition [default: as in the backup]
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,

    /// A properties file with a line USER=PASSWORD for each user to be created
    #[arg(long, value_name = "FILE")]
    passwords: Option<PathBuf>,

    /// Validate the backup and the target cluster without restoring anything
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// A restore that has been checked.
struct RestorePlan {
    manifest: BackupManifest,
    contents: BackupContents,
    progress: RestoreProgress,
    /// Of the users to be created.
    passwords: BTreeMap<String, Secret>,
    users_without_password: Vec<String>,
}

impl RestoreArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let plan = self.plan(&client).await?;
        if !self.dry_run {
            match unless_interrupted(Box::pin(self.execute(&client, &plan))).await {
                Err(CommandError::Failed(reason)) => {
                    let next = "the restore is not complete: repeat the command with --resume";
                    return Err(CommandError::failed(format!("{reason}\nottla: {next}")));
                }
                executed => executed?,
            }
        }
        self.report(plan)
    }

    async fn plan(&self, client: &Client) -> Result<RestorePlan, CommandError> {
        let (reader, mut manifest) = BackupReader::open(&self.file)?;
        let mut passwords = self.read_passwords(&manifest)?;
        self.select(&mut manifest)?;
        if !self.resume {
            target::require_empty(client, &manifest, self.topic.is_empty()).await?;
        }
        let contents = self.read_contents(reader, &manifest)?;
        if manifest.has_data {
            contents.translate(&mut manifest);
        }
        let progress = if self.resume {
            target::progress(client, &self.file, &manifest, &contents).await?
        } else {
            RestoreProgress::default()
        };
        let mut rejections = topics::check(client, &manifest.topics, &progress).await?;
        rejections.extend(rest::configs_and_quotas(client, &manifest, true).await);
        if !manifest.acls.is_empty() {
            rejections.extend(
                client
                    .admin()
                    .describe_acls()
                    .await
                    .err()
                    .map(|error| error.to_string()),
            );
        }
        let mut missing = rest::missing_users(client, &manifest)
            .await
            .unwrap_or_else(|error| {
                rejections.push(error.to_string());
                Vec::new()
            });
        if !rejections.is_empty() {
            rejections.push(
                "use --skip, --skip-config or --replication-factor to change what is restored"
                    .to_owned(),
            );
            return Err(CommandError::rejected(&rejections));
        }
        passwords.retain(|user, _| missing.contains(user));
        missing.retain(|user| !passwords.contains_key(user));
        Ok(RestorePlan {
            manifest,
            contents,
            progress,
            passwords,
            users_without_password: missing,
        })
    }

    fn read_passwords(
        &self,
        manifest: &BackupManifest,
    ) -> Result<BTreeMap<String, Secret>, CommandError> {
        let Some(path) = &self.passwords else {
            return Ok(BTreeMap::new());
        };
        let lines = properties::read_file(path)?;
        // The name is not repeated: on a line without one it is the password.
        match lines
            .iter()
            .position(|it| !manifest.users.contains_key(&it.name) || it.value.expose().is_empty())
        {
            Some(index) => Err(CommandError::Usage(format!(
                "{}: entry {} must have the form USER=PASSWORD and name a user in the \
                 backup; run `ottla dump` to list the users",
                path.display(),
                index + 1
            ))),
            None => Ok(lines.into_iter().map(|it| (it.name, it.value)).collect()),
        }
    }

    /// Leaves in the manifest what the options ask for.
    fn select(&self, manifest: &mut BackupManifest) -> Result<(), CommandError> {
        if let Some(missing) = self
            .topic
            .iter()
            .find(|name| manifest.topics.iter().all(|it| it.name != **name))
        {
            return Err(CommandError::failed(format!(
                "the backup does not contain topic {missing}; run `ottla dump` to list its topics"
            )));
        }
        manifest
            .retain_topics(|name| self.topic.is_empty() || self.topic.iter().any(|it| it == name));
        for part in BackupPart::skipped(&self.skip, &self.topic) {
            manifest.remove(part);
        }
        for topic in &mut manifest.topics {
            topic.replication_factor = self.replication_factor.unwrap_or(topic.replication_factor);
        }
        let of_topics = manifest.topics.iter_mut().map(|topic| &mut topic.configs);
        let others = manifest
            .group_configs
            .values_mut()
            .chain(manifest.client_metrics.values_mut());
        for configs in of_topics
            .chain(others)
            .chain([&mut manifest.cluster_configs])
        {
            configs.retain(|name, _| !self.skip_config.contains(name));
        }
        Ok(())
    }

    fn read_contents(
        &self,
        mut reader: BackupReader,
        manifest: &BackupManifest,
    ) -> Result<BackupContents, CommandError> {
        let wanted: BTreeSet<&str> = manifest
            .topics
            .iter()
            .map(|topic| topic.name.as_str())
            .collect();
        let mut contents = BackupContents::new(manifest);
        let file = self.file.metadata().ok().filter(|it| it.is_file());
        let file = file.ok_or_else(|| {
            CommandError::failed(
                "the backup must be a regular file, not a pipe, because it is read twice",
            )
        })?;
        let mut countdown = Countdown::start("checking the file", file.len());
        while let Some(scanned) = reader.next_batch()? {
            if wanted.contains(&*scanned.partition.topic) {
                let records = scanned.records().map_err(|error| reader.damaged(error))?;
                let compression = scanned.batch.header.attributes.compression();
                contents.add(
                    &scanned.partition,
                    compression.unwrap_or(Compression::None),
                    &records,
                );
            }
            countdown.set(reader.position);
        }
        Ok(contents)
    }

    async fn execute(&self, client: &Client, plan: &RestorePlan) -> Result<(), CommandError> {
        let RestorePlan {
            manifest,
            contents,
            progress,
            ..
        } = plan;
        topics::create(client, &manifest.topics, contents, progress).await?;
        records::produce(client, &self.file, contents, progress).await?;
        topics::finish(client, &manifest.topics, contents, progress).await?;
        for group in &manifest.groups {
            rest::group(client, group, self.resume).await?;
        }
        rest::users(client, manifest, &plan.passwords).await?;
        if let Some(rejection) = rest::configs_and_quotas(client, manifest, false)
            .await
            .pop()
        {
            return Err(CommandError::Failed(rejection));
        }
        Ok(rest::acls(client, manifest).await?)
    }

    fn report(&self, plan: RestorePlan) -> Result<(), CommandError> {
        let RestorePlan {
            mut manifest,
            contents,
            progress,
            users_without_password,
            ..
        } = plan;
        manifest
            .users
            .retain(|user, _| !users_without_password.contains(user));
        let records: i64 = contents.partitions.values().map(|it| it.records).sum();
        let renumbered = contents
            .partitions
            .iter()
            .filter(|(_, it)| it.offsets_change);
        let renumbered: Vec<String> = renumbered
            .map(|(partition, _)| partition.to_string())
            .collect();
        let groups = manifest.groups.iter().filter(|_| !manifest.has_data);
        let ahead: Vec<String> = groups.map(|group| group.id.clone()).collect();
        for (what, names) in [
            (
                "record offsets are renumbered from 0, and group offsets are adjusted to \
                 match, in these partitions",
                &renumbered,
            ),
            (
                "these users are not restored because --passwords has no password for them \
                 (add them with `ottla user create`)",
                &users_without_password,
            ),
            (
                "secret configs are not in the backup; set them with `ottla config alter`",
                &manifest.secret_configs,
            ),
            (
                "the backup has no records, so these groups may skip new records until you \
                 run `ottla group reset-offsets`",
                &ahead,
            ),
        ] {
            if !names.is_empty() {
                eprintln!("ottla: {what}: {}", escaped(&some_of(names)));
            }
        }
        if contents.header_names_not_utf8 > 0 {
            let names = counted(contents.header_names_not_utf8, "header name");
            eprintln!("ottla: invalid UTF-8 bytes are replaced with U+FFFD in {names}");
        }
        if !self.json {
            let done = if self.dry_run {
                "would restore"
            } else {
                "restored"
            };
            eprintln!(
                "{done} {}, {}",
                manifest.summary(),
                counted(records, "record")
            );
            return Ok(());
        }
        let mut object = manifest.counts_json();
        object["records"] = json!(records);
        object["records_already_there"] = json!(progress.records.values().sum::<i64>());
        object["renumbered_partitions"] = json!(renumbered);
        object["users_without_password"] = json!(users_without_password);
        object["dry_run"] = json!(self.dry_run);
        let mut output = Output::new();
        output.json(&object)?;
        Ok(output.finish()?)
    }
}
