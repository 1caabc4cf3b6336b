//! The command. Nothing is changed before the whole file has been read, and the cluster has checked what it can.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use clap::{ArgAction, Args};
use ottla_client::Client;
use ottla_metadata::topic_name::{TopicName, is_internal};
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::extensions::jobs::is_job_config;
use ottla_protocol::extensions::links::SET_ASIDE;
use ottla_security::secret::Secret;

use super::own_store::{OwnStoreArgs, TopicRestore};
use super::plan::RestorePlan;
use super::schemas::{self, SchemaImport};
use super::settings::{SettingRules, dynamic_defaults, target_defaults};
use super::source::RestoreSource;
use super::store::StoreBackup;
use super::topics::PlannedTopic;
use super::{listing, report, rest, target, topics};
use crate::commands::backup::brokers::ClusterBrokers;
use crate::commands::backup::manifest::{BackupManifest, BackupPart};
use crate::commands::backup::registry::named_url;
use crate::commands::store::session::StoreSession;
use crate::commands::user::surprise_in;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::interruption::unless_interrupted;
use crate::own_tenants::own_tenants;
use crate::properties;
use crate::times::{TimeArg, parse_time};

/// Restore topics or a whole cluster from an object store or a backup file
///
/// Without a file or URL, the brokers restore topics from their own object store, also deleted ones. This needs the ALTER
/// permission on the cluster. Tiered segments are shared, and a partition serves clients when the rest is downloaded.
///
/// With a file or URL, this command copies a whole backup to an empty cluster, or selected topics to any cluster. A store
/// is only read, so its cluster can keep running. The credentials come from the environment. The whole backup is checked
/// first. Do not start producers or consumers until the restore is complete.
///
/// Records keep their partition, offset, key, value, headers and timestamp. A cluster other than Ottla numbers them from 0
/// instead, and group offsets are then translated. A topic that keeps its name gets the positions of its groups and jobs
/// back, and the jobs are paused. A retention limit is turned off if it would delete restored records at once.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla restore --list                                    show what the cluster's own store has
  ottla restore --topic orders                            restore a deleted topic from it
  ottla restore --topic orders --time -2h --as before     restore it as it was two hours ago
  ottla restore s3://bucket/production -b staging:9092    rehearse the restore of a cluster
  ottla restore monday.backup --dry-run
  ottla restore monday.backup --passwords passwords.properties
  ottla restore monday.backup --resume                    continue after an interruption
  ottla restore monday.backup --topic orders --as old     restore a topic beside the current one")]
pub(crate) struct RestoreArgs {
    /// A file that `ottla backup` has written, or the URL of an object store [default: the cluster's own store]
    #[arg(value_name = "FILE|URL", required_unless_present_any = ["topic", "list"])]
    file: Option<PathBuf>,

    /// List the topics and the times that can be restored
    #[arg(long, conflicts_with_all = ["time", "new_name", "resume", "dry_run"])]
    list: bool,

    /// From an object store, restore the last round of backups that was complete at this time, such as
    /// 2026-11-23T10:00:00Z or -2h [default: the last round, or the newest records of the cluster's own store]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    time: Option<TimeArg>,

    /// Continue an interrupted restore of the same backup
    #[arg(long, requires = "file")]
    resume: bool,

    /// With --resume, the time of the round that an interrupted restore without --time has printed
    #[arg(long, value_name = "TIME", requires = "resume", conflicts_with = "time", value_parser = parse_time)]
    round: Option<TimeArg>,

    /// Restore only these topics, with their schemas and group offsets; a file or URL can also fill an empty topic
    #[arg(short, long, value_name = "TOPIC,…", value_delimiter = ',')]
    topic: Vec<String>,

    /// Restore the topic under this name, without group offsets
    #[arg(long = "as", value_name = "NAME", requires = "topic")]
    new_name: Option<String>,

    /// Whether to turn off each retention limit that the restored records already exceed
    #[arg(long, requires = "file", value_name = "BOOL", action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true")]
    keep_expired: bool,

