//! Creates the target of a stateful function, and has `ottla function rebuild` and `ottla function keep-state`.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use ottla_client::admin::{AlterConfigOp, CommittedOffset, ConfigResource, Job};
use ottla_client::{Client, ClientError, IsolationLevel, TopicPartition};
use ottla_job_rules::function::resume::{SourceStamp, StateMark};
use ottla_job_rules::position::Position;
use ottla_job_rules::saved::SavedPosition;
use ottla_protocol::extensions::function_state::{
    KEY_RULE, REBUILDING, state_retention_ms, target_configs,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{JobState, KeptPosition, MISSED, PAUSED};
use ottla_protocol::records::Record;
use ottla_protocol::{CleanupPolicy, ErrorCode, Offset};
use tokio::time::{Instant, sleep};

use super::placement::key_rule;
use crate::commands::job::JobArgs;
use crate::commands::job::change::parse_record;
use crate::commands::job::definition::create_like;
use crate::confirm::ConfirmOrDryRunArgs;
use crate::countdown::Countdown;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::quantities::counted;
use crate::scan::{self, OffsetRanges};

const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// How long the leaders may take to learn of a rebuild, and how long a job may wait without progress.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// Empty the target of a stateful function, and compute all states again from its source
///
/// Lookups and consumers of the target see the states grow again. They get no tombstone for a key that no longer has a state.
/// Records that were skipped are skipped again if they still fail. A paused function is resumed. If the command is interrupted, run it again.
#[derive(Args, Debug)]
pub(crate) struct RebuildArgs {
    #[command(flatten)]
    job: JobArgs,

    /// Rebuild although the source is compacted or has lost its oldest records, so that the states will lack those
    #[arg(long)]
    accept_loss: bool,

    /// Rebuild although other jobs read the target, and will receive all results a second time
    #[arg(long)]
    accept_repeats: bool,

    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,
}

/// Let a stateful function continue with a state that it does not trust
///
/// After a failover or a restore, the state can include records that the source has lost. The function keeps that state, and
/// continues with the first record that it has not applied. To make the state agree with the source, use `ottla function rebuild`.
#[derive(Args, Debug)]
pub(crate) struct KeepStateArgs {
    #[command(flatten)]
    job: JobArgs,

    /// The first record of the source that the state lacks, for each partition in which the function cannot tell
    #[arg(value_name = "PARTITION:OFFSET", value_parser = parse_record)]
    offsets: Vec<(i32, Offset)>,

    /// Keep the state although another job writes the source, so that records which the source has lost will come again
    #[arg(long)]
    accept_repeats: bool,

    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,
}

/// Returns whether the topic is new. It has as many partitions and replicas as the source.
pub(super) async fn create_target(
    client: &Client,
    (source, target): (&str, &str),
    retention_ms: Option<i64>,
) -> Result<bool, CommandError> {
    let configs = target_configs(retention_ms).into_iter();
    let configs = configs.filter_map(|(name, value)| Some((name.to_owned(), value?)));
    create_like(client, (source, target), configs).await
}

pub(super) async fn require_empty(client: &Client, target: &str) -> Result<(), CommandError> {
    if ranges_of(client, target)
        .await?
        .values()
        .all(|it| it.is_empty())
    {
        return Ok(());
    }
    Err(CommandError::Failed(format!(
        "topic {} has records, which a new function would take for its state: delete the topic, or choose another target",
        escaped(target)
    )))
}

async fn ranges_of(client: &Client, topic: &str) -> Result<OffsetRanges, ClientError> {
    let count = client.admin().describe_topic(topic).await?.partitions.len();
    let partitions = Vec::from_iter(scan::partitions_of(topic, count as i32));
    scan::ranges(client, &partitions, IsolationLevel::ReadCommitted).await
}

async fn open_stateful(job: &JobArgs) -> Result<(Client, Job), CommandError> {
    let (client, job) = job.open_as(JobKind::Function).await?;
    if !job.is_stateful() {
        return Err(CommandError::Failed(format!(
            "function {} has no state: to process records again, pause it and run `ottla group reset-offsets {}`",
            job.name,
            job.group()
        )));
    }
    let described = client.admin().describe_job(job).await?;
    if let Some(reason) = described
        .reason()
        .filter(|_| described.statuses().any(|it| it.stands_by()))
    {
        return Err(CommandError::Failed(format!(
            "the function cannot be changed here, because {}",
            escaped(reason)
        )));
    }
    Ok((client, described.job))
}

async fn commit_positions(
    client: &Client,
    job: &Job,
    offsets: BTreeMap<TopicPartition, CommittedOffset>,
) -> Result<(), ClientError> {
    let committed = client
        .admin()
        .commit_group_offsets(&job.group(), &offsets)
        .await?;
    committed.into_values().collect()
}

impl RebuildArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, job) = open_stateful(&self.job).await?;
        let (admin, group, target) = (
            client.admin(),
            ConfigResource::Group(job.group()),
            job.target(),
        );
        let source = self.source_ranges(&client, &job).await?;
        if admin.describe_topic(target).await.is_ok() {
            self.check_target(&client, &job, &source).await?;
        }
        let readers = admin
            .jobs()
            .await?
            .into_iter()
            .filter(|it| *it.topic == *target && it.kind != JobKind::Capture);
        let readers = Vec::from_iter(readers.map(|it| it.name));
        if !readers.is_empty() && !self.accept_repeats {
            return Err(CommandError::Failed(format!(
                "these jobs read topic {target}, and would process all results a second time: {}. To rebuild anyway, use \
                 --accept-repeats, and afterward rebuild each stateful function that depends on the topic",
                some_of(&readers)
            )));
        }
        let key_rule = key_rule(&client, &job.topic).await?;
        // Nothing is before offset 0, so this only finds out whether the user may empty the target.
        let nothing = [(TopicPartition::new(target, 0), Offset::ZERO)].into();
        if admin.describe_topic(target).await.is_ok() {
            let mut errors = admin
                .delete_records(nothing)
                .await
                .into_values()
                .filter_map(Result::err);
            errors
                .find(|it| it.code() == Some(ErrorCode::TopicAuthorizationFailed))
                .map_or(Ok(()), Err)?;
        }
        let offsets = counted(source.values().map(scan::span).sum::<u64>(), "offset");
        let what = format!(
            "delete the state in topic {target}, and compute it again from {offsets} of topic {}",
            job.topic
        );
        self.confirm.ask_on_cluster(&client, &what)?;

        admin
            .alter_configs(
                &group,
                &[AlterConfigOp::new(REBUILDING, Some("true"))],
                false,
            )
            .await?;
        admin.pause_job(job.clone()).await?;
        // The position comes first, so that it holds the records of the source from now on.
        let source = self.source_ranges(&client, &job).await?;
        let starts = source
            .iter()
            .map(|(partition, it)| (partition.clone(), CommittedOffset::new(it.start)));
        commit_positions(&client, &job, starts.collect()).await?;
        if !create_target(
            &client,
            (&job.topic, target),
            state_retention_ms(&job.configs),
        )
        .await?
        {
            empty(&client, target).await?;
        }
        let removals = [REBUILDING, MISSED, PAUSED].map(|it| AlterConfigOp::new(it, None));
        let changes = [
            &removals[..],
            &[AlterConfigOp::new(KEY_RULE, key_rule.as_deref())],
        ]
        .concat();
        admin.alter_configs(&group, &changes, false).await?;
        follow(&client, &job, &source).await?;
        message!("rebuilt function {}", job.name);
        Ok(())
    }

    /// Fails if the source has been created again, so that the target does not fit it or has the only correct state.
    async fn check_target(
        &self,
        client: &Client,
        job: &Job,
        source: &OffsetRanges,
    ) -> Result<(), CommandError> {
        let (target, topic) = (job.target(), &job.topic);
        let ranges = ranges_of(client, target).await?;
        if ranges.len() != source.len() {
            return Err(CommandError::Failed(format!(
                "topic {target} has another number of partitions than {topic}: delete {target}, and run the command again"
            )));
        } else if self.accept_loss {
            return Ok(());
        }
        let oldest = first_records(client, ranges).await?;
        let stamps = BTreeMap::from_iter(oldest.iter().filter_map(|(number, it)| {
            Some((
                TopicPartition::new(topic.clone(), *number),
                SourceStamp::in_result(it)?,
            ))
        }));
        let places = stamps.iter().map(|(partition, it)| {
            (
                partition.clone(),
                it.offset..it.offset.next().min(source[partition].end),
            )
        });
        let found = first_records(client, places.collect()).await?;
        let mut stamps = stamps.iter();
        match stamps
            .find(|(it, stamp)| found.get(&it.partition).map(SourceStamp::of) != Some(**stamp))
        {
            Some((partition, _)) => Err(CommandError::Failed(format!(
                "{partition} does not have the record of the oldest result in topic {target}, which may have the only correct \
                 state: to replace it with the state of the remaining records, use --accept-loss"
            ))),
            None => Ok(()),
        }
    }

    /// Fails if the target may be the only correct state.
    async fn source_ranges(
        &self,
        client: &Client,
        job: &Job,
    ) -> Result<OffsetRanges, CommandError> {
        let ranges = ranges_of(client, &job.topic).await?;
        if self.accept_loss {
            return Ok(ranges);
        }
        let configs = client
            .admin()
            .describe_configs(&ConfigResource::Topic(job.topic.to_string()), false)
            .await?;
        let policy = configs
            .into_iter()
            .find(|it| it.name == "cleanup.policy")
            .and_then(|it| it.value);
        let loss = match ranges.iter().find(|(_, it)| it.start > Offset::ZERO) {
            Some((partition, range)) => format!(
                "{partition} has lost its records before offset {}",
                range.start
            ),
            None if policy.is_some_and(|it| CleanupPolicy::parse(&it).compact) => {
                format!("topic {} is compacted", job.topic)
            }
            None => return Ok(ranges),
        };
        Err(CommandError::Failed(format!(
            "{loss}, so topic {} may have the only correct state: to replace it with the state of the remaining records, use \
             --accept-loss",
            job.target()
        )))
    }
}

