//! `ottla restore --topic` without a file or URL. The brokers read their own object store, and this drives the steps.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use ottla_client::admin::Job;
use ottla_client::{IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{FORWARD_TO, forwarding_group};
use ottla_protocol::extensions::store_command::{
    DirectoryId, RestoreTopic, RestoredTopic, SourceState, StoreCommand,
};
use ottla_protocol::extensions::store_report::RestoreProgress;
use ottla_protocol::{ErrorCode, TopicId};
use tokio::time::{Instant, sleep};

use super::jobs::continue_tables;
use super::positions::TopicPositions;
use crate::commands::store::kept::{self, KeptName, parse_kept};
use crate::commands::store::session::{POLL_INTERVAL, StoreSession, check_loss, print_plan};
use crate::countdown::Countdown;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::properties::{Property, parse_property};
use crate::table;
use crate::timestamps::format_timestamp;

/// How long a restore that reports an error may make no progress before the command fails.
const STALL_MAX: Duration = Duration::from_secs(15);

#[derive(Args, Debug)]
pub(super) struct OwnStoreArgs {
    /// Select the topic by its ID or by the name of its directory in the store, if its name is ambiguous or unknown
    #[arg(long, value_name = "ID", conflicts_with_all = ["file", "list"], allow_hyphen_values = true, value_parser = parse_topic_id)]
    pub(super) id: Option<TopicId>,

    /// Override a saved config; may be repeated
    #[arg(short, long, value_name = "NAME=VALUE", conflicts_with_all = ["file", "list"], value_parser = parse_property)]
    config: Vec<Property>,

    /// Continue although objects are missing or damaged; a backup is then read in full first, and ends before the damage
    #[arg(long, conflicts_with_all = ["file", "list"])]
    accept_loss: bool,

    /// Restore the earlier backups that were kept because partitions had lost records: the named ones, or else the one that
    /// reaches furthest in each partition
    #[arg(long, value_name = "PARTITION:NUMBER,…", conflicts_with_all = ["file", "list", "time"], num_args = 0.., require_equals = true, value_delimiter = ',', value_parser = parse_kept)]
    kept: Option<Vec<KeptName>>,
}

/// A restore that the brokers have checked.
pub(super) struct TopicRestore {
    request: RestoreTopic,
    plan: RestoredTopic,
    /// The jobs that read a topic with the new name.
    readers: Vec<Job>,
    /// The jobs that write to it.
    writers: Vec<Job>,
    skips_groups: bool,
}

fn parse_topic_id(text: &str) -> Result<TopicId, String> {
    let parsed = text.parse().or_else(|_| text.parse().map(TopicId));
    parsed
        .map_err(|_| "a topic ID has 22 characters, and the name of a directory has 32".to_owned())
}

impl OwnStoreArgs {
    pub(super) fn request(&self, topic: &str, name: &str, time_ms: Option<i64>) -> RestoreTopic {
        RestoreTopic {
            topic: topic.to_owned(),
            id: self.id,
            name: name.to_owned(),
            configs: self.config.clone(),
            accepts_loss: self.accept_loss,
            uses_kept: self.kept.as_ref().is_some_and(Vec::is_empty),
            kept: self.kept.clone().unwrap_or_default(),
            time_ms,
            dry_run: true,
        }
    }
}

impl TopicRestore {
    /// Prints the plan, and changes nothing.
    pub(super) async fn plan(
        session: &StoreSession,
        request: RestoreTopic,
        skips_groups: bool,
    ) -> Result<TopicRestore, CommandError> {
        let plan: RestoredTopic = session
            .send(&StoreCommand::RestoreTopic(request.clone()))
            .await?;
        check_understood(&request, &plan)?;
        let mut readers = session.client.admin().jobs().await?;
        let writers = readers
            .iter()
            .filter(|job| job.target_topics().any(|it| it == request.name));
        let writers = writers.cloned().collect();
        readers.retain(|it| it.kind != JobKind::Forward && *it.topic == *request.name);
        let restore = TopicRestore {
            request,
            plan,
            readers,
            writers,
            skips_groups,
        };
        let TopicRestore {
            request,
            plan,
            readers,
            ..
        } = &restore;
        if plan.was_restored_before {
            message!(
                "topic {} has already been restored from this backup, and only groups without offsets get theirs now; to restore it once more, use --as",
                escaped(&request.name)
            );
            return Ok(restore);
        }
        let positions = restore.positions(plan);
        let mut lines = plan_lines(request, plan, &positions);
        lines.extend(readers.iter().map(|it| reader_line(it, &positions)));
        lines.extend(restore.writers.iter().map(writer_line));
        print_plan(&lines)?;
        check_loss(
            plan.partitions.iter().any(|it| it.missing_segments > 0),
            request.accepts_loss,
        )?;
        positions.check(&session.client).await?;
        Ok(restore)
    }

    /// Also completes what an interrupted run has begun.
    pub(super) async fn execute(&self, session: &StoreSession) -> Result<(), CommandError> {
        let (client, name) = (&session.client, &self.request.name);
        if self.plan.was_restored_before {
            self.positions(&self.plan).commit(client, true).await?;
            return wait_for_records(session, name, self.plan.partitions.len()).await;
        }
        for job in self.readers.iter().chain(&self.writers) {
            client
                .admin()
                .set_job_paused(&job.group(), true, false)
                .await?;
        }
        continue_tables(client, &self.readers).await?;
        let request = RestoreTopic {
            id: Some(self.plan.source_id),
            dry_run: false,
            ..self.request.clone()
        };
        let restored: RestoredTopic = session.send(&StoreCommand::RestoreTopic(request)).await?;
        self.positions(&restored).commit(client, false).await?;
        if restored.partitions.iter().any(|it| it.backup_ms.is_some()) {
            wait_for_records(session, name, restored.partitions.len()).await?;
        }
        wait_for_leaders(session, name, restored.partitions.len()).await?;
        continue_tables(client, &self.readers).await?;
        mark_restored(session, &restored).await?;
        message!("restored topic {}", escaped(name));
        Ok(())
    }

    fn positions(&self, restored: &RestoredTopic) -> TopicPositions {
        let wanted = if self.skips_groups {
            &[]
        } else {
            &restored.positions[..]
        };
        TopicPositions::new(&self.request.name, wanted, &self.readers)
    }
}

/// An older broker ignores what selects an earlier state, and would restore the newest one.
fn check_understood(request: &RestoreTopic, plan: &RestoredTopic) -> Result<(), CommandError> {
    let selects = request.time_ms.is_some() || !request.kept.is_empty();
    if selects
        && !plan.was_restored_before
        && plan
            .partitions
            .iter()
            .all(|it| it.selected.is_none() && it.damage.is_none())
    {
        return Err(CommandError::failed(
            "the broker cannot select this backup: upgrade all brokers first",
        ));
    }
    Ok(())
}

/// Allows `ottla store prune` to delete the kept backups that the new topic has in full.
async fn mark_restored(
    session: &StoreSession,
    restored: &RestoredTopic,
) -> Result<(), CommandError> {
    for (partition, found) in (0..).zip(&restored.partitions) {
        let is_whole = |number: &u64| {
            found.missing_segments == 0 && found.kept.iter().any(|it| it.number == *number)
        };
        if let Some(number) = found.selected.filter(is_whole) {
            let directory = DirectoryId {
                topic_id: restored.source_id,
                partition,
                is_backup: true,
            };
            session
                .send::<()>(&StoreCommand::MarkRestored { directory, number })
                .await?;
        }
    }
    Ok(())
}

fn reader_line(job: &Job, positions: &TopicPositions) -> String {
    let next = match job.kind {
        JobKind::Capture => "it continues at the offsets of its table".to_owned(),
        _ if job.is_stateful() => {
            "it continues after the newest result in its target, or says why it cannot".to_owned()
        }
        _ if positions.has(&job.group()) => "it continues at its restored position".to_owned(),
        JobKind::Forward | JobKind::Function | JobKind::Push => format!(
            "it processes all records again, unless you first give it a position with `ottla group reset-offsets {}`",
            job.group()
        ),
    };
    format!(
        "Job {} reads this topic, and will be paused. When you resume it with `ottla job resume`, {next}.",
        job.name
    )
}

/// Its position is later than the backup, so it would leave a gap in its results.
fn writer_line(job: &Job) -> String {
    if job.is_stateful() {
        return format!(
            "Function {} has its state in this topic, and will be paused. When you resume it with `ottla job resume`, it computes the \
             later results again.",
            job.name
        );
    }
    format!(
        "Job {} writes to this topic, and will be paused, because the topic lacks its later results. To write them again, run \
         `ottla group reset-offsets {} --all-topics --to TIME --execute` with a time before the backup, which can repeat some \
         results. Then run `ottla job resume`.",
        job.name,
        job.group()
    )
}

fn plan_lines(
    request: &RestoreTopic,
    plan: &RestoredTopic,
    positions: &TopicPositions,
) -> Vec<String> {
    let topic = &request.topic;
    let rows = plan
        .partitions
        .iter()
        .enumerate()
        .map(|(number, partition)| {
            vec![
                number.to_string(),
                partition.start.to_string(),
                partition.end.to_string(),
                partition.newest_ms.map_or("-".to_owned(), format_timestamp),
                partition.missing_segments.to_string(),
            ]
        });
    let heads = [
        ">PARTITION",
        ">START",
        ">END",
        "NEWEST RECORD",
        if plan.partitions.iter().any(|it| it.backup_ms.is_some()) {
            ">MISSING OBJECTS"
        } else {
            ">MISSING SEGMENTS"
        },
    ];
    let configs: Vec<_> = plan
        .configs
        .iter()
        .map(|(key, value)| format!("{key}={value}"))
        .collect();
    let mut lines = vec![format!(
        "The object store has these records of topic {topic} (ID {}, {}):",
        plan.source_id, plan.source_state
    )];
    lines.extend(table::lines(&heads, &rows.collect::<Vec<_>>()));
    lines.extend(backup_lines(
        plan,
        plan.round_ms.filter(|_| request.time_ms.is_some()),
    ));
    lines.push(format!("Configs: {}", configs.join(" ")));
    lines.push("The new topic will lack later records, and reuse their offsets.".to_owned());
    let groups = positions.groups();
    lines.push(match plan.round_ms.filter(|_| !groups.is_empty()) {
        Some(round_ms) => format!(
            "These groups get their offsets of {}: {}.",
            format_timestamp(round_ms),
            some_of(&groups)
        ),
        None => "The committed offsets of groups are not restored.".to_owned(),
    });
    if plan.source_state == SourceState::Existing {
        lines.push(format!("Topic {topic} itself is not changed."));
    }
    if plan.configs.iter().any(|(key, _)| key == FORWARD_TO) {
        let next = if positions.has(&forwarding_group(&request.name)) {
            "continues at its restored position"
        } else {
            "delivers all records of the topic, including those that were delivered before"
        };
        lines.push(format!("The job of the new topic will be paused. When you resume it with `ottla job resume`, it {next}."));
    }
    lines.extend(plan.disabled_retention_ms.map(|ms| {
        format!(
            "retention.ms={ms} would delete restored records at once, so it is turned off. Set the limit that you need \
             with `ottla config alter topic`."
        )
    }));
    lines
}

/// `round_ms` is the beginning of the round that was selected. An idle partition has an older manifest.
fn backup_lines(plan: &RestoredTopic, round_ms: Option<i64>) -> Vec<String> {
    let times = plan.partitions.iter().filter_map(|it| it.backup_ms);
    let mut lines = Vec::from_iter(
        round_ms
            .or(times.min())
            .map(|it| format!("The backup has the records up to {}.", format_timestamp(it))),
    );
    for (number, partition) in plan.partitions.iter().enumerate() {
        lines.extend(
            partition
                .damage
                .iter()
                .map(|damage| format!("Partition {number}: {damage}.")),
        );
    }
    if plan.partitions.iter().any(|it| it.damage.is_some()) {
        lines.push(
            "With --accept-loss, such a partition ends before the damage. It is empty if the damage is in the full copy of \
             a compacted log, because the rest would have outdated values. If the manifest is lost, the \
             objects are searched, which can bring back trimmed records, or only a part of the keys."
                .to_owned(),
        );
    }
    for (number, partition) in (0..).zip(&plan.partitions) {
        lines.extend(partition.kept.iter().map(|it| {
            let next = if partition.selected == Some(it.number) {
                "It is selected".to_owned()
            } else {
                format!("To restore it, use --kept={number}:{}", it.number)
            };
            format!("The {}. {next}.", kept::describe(number, it))
        }));
    }
    lines
}

/// Waits until the leaders have loaded the backups of so many partitions.
async fn wait_for_records(
    session: &StoreSession,
    name: &str,
    partitions: usize,
) -> Result<(), CommandError> {
    let mut countdown = Countdown::start("restoring", partitions as u64 * 100);
    let (mut percents, mut progressed_at) = (BTreeMap::new(), Instant::now());
    let command = StoreCommand::DescribeRestore(name.to_owned());
    loop {
        let (mut error, mut has_leaders) = (None, false);
        for node in &session.brokers {
            // If a broker has failed, another one takes over its partitions.
            let led: Vec<(i32, RestoreProgress)> =
                session.send_to(*node, &command).await.unwrap_or_default();
            for (number, progress) in led {
                has_leaders |= progress.percent < 100;
                if percents.insert(number, u64::from(progress.percent))
                    != Some(progress.percent.into())
                {
                    progressed_at = Instant::now();
                }
                error = error.or(progress
                    .error
                    .map(|text| format!("partition {number} is waiting, because {text}")));
            }
        }
        let done: u64 = percents.values().sum();
        countdown.set(done);
        if done >= partitions as u64 * 100 {
            return Ok(());
        }
        let error =
            error.or_else(|| (!has_leaders).then(|| "some partitions have no leader".to_owned()));
        if let Some(error) = error.filter(|_| progressed_at.elapsed() > STALL_MAX) {
            return Err(CommandError::Failed(escaped(&format!(
                "topic {name} is not complete: {error}. The brokers keep trying; if an object is damaged for good, \
                 continue with what is left: `ottla recover partition {name}`"
            ))));
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn wait_for_leaders(
    session: &StoreSession,
    name: &str,
    partitions: usize,
) -> Result<(), CommandError> {
    let numbers = (0..).take(partitions);
    let asked: BTreeMap<_, _> = numbers
        .map(|number| (TopicPartition::new(name, number), OffsetSpec::Latest))
        .collect();
    let found = session
        .client
        .admin()
        .list_offsets(asked, IsolationLevel::ReadUncommitted)
        .await;
    // The user need not have any permission on the topic.
    let mut errors = found.into_values().filter_map(Result::err);
    match errors.find(|error| error.code() != Some(ErrorCode::TopicAuthorizationFailed)) {
        None => Ok(()),
        Some(error) => Err(CommandError::Failed(escaped(&format!(
            "topic {name} was created but is not ready yet; check the broker logs: {error}"
        )))),
    }
}
