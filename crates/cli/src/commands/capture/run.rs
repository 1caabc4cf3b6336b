//! The subcommands of `ottla capture`.

use std::time::Duration;

use clap::{Args, Subcommand};
use ottla_client::admin::{ConfigResource, Job, JobDescription};
use ottla_client::{Client, IsolationLevel, OffsetSpec};
use ottla_platform::clock;
use ottla_protocol::extensions::job_definition::{
    CAPTURE_CATALOG, CAPTURE_FROM, CAPTURE_HISTORY, CAPTURE_HOLD, CAPTURE_INTERVAL,
    CAPTURE_PARTITION_BY, CAPTURE_RETENTION, CAPTURE_TOPIC, CAPTURE_VALUE_FORMAT, CAPTURE_WRITERS,
    DEFAULT_FORMAT, FLUSH, PartFormat, RESTART, TimePartitioning,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{ID_PREFIX, JobState, PAUSED};
use tokio::time::{Instant, sleep};

use super::view::ViewCaptureArgs;
use crate::commands::consume::start::ConsumeStart;
use crate::commands::job::JobArgs;
use crate::commands::job::definition::{JobChanges, NewJobArgs, update};
use crate::commands::schema::registry::RegistryUrlArg;
use crate::countdown::Countdown;
use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::scan;

pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// A job that waits for less time than this may only be changing its leader, or noticing a change of its configs.
pub(super) const WAITING_TIME_MAX: Duration = Duration::from_secs(10);

/// Keep a topic's records in an Apache Iceberg table, to query them with SQL
///
/// The brokers run a capture as a job, so `ottla job` lists, describes, pauses and deletes it. The broker setting
/// ottla.capture.url says where the tables are.
#[derive(Debug, Subcommand)]
pub(crate) enum CaptureCommand {
    Create(CreateCaptureArgs),
    Update(UpdateCaptureArgs),
    /// Commit now, and wait until the table has all records that the topic has at this moment, up to an open transaction
    Flush(JobArgs),
    View(ViewCaptureArgs),
    /// List the captures with their states
    List(crate::commands::job::ListJobsArgs),
    #[command(flatten)]
    Job(crate::commands::job::JobOfKindCommand),
}

/// Create a capture, which turns each committed record into exactly one row
///
/// The table gets the name of the job. If an earlier job with this name has left a table, the new job continues it.
#[derive(Args, Debug)]
#[command(mut_arg("from", |it| it.default_value("earliest").help("Where to start: earliest, latest, or a time such as -2h or 2027-01-04T09:00:00Z")), after_help = "\
Examples:
  ottla capture create orders --topic orders --dry-run
  ottla capture create orders --topic orders --every 1m")]
pub(crate) struct CreateCaptureArgs {
    #[command(flatten)]
    job: NewJobArgs,

    #[command(flatten)]
    options: CaptureOptions,

    /// How the table is partitioned by the timestamps of the records [default: day]
    #[arg(long, value_name = "UNIT", value_parser = TimePartitioning::NAMES)]
    partition_by: Option<String>,

    /// Commit to the REST catalog of the broker setting ottla.capture.catalog.uri
    #[arg(long)]
    catalog: bool,

    /// Only print the columns, and try to decode the last 100 records
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    registry: RegistryUrlArg,
}

/// Change a capture; it keeps its table and the settings that you do not name
///
/// The job keeps its user. To take it over, run `ottla job transfer`.
#[derive(Args, Debug)]
pub(crate) struct UpdateCaptureArgs {
    #[command(flatten)]
    job: JobArgs,

    #[command(flatten)]
    options: CaptureOptions,
}

#[derive(Args, Debug)]
struct CaptureOptions {
    /// How often new records are committed [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    every: Option<Duration>,

    /// With schema, each field becomes a column; with text or bytes, the value is one column [default: schema if the topic
    /// has a subject, otherwise schema for the values that name one and text for the others]
    #[arg(long, value_name = "FORMAT")]
    value: Option<PartFormat>,

    /// The number of writers among which the partitions are divided [default: 1]
    #[arg(long, value_name = "COUNT")]
    writers: Option<u32>,

    /// How long retention and compaction wait for the capture [default: the broker setting ottla.job.hold.ms, 7d]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    hold: Option<Duration>,

    /// Delete rows from the table when their timestamps are older than this, such as 90d [default: forever]
    #[arg(long, value_name = "DURATION", value_parser = parse_retention)]
    retention: Option<i64>,

    /// How long earlier snapshots of the table can be read; it must be longer than the longest query [default: 24h]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    history: Option<Duration>,
}

/// Returns milliseconds, or -1. A number without a unit would be seconds, and delete nearly all rows.
fn parse_retention(text: &str) -> Result<i64, String> {
    if text.eq_ignore_ascii_case("forever") {
        return Ok(-1);
    } else if text.ends_with(|it: char| it.is_ascii_digit()) {
        return Err("give a duration with its unit, such as 90d, or the word forever".to_owned());
    }
    Ok(parse_duration(text)?
        .as_millis()
        .try_into()
        .unwrap_or(i64::MAX))
}

/// Returns the start as the configs of a capture have it.
pub(in crate::commands) fn start_config(from: &ConsumeStart) -> String {
    match from {
        ConsumeStart::Earliest => "earliest".to_owned(),
        ConsumeStart::Latest => "latest".to_owned(),
        ConsumeStart::Moment(time) => time.announced("--from").to_string(),
    }
}

impl CaptureOptions {
    fn configs(&self, topic: &str) -> JobChanges {
        let configs = [
            (CAPTURE_TOPIC, Some(topic.to_owned())),
            (
                CAPTURE_INTERVAL,
                self.every.map(|it| it.as_millis().to_string()),
            ),
            (
                CAPTURE_VALUE_FORMAT,
                self.value.map(|it| it.name().to_owned()),
            ),
            (CAPTURE_WRITERS, self.writers.map(|it| it.to_string())),
            (CAPTURE_HOLD, self.hold.map(|it| it.as_millis().to_string())),
            (CAPTURE_RETENTION, self.retention.map(|it| it.to_string())),
            (
                CAPTURE_HISTORY,
                self.history.map(|it| it.as_millis().to_string()),
            ),
        ];
        configs.into_iter().filter(|it| it.1.is_some()).collect()
    }
}

impl CaptureCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            CaptureCommand::Job(command) => command.run(JobKind::Capture).await,
            CaptureCommand::List(command) => command.run(Some(JobKind::Capture)).await,
            CaptureCommand::Create(command) => command.run().await,
            CaptureCommand::Update(UpdateCaptureArgs { job, options }) => {
                let (client, job) = job.open_as(JobKind::Capture).await?;
                update(&client, &job, &options.configs(&job.topic)).await?;
                message!("updated capture {}", job.name);
                Ok(())
            }
            CaptureCommand::Flush(job) => {
                let (client, job) = job.open_as(JobKind::Capture).await?;
                flush(&client, &job).await
            }
            CaptureCommand::View(command) => command.run().await,
        }
    }
}