/// By partition, the first record of a range.
async fn first_records(
    client: &Client,
    mut ranges: OffsetRanges,
) -> Result<BTreeMap<i32, Record>, CommandError> {
    let mut found = BTreeMap::new();
    ranges.retain(|_, it| !it.is_empty());
    // Compaction leaves gaps, so the part that is read doubles until it has a record.
    let mut length = 1;
    while !ranges.is_empty() {
        let parts = ranges.iter_mut().map(|(partition, it)| {
            let part = it.start..it.start.saturating_add(length).min(it.end);
            it.start = part.end;
            (partition.clone(), part)
        });
        let parts = OffsetRanges::from_iter(parts);
        let mut countdown = Countdown::start("comparing", parts.values().map(scan::span).sum());
        scan::scan(client, parts, &mut countdown, |batch| {
            if let Some(record) = batch.records().next() {
                let record = record.map_err(CommandError::failed)?;
                found.entry(batch.partition.partition).or_insert(record);
            }
            Ok(())
        })
        .await?;
        ranges.retain(|partition, it| !it.is_empty() && !found.contains_key(&partition.partition));
        length = length.saturating_mul(2);
    }
    Ok(found)
}

/// A leader refuses until it knows of the rebuild.
async fn empty(client: &Client, target: &str) -> Result<(), CommandError> {
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        // The offset -1 stands for the end.
        let ends = ranges_of(client, target)
            .await?
            .into_keys()
            .map(|it| (it, Offset::NONE));
        let mut errors = client
            .admin()
            .delete_records(ends.collect())
            .await
            .into_values()
            .filter_map(Result::err);
        match errors.next() {
            None => return Ok(()),
            Some(error)
                if error.code() == Some(ErrorCode::PolicyViolation)
                    && Instant::now() < deadline =>
            {
                sleep(CHECK_INTERVAL).await
            }
            Some(error) => {
                return Err(CommandError::Failed(format!(
                    "cannot empty topic {target}, so run the command again: {error}"
                )));
            }
        }
    }
}