    /// Make yourself the user of all restored jobs; without this, you need ALTER on the cluster to restore the jobs of others
    #[arg(long, requires = "file")]
    take_over_jobs: bool,

    /// Number the records of each partition from 0, without gaps, and translate the group offsets
    #[arg(long, requires = "file")]
    renumber: bool,

    /// The URL of any broker's HTTP port, used to reach the schema registry [default: the address that the brokers report]
    #[arg(long, requires = "file", value_name = "URL")]
    registry: Option<String>,

    /// Parts of the backup to skip
    #[arg(long, value_name = "PART,…", value_delimiter = ',')]
    skip: Vec<BackupPart>,

    /// Names of configs not to restore on any resource, such as configs that only the source cluster supports
    #[arg(long, requires = "file", value_name = "NAME,…", value_delimiter = ',')]
    skip_config: Vec<String>,

    /// Number of replicas of each partition [default: as in the backup]
    #[arg(short, long, requires = "file", value_name = "COUNT", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,

    /// A properties file with a line USER=PASSWORD for each user to be created
    #[arg(long, requires = "file", value_name = "FILE")]
    passwords: Option<PathBuf>,

    /// Validate the backup and the target cluster without restoring anything
    #[arg(long)]
    dry_run: bool,

    /// Print JSON; this needs a file, a URL or --list
    #[arg(long)]
    json: bool,