impl CreateCaptureArgs {
    async fn run(self) -> Result<(), CommandError> {
        let (
            client,
            NewJobArgs {
                name,
                topic,
                from,
                connect,
            },
        ) = (self.job.connect().await?, &self.job);
        if self.dry_run {
            return super::trial::run(
                &client,
                (connect, &self.registry),
                topic,
                self.options.value,
            )
            .await;
        }
        let mut configs = self.options.configs(topic);
        configs.extend([
            (
                CAPTURE_FROM,
                from.as_ref()
                    .filter(|it| **it != ConsumeStart::Earliest)
                    .map(start_config),
            ),
            (CAPTURE_PARTITION_BY, self.partition_by),
            (CAPTURE_CATALOG, self.catalog.then(|| "true".to_owned())),
        ]);
        self.job
            .create(&client, JobKind::Capture, configs.clone())
            .await?;
        message!("created capture {name}");
        if self.options.value.is_none() {
            explain_format(&client, name, topic).await;
        }
        let configs = configs
            .into_iter()
            .filter_map(|it| Some((it.0.to_owned(), it.1?)))
            .collect();
        let (job, mut patience) = (
            Job {
                name: name.clone(),
                kind: JobKind::Capture,
                topic: topic.as_str().into(),
                configs,
                redrive_topic: None,
            },
            Patience::default(),
        );
        loop {
            if let Some(table) = patience.describe(&client, &job).await?.table() {
                match table.query() {
                    Some(query) => {
                        message!("to query its table, run: duckdb -c \"{}\"", escaped(&query))
                    }
                    None => {
                        message!("to query the table {name}, connect your engine to the catalog")
                    }
                }
                return Ok(());
            }
            sleep(CHECK_INTERVAL).await;
        }
    }
}