/// Shows the progress until the function has passed these records.
async fn follow(client: &Client, job: &Job, source: &OffsetRanges) -> Result<(), CommandError> {
    let (admin, total) = (client.admin(), source.values().map(scan::span).sum());
    let (mut countdown, mut progress) =
        (Countdown::start("rebuilding", total), (0, Instant::now()));
    loop {
        let positions = admin.group_offsets(&job.group()).await?;
        let done_in = |(partition, range): (&TopicPartition, &std::ops::Range<Offset>)| {
            let position = positions.get(partition)?.as_ref().ok()?.offset;
            Some(scan::span(
                &(range.start..position.clamp(range.start, range.end)),
            ))
        };
        let done = source.iter().filter_map(done_in).sum();
        countdown.set(done);
        if done >= total {
            return Ok(());
        } else if done > progress.0 {
            progress = (done, Instant::now());
        }
        sleep(CHECK_INTERVAL).await;
        // A status from before the rebuild can last for a moment.
        if progress.1.elapsed() > WAIT_MAX / 10 {
            let described = admin.describe_job(job.clone()).await?;
            let is_stuck = described.is_held_up() || progress.1.elapsed() > WAIT_MAX;
            let is_paused = described.state() == JobState::Paused;
            if let Some(reason) = described
                .reason()
                .or(is_paused.then_some("it has been paused"))
                .filter(|_| is_stuck)
            {
                return Err(CommandError::Failed(format!(
                    "the target is not complete, and the function continues by itself when the cause is gone: {}",
                    escaped(reason)
                )));
            }
        }
    }
}