    #[command(flatten, next_help_heading = "Without a file or URL")]
    own_store: OwnStoreArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl RestoreArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let url = self
            .file
            .as_deref()
            .and_then(Path::to_str)
            .filter(|it| it.contains("://"));
        match &self.file {
            Some(path) if self.list && url.is_none() => {
                listing::of_file(path, &self.topic, self.json)
            }
            _ if self.list => listing::of_store(url, &self.connect, &self.topic, self.json).await,
            Some(path) => Box::pin(self.copy(path, url)).await,
            None => Box::pin(self.restore_in_brokers()).await,
        }
    }

    /// Checks all topics before it restores the first.
    async fn restore_in_brokers(&self) -> Result<(), CommandError> {
        let usage = |why: &str| Err(CommandError::Usage(why.to_owned()));
        let renamed = self.renamed()?;
        if self.json {
            return usage("--json needs a file, a URL or --list");
        } else if self.skip.iter().any(|it| *it != BackupPart::Groups) {
            return usage(
                "without a file or URL, --skip accepts only groups, because nothing else is restored with a topic",
            );
        } else if self.own_store.id.is_some() && self.topic.len() > 1 {
            return usage("--id: --topic must name exactly one topic");
        }
        let session = StoreSession::open(&self.connect).await?;
        let time_ms = self.time.as_ref().map(|it| it.announced("--time"));
        let mut restores = Vec::new();
        for topic in BTreeSet::from_iter(&self.topic) {
            let name = renamed.map_or(topic.as_str(), |(_, new)| new);
            let request = self.own_store.request(topic, name, time_ms);
            restores.push(TopicRestore::plan(&session, request, !self.skip.is_empty()).await?);
        }
        if self.dry_run {
            message!("nothing was changed, because this is a dry run");
            return Ok(());
        }
        for restore in restores {
            restore.execute(&session).await?;
        }
        Ok(())
    }

    /// `url` is the path, if that names a store.
    async fn copy(&self, path: &Path, url: Option<&str>) -> Result<(), CommandError> {
        let renamed = self.renamed()?;
        let store = match url {
            Some(url) => {
                let time_ms = self.time.as_ref().map(|it| it.announced("--time"));
                let time_ms = time_ms.or_else(|| Some(self.round.as_ref()?.announced("--round")));
                let store =
                    StoreBackup::open(url, &self.topic, time_ms, self.time.is_none()).await?;
                // The last round may no longer be the one with which the restore began.
                if self.resume && time_ms.is_none() && store.round_time().is_some() {
                    return Err(CommandError::Usage("--resume needs the time of the round that the first run has printed: give it as --time if that run had --time, and otherwise as --round".to_owned()));
                }
                Some(store)
            }
            None if self.time.is_some() || self.round.is_some() => {
                return Err(CommandError::Usage(
                    "--time needs the URL of an object store, because a file has only one moment"
                        .to_owned(),
                ));
            }
            None => None,
        };
        let source = RestoreSource {
            path,
            store: store.as_ref(),
            renamed,
        };
        let url = self.registry.as_deref().map(named_url).transpose()?;
        let client = self.connect.client_without_settings().await?;
        let plan = Box::pin(self.plan(&client, source, url.as_deref())).await?;
        if plan.manifest.schemas.is_none() && !self.skip.contains(&BackupPart::Schemas) {
            message!(
                "ottla: schemas are not in the backup: if the records need any, run `ottla \
                 schema import` before clients register new ones"
            );
        }
        report::warnings(&plan);
        if !self.dry_run {
            match unless_interrupted(Box::pin(plan.execute(&client, source))).await {
                Err(CommandError::Failed(reason)) => {
                    let next = "the restore is not complete: repeat the command with --resume";
                    let option = if self.time.is_some() {
                        "--time"
                    } else {
                        "--round"
                    };
                    let time = store.as_ref().and_then(|it| it.round_time());
                    let time = time.map(|it| format!(" {option} {it}")).unwrap_or_default();
                    return Err(CommandError::failed(format!(
                        "{reason}\nottla: {next}{time}"
                    )));
                }
                executed => executed?,
            }
        }
        report::result(&plan, self.dry_run, self.json)
    }

    /// The old name and the new one.
    fn renamed(&self) -> Result<Option<(&str, &str)>, CommandError> {
        let usage = |why: &str| CommandError::Usage(format!("--as: {}", escaped(why)));
        Ok(match (self.new_name.as_deref(), &self.topic[..]) {
            (None, _) => None,
            (Some(new), _) if is_internal(new) => {
                return Err(usage(
                    "the new name must not be that of an internal \
                 topic",
                ));
            }
            (Some(new), [old]) => {
                TopicName::parse(new).map_err(|error| usage(&error.to_string()))?;
                Some((old.as_str(), new))
            }
            (Some(_), _) => return Err(usage("--topic must name exactly one topic")),
        })
    }

    async fn plan(
        &self,
        client: &Client,
        source: RestoreSource<'_>,
        url: Option<&str>,
    ) -> Result<RestorePlan, CommandError> {
        let mut manifest = source.manifest()?;
        let mut passwords = self.read_passwords(&manifest)?;
        self.select(&mut manifest)?;
        let live_jobs = Box::pin(super::jobs::live_readers(client, &manifest)).await;
        super::jobs::select(&mut manifest, &live_jobs);
        if !self.resume {
            target::require_empty(client, &manifest, self.topic.is_empty()).await?;
        }
        Box::pin(super::jobs::add_users(
            client,
            &mut manifest,
            self.take_over_jobs,
        ))
        .await?;
        let marks_topics = topics::can_keep_offsets(client, &manifest.topics).await?;
        let keeps_offsets = marks_topics && !self.renumber && manifest.has_data;
        let contents = source.contents(&manifest, keeps_offsets)?;
        contents.translate(&mut manifest);
        let progress = target::progress(client, source, &manifest, &contents).await?;
        let brokers = ClusterBrokers::read(client).await?;
        let rules = SettingRules {
            marks_topics,
            source: manifest.topic_defaults.clone(),
            target: target_defaults(&brokers.configs, &manifest.cluster_configs),
            now_ms: SystemClock::default().now_ms(),
            keeps_expired: self.keep_expired,
            is_resumed: self.resume,
            keeps_offsets,
        };
        let topics = manifest
            .topics
            .iter()
            .map(|it| PlannedTopic::new(it, &rules, &contents, &progress))
            .collect();
        let is_partial = !self.topic.is_empty();
        if let Some(all) = manifest.schemas.as_mut().filter(|_| is_partial) {
            let new_name = self.new_name.as_deref();
            *all = schemas::of_topics(all, &self.topic, new_name, &contents.schema_ids);
        }
        // The admin of a tenant restores into a cluster that is in use, and cannot change the tenant itself.
        let own_tenants = own_tenants(client).await;
        manifest
            .tenants
            .retain(|name, _| !own_tenants.contains(name));
        let is_partial = is_partial || !own_tenants.is_empty();
        let (mut rejections, mut import) = (Vec::new(), None);
        if let Some(wanted) = manifest.schemas.as_deref().filter(|it| !it.is_empty()) {
            match Box::pin(SchemaImport::check(
                client, &brokers, url, wanted, is_partial,
            ))
            .await
            {
                Ok(checked) => import = Some(checked),
                Err(why) => rejections.push(format!(
                    "the schemas cannot be restored (see --registry and --skip schemas): {why}"
                )),
            }
        }
        let mut missing = rest::missing_users(client, &manifest)
            .await
            .unwrap_or_else(|error| {
                rejections.push(error.to_string());
                Vec::new()
            });
        passwords.retain(|user, _| missing.contains(user));
        missing.retain(|user| !passwords.contains_key(user));
        manifest.users.retain(|user, _| !missing.contains(user));
        let plan = RestorePlan {
            manifest,
            contents,
            progress,
            rules,
            topics,
            schemas: import,
            live_jobs,
            passwords,
            users_without_password: missing,
        };
        rejections.extend(Box::pin(plan.check(client)).await?);
        if !rejections.is_empty() {
            rejections.push(
                "use --skip, --skip-config, --replication-factor or --keep-expired=false to change what is restored, or --topic with --as for another name"
                    .to_owned(),
            );
            return Err(CommandError::rejected(&rejections));
        }
        Ok(plan)
    }

    fn read_passwords(
        &self,
        manifest: &BackupManifest,
    ) -> Result<BTreeMap<String, Secret>, CommandError> {
        let Some(path) = &self.passwords else {
            return Ok(BTreeMap::new());
        };
        let lines = properties::read_file(path)?;
        let warn = |text: &str| message!("warning: {}: {text}", path.display());
        if std::fs::read(path).is_ok_and(|bytes| bytes.contains(&b'\\')) {
            warn(
                "a backslash begins an escape sequence in this file; write \\\\ for a backslash in a password",
            );
        }
        for (number, line) in (1..).zip(&lines) {
            if let Some(surprise) = surprise_in(line.value.expose()) {
                warn(&format!("entry {number}: {surprise}"));
            }
        }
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
                "the backup does not contain topic {missing}; use --list to see its topics"
            )));
        }
        manifest
            .retain_topics(|name| self.topic.is_empty() || self.topic.iter().any(|it| it == name));
        // An older backup has at least the defaults that were dynamic.
        for (name, value) in dynamic_defaults(&manifest.cluster_configs) {
            manifest.topic_defaults.entry(name).or_insert(value);
        }
        if let (Some(name), [topic]) = (&self.new_name, &mut manifest.topics[..]) {
            topic.name.clone_from(name);
            topic.configs.remove(SET_ASIDE);
            // The groups consume the original topic, and are probably running.
            manifest.groups.clear();
            // Both topics would deliver the same records.
            if topic
                .configs
                .extract_if(.., |name, _| is_job_config(name))
                .count()
                > 0
            {
                message!(
                    "ottla: topic {name} is restored without its job, so it does not forward its records"
                );
            }
        }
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
            .chain(manifest.client_metrics.values_mut())
            .chain(manifest.tenants.values_mut());
        for configs in of_topics
            .chain(others)
            .chain([&mut manifest.cluster_configs, &mut manifest.topic_defaults])
        {
            configs.retain(|name, _| !self.skip_config.contains(name));
        }
        Ok(())
    }
}
