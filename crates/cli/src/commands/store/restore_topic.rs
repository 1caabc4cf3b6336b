//! `ottla store restore-topic`.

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

use super::kept::{self, KeptName, parse_kept};
use super::positions::TopicPositions;
use super::session::{POLL_INTERVAL, StoreArgs, StoreSession, check_loss, print_plan};
use crate::commands::restore::jobs::continue_tables;
use crate::countdown::Countdown;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::properties::{Property, parse_property};
use crate::table;
use crate::times::{TimeArg, parse_time};
use crate::timestamps::format_timestamp;

/// How long a restore that reports an error may make no progress before the command fails.
const STALL_MAX: Duration = Duration::from_secs(15);

/// Create a topic from its backup or its tiered segments in the object store
///
/// The topic may still exist, or may have been deleted. With --time, it is restored as it was before a mistake, such as a
/// wrong retention. Deleted topics and earlier states stay for ottla.remote.delete.delay.ms, which is 24 hours by default.
///
/// The new topic has the same offsets and configs, except that retention.ms is turned off if it would delete restored
/// records at once. If it has a backup and gets its former name, its groups and jobs get their positions back. Tiered
/// segments are shared, whereas a backup is downloaded, and each partition serves clients only when it is complete.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla store restore-topic orders                          after orders was deleted
  ottla store restore-topic orders --as orders-restored     while a topic of that name exists
  ottla store restore-topic orders --time -2h --as before   as it was two hours ago
  ottla store restore-topic orders --dry-run                show which offsets would be restored")]
pub(crate) struct RestoreTopicArgs {
    /// The name of the topic in the object store
    topic: String,

    /// The new topic's name; by default, the same
    #[arg(long = "as", value_name = "NAME")]
    name: Option<String>,

    /// Select the topic by its ID or by the name of its directory in the store, if its name is ambiguous or unknown
    #[arg(long, value_name = "ID", allow_hyphen_values = true, value_parser = parse_topic_id)]
    id: Option<TopicId>,

    /// Restore the last round of backups that was complete at this time, such as 2026-11-23T10:00:00Z or -2h
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, conflicts_with = "kept", value_parser = parse_time)]
    time: Option<TimeArg>,

    /// Do not restore the offsets of groups and the positions of jobs
    #[arg(long)]
    skip_offsets: bool,

    /// Override a saved config; may be repeated
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = parse_property)]
    config: Vec<Property>,

    /// Continue although objects are missing or damaged; a backup is then read in full first, and ends before the damage
    #[arg(long)]
    accept_loss: bool,

    /// Restore the earlier backups that were kept because partitions had lost records: the named ones, or else the one that
    /// reaches furthest in each partition
    #[arg(long, value_name = "PARTITION:NUMBER,…", num_args = 0.., require_equals = true, value_delimiter = ',', value_parser = parse_kept)]
    kept: Option<Vec<KeptName>>,

    #[command(flatten)]
    store: StoreArgs,
}

fn parse_topic_id(text: &str) -> Result<TopicId, String> {
    let parsed = text.parse().or_else(|_| text.parse().map(TopicId));
    parsed
        .map_err(|_| "a topic ID has 22 characters, and the name of a directory has 32".to_owned())
}

impl RestoreTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let session = self.store.connect().await?;
        let mut request = RestoreTopic {
            topic: self.topic.clone(),
            id: self.id,
            name: self.name.clone().unwrap_or_else(|| self.topic.clone()),
            configs: self.config.clone(),
            accepts_loss: self.accept_loss,
            uses_kept: self.kept.as_ref().is_some_and(Vec::is_empty),
            kept: self.kept.clone().unwrap_or_default(),
            time_ms: self.time.as_ref().map(|it| it.announced("--time")),
            dry_run: true,
        };
        let name = escaped(&request.name);
        let plan: RestoredTopic = session
            .send(&StoreCommand::RestoreTopic(request.clone()))
            .await?;
        check_understood(&request, &plan)?;
        let admin = session.client.admin();
        let mut readers = admin.jobs().await?;
        readers.retain(|it| it.kind != JobKind::Forward && *it.topic == *request.name);
        let positions_of = |restored: &RestoredTopic| {
            let wanted = if self.skip_offsets {
                &[]
            } else {
                &restored.positions[..]
            };
            TopicPositions::new(self.name.as_ref().unwrap_or(&self.topic), wanted, &readers)
        };
        let positions = positions_of(&plan);
        if plan.was_restored_before {
            if !self.store.dry_run {
                positions.commit(&session.client, true).await?;
                wait_for_records(&session, &request.name, plan.partitions.len()).await?;
            }
            message!("topic {name} has already been restored");
            return Ok(());
        }
        let mut lines = plan_lines(&request, &plan, &positions);
        lines.extend(readers.iter().map(|it| reader_line(it, &positions)));
        print_plan(&lines)?;
        check_loss(
            plan.partitions.iter().any(|it| it.missing_segments > 0),
            self.accept_loss,
        )?;
        positions.check(&session.client).await?;
        if !session.proceeds(&format!(
            "create topic {} from the object store",
            request.name
        ))? {
            return Ok(());
        }
        for job in &readers {
            admin.set_job_paused(&job.group(), true, false).await?;
        }
        continue_tables(&session.client, &readers).await?;
        (request.id, request.dry_run) = (Some(plan.source_id), false);
        let restored: RestoredTopic = session
            .send(&StoreCommand::RestoreTopic(request.clone()))
            .await?;
        positions_of(&restored)
            .commit(&session.client, false)
            .await?;
        if restored.partitions.iter().any(|it| it.backup_ms.is_some()) {
            wait_for_records(&session, &request.name, restored.partitions.len()).await?;
        }
        wait_for_leaders(&session, &request.name, restored.partitions.len()).await?;
        continue_tables(&session.client, &readers).await?;
        mark_restored(&session, &restored).await?;
        message!("restored topic {name}");
        Ok(())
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
    session: &StoreSession<'_>,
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
    session: &StoreSession<'_>,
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
                 delete topic {name}, and restore it again with --accept-loss"
            ))));
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn wait_for_leaders(
    session: &StoreSession<'_>,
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