impl KeepStateArgs {
    fn position(&self, number: i32, kept: &KeptPosition) -> Result<CommittedOffset, CommandError> {
        let (first, last) = (*kept.offsets.start(), *kept.offsets.end());
        let named = self
            .offsets
            .iter()
            .find(|(partition, _)| *partition == number)
            .map(|(_, offset)| *offset);
        let offset = named
            .or((first == last).then_some(first))
            .filter(|it| kept.offsets.contains(it));
        let offset = offset.ok_or_else(|| {
            CommandError::Failed(format!(
                "in partition {number}, the first record that the state lacks has an offset from {first} to {last}, and the target \
                 does not show more: name it as {number}:OFFSET. It is the offset at which the source ended after the restore or failover"
            ))
        })?;
        let mut saved = SavedPosition::decode(first, &kept.metadata)
            .ok_or_else(|| CommandError::failed("the broker has sent an invalid position"))?;
        let mark = saved
            .position
            .state
            .map(|it| StateMark { next: offset, ..it });
        saved.position = Position::starting_at(offset);
        saved.position.state = mark;
        Ok(CommittedOffset {
            metadata: saved.encode(),
            ..CommittedOffset::new(offset)
        })
    }

    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, job) = open_stateful(&self.job).await?;
        let (admin, mut positions) = (client.admin(), BTreeMap::new());
        let described = admin.describe_job(job.clone()).await?;
        for (number, partition) in (0..).zip(&described.partitions) {
            if let Some(kept) = &partition.status.kept_position {
                let position = self.position(number, kept)?;
                positions.insert(TopicPartition::new(job.topic.clone(), number), position);
            }
        }
        if positions.is_empty() {
            return Err(CommandError::Failed(format!(
                "function {0} is not waiting for a decision about its state: see `ottla job describe {0}`, and resume it if it is paused",
                job.name
            )));
        }
        let jobs = admin.jobs().await?.into_iter();
        let writers = jobs.filter(|it| it.written_topics().any(|it| *it == *job.topic));
        let writers = Vec::from_iter(writers.map(|it| it.name));
        if !writers.is_empty() && !self.accept_repeats {
            return Err(CommandError::Failed(format!(
                "these jobs write topic {}, and will write the records again that it has lost, which would then count twice: {}. \
                 Run `ottla function rebuild {}`, or keep the state anyway with --accept-repeats",
                job.topic,
                some_of(&writers),
                job.name
            )));
        }
        let places = positions
            .iter()
            .map(|(partition, it)| format!("{}:{}", partition.partition, it.offset));
        let places = format!(
            "{} of topic {}",
            Vec::from_iter(places).join(","),
            job.topic
        );
        self.confirm.ask_on_cluster(
            &client,
            &format!(
                "keep the state in topic {}, and continue at {places}",
                job.target()
            ),
        )?;
        let paused = admin.pause_job(job.clone()).await?;
        commit_positions(&client, &job, positions).await?;
        admin.resume_job(paused).await?;
        message!(
            "function {} keeps its state, and continues at {places}",
            job.name
        );
        Ok(())
    }
}