/// The controller has chosen the format, by whether the topic has a subject.
async fn explain_format(client: &Client, name: &str, topic: &str) {
    let group = ConfigResource::Group(format!("{ID_PREFIX}{name}"));
    let configs = client
        .admin()
        .describe_configs(&group, false)
        .await
        .unwrap_or_default();
    let chosen = configs
        .into_iter()
        .find(|it| it.name == DEFAULT_FORMAT)
        .and_then(|it| it.value);
    if chosen.is_some_and(|it| it != PartFormat::Schema.name()) {
        message!(
            "{topic} has no schema yet, so values that name a schema will get a column for each field, and all others will be text \
             in the column value"
        );
    }
}

/// Since when a job has not been able to work.
#[derive(Default)]
struct Patience(Option<Instant>);

impl Patience {
    /// Fails if the job is paused, or has been waiting for a while.
    async fn describe(
        &mut self,
        client: &Client,
        job: &Job,
    ) -> Result<JobDescription, CommandError> {
        let (described, name) = (client.admin().describe_job(job.clone()).await?, &job.name);
        let is_paused = described.state() == JobState::Paused;
        let has_waited = self.0.is_some_and(|it| it.elapsed() >= WAITING_TIME_MAX);
        // For a moment, a new job can show the state of a deleted one with the same name.
        if is_paused && (has_waited || job.configs.contains_key(PAUSED)) {
            return Err(CommandError::Failed(format!(
                "job {name} is paused: continue it with `ottla job resume {name}`"
            )));
        }
        let is_stuck = is_paused || described.reason().is_some();
        self.0 = is_stuck.then(|| self.0.unwrap_or_else(Instant::now));
        match described.reason().filter(|_| has_waited) {
            Some(reason) => Err(CommandError::Failed(format!(
                "job {name} is waiting: {}",
                escaped(reason)
            ))),
            None => Ok(described),
        }
    }
}

/// A writer copies its offsets to the job's group when readers can see the commit.
async fn flush(client: &Client, job: &Job) -> Result<(), CommandError> {
    let count = client
        .admin()
        .describe_topic(&job.topic)
        .await?
        .partitions
        .len();
    let partitions = Vec::from_iter(scan::partitions_of(&job.topic, count as i32));
    let latest =
        async |isolation| scan::offsets(client, &partitions, OffsetSpec::Latest, isolation).await;
    let (written, ends) = (
        latest(IsolationLevel::ReadUncommitted).await?,
        latest(IsolationLevel::ReadCommitted).await?,
    );
    let held = ends.iter().find(|it| written.get(it.0) > Some(it.1));
    let exception = held.map_or(String::new(), |(partition, offset)| {
        format!(", except for those after an open transaction, such as at offset {offset} of {partition}: flush again when it has ended")
    });
    let own = clock::system().now_ms().to_string();
    update(client, job, &[(FLUSH, Some(own.clone()))].into()).await?;
    let (mut patience, mut progress) = (Patience::default(), None);
    let group = ConfigResource::Group(job.group());
    loop {
        let configs = client.admin().describe_configs(&group, false).await?;
        let config = |name| configs.iter().find(|it| it.name == name)?.value.as_ref();
        // The metadata of an offset begins with the time of the last restart that the table has seen.
        let restart_ms = config(RESTART).and_then(|it| it.split_once(':')?.0.parse::<i64>().ok());
        // The offsets can be from before someone changed the table, until each writer has loaded it for this flush or a later one.
        let later = config(FLUSH).filter(|it| Some(*it) != job.configs.get(FLUSH));
        let described = patience.describe(client, job).await?;
        let is_checked = described.partitions.iter().all(|it| {
            let seen = it.status.table.as_ref().and_then(|it| it.flush.as_ref());
            seen.is_some_and(|it| *it == own || Some(it) == later)
        });
        let committed = client.admin().group_offsets(&job.group()).await?;
        let next = |partition| {
            committed
                .get(partition)
                .and_then(|it| it.as_ref().ok())
                .filter(|it| {
                    it.metadata.split(' ').next().and_then(|it| it.parse().ok()) >= restart_ms
                })
                .map(|it| it.offset)
        };
        let left: u64 = ends
            .iter()
            .map(|(partition, end)| {
                next(partition).map_or(end.0.max(1).unsigned_abs(), |it| scan::span(&(it..*end)))
            })
            .sum();
        if left == 0 && is_checked {
            message!(
                "the table of {} has all records of {}{exception}",
                job.name,
                job.topic
            );
            return Ok(());
        }
        let (total, countdown) =
            progress.get_or_insert_with(|| (left, Countdown::start("capturing", left)));
        countdown.set(total.saturating_sub(left));
        sleep(CHECK_INTERVAL).await;
    }
}
