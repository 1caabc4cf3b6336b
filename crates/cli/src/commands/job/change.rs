//! `ottla job pause`, `resume`, `skip` and `delete`.

use std::time::Duration;

use clap::Args;
use ottla_client::admin::{ConfigResource, JobChangeError, JobSkip, pending_text};
use ottla_client::{Client, ClientError};
use ottla_protocol::ErrorCode;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::{OPERATING_CONFIGS, RESTART};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{JobState, REPEATS_ACCEPTED, parse_partition_offset};
use tokio::time::{Instant, sleep};

use super::run::JobArgs;
use crate::commands::consume::start::{ConsumeStart, parse_from};
use crate::confirm::{ConfirmArgs, ConfirmOrDryRunArgs};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::topic_configs::alteration;

/// Longer than a transaction of a job can stay open.
const WAIT_MAX: Duration = Duration::from_secs(30);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Let a job continue without a record that has failed or is rejected, or without the records that it has missed
///
/// To keep failed records instead, give the job a dead-letter topic: use `ottla function update --dead-letters`, or set
/// ottla.forward.dead.to on a topic that forwards records.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla job skip forward.orders.later          drop each record at which the job is waiting
  ottla job skip forward.orders.later 2:1700   drop it only if it is this record")]
pub(crate) struct SkipRecordArgs {
    #[command(flatten)]
    job: JobArgs,

    /// The records to drop [default: all records at which the job is waiting]
    #[arg(value_name = "PARTITION:OFFSET", value_parser = parse_record)]
    records: Vec<(i32, Offset)>,

    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,
}

/// Delete a job with its position; its topics, their records and its table are kept
///
/// Pending records are not delivered. A topic that forwarded records becomes an ordinary topic, and its retention applies
/// to them. If you set ottla.forward.to again, the new job forwards all records that the topic still has. To stop a job
/// for a while, use `ottla job pause`.
#[derive(Args, Debug)]
pub(crate) struct DeleteJobArgs {
    #[command(flatten)]
    pub(super) job: JobArgs,

    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,
}

/// Continue after a pause or a restore, or make a function or a push subscription try a failed record again
#[derive(Args, Debug)]
pub(crate) struct ResumeJobArgs {
    #[command(flatten)]
    pub(super) job: JobArgs,

    /// Make a capture continue at other offsets: earliest, latest, a time, or table for those that its table has
    #[arg(long, value_name = "START", value_parser = parse_restart, allow_hyphen_values = true)]
    from: Option<RestartArg>,

    /// Continue although the job's target has results of records that its source has lost. If those records are sent again, a
    /// stateful function counts them twice
    #[arg(long, conflicts_with = "from")]
    accept_repeats: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,
}

/// `None` stands for the offsets of the table.
#[derive(Clone, Debug)]
struct RestartArg(Option<ConsumeStart>);

fn parse_restart(text: &str) -> Result<RestartArg, String> {
    (text != "table")
        .then(|| parse_from(text))
        .transpose()
        .map(RestartArg)
}

pub(in crate::commands) fn parse_record(text: &str) -> Result<(i32, Offset), String> {
    parse_partition_offset(text)
        .ok_or_else(|| "expected PARTITION:OFFSET, such as 2:1700".to_owned())
}

pub(super) async fn pause(job: JobArgs) -> Result<(), CommandError> {
    let (client, job) = job.find().await?;
    let job = client.admin().pause_job(job.job).await?;
    message!(
        "paused job {} with {}",
        job.job.name.clone(),
        pending_text(job.pending_records())
    );
    Ok(())
}

pub(super) async fn resume(
    ResumeJobArgs {
        job,
        from,
        accept_repeats,
        confirm,
    }: ResumeJobArgs,
) -> Result<(), CommandError> {
    if let Some(RestartArg(from)) = from {
        let (client, job) = job.open_as(JobKind::Capture).await?;
        let start = from
            .as_ref()
            .map_or("table".to_owned(), crate::commands::capture::start_config);
        confirm.ask_on_cluster(
            &client,
            &format!(
                "continue capture {} at other offsets, which can repeat or omit rows",
                job.name
            ),
        )?;
        let restart = format!("{}:{start}", ottla_platform::clock::system().now_ms());
        client
            .admin()
            .alter_configs(
                &ConfigResource::Group(job.group()),
                &[alteration(RESTART, Some(&restart))],
                false,
            )
            .await?;
    }
    let (client, job) = job.find().await?;
    if accept_repeats {
        if job.job.is_stateful() || matches!(job.job.kind, JobKind::Push | JobKind::Capture) {
            return Err(CommandError::Failed(format!(
                "--accept-repeats does not apply to job {}, because it is only for a function or a topic that writes to the \
                 source of a stateful function: run `ottla job describe {0}` to see why it waits",
                job.job.name
            )));
        }
        let now_ms = ottla_platform::clock::system().now_ms().to_string();
        let group = ConfigResource::Group(job.job.group());
        let change = [alteration(REPEATS_ACCEPTED, Some(&now_ms))];
        client.admin().alter_configs(&group, &change, false).await?;
    }
    let job = client.admin().resume_job(job).await?;
    message!("resumed job {}", job.job.name.clone());
    job.reason()
        .iter()
        .for_each(|it| message!("it is waiting: {}", escaped(it)));
    Ok(())
}

impl SkipRecordArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, job) = self.job.find().await?;
        let skip = JobSkip::plan(&job, &self.records)?;
        let (name, what) = (job.job.name.clone(), skip.describe(&job.job));
        let question = match skip {
            JobSkip::Missed => format!("continue job {name} without {what}"),
            JobSkip::Records(_) => format!("drop {what} without delivering"),
        };
        self.confirm.ask_on_cluster(&client, &question)?;
        let state = client.admin().skip_in_job(job, &skip).await?.state();
        match (skip, state) {
            (JobSkip::Records(_), _) => message!("skipped {what}"),
            (JobSkip::Missed, JobState::Paused) => {
                message!("`ottla job resume {name}` will {question}")
            }
            (JobSkip::Missed, _) => message!("continued job {name} without {what}"),
        }
        Ok(())
    }
}

impl From<JobChangeError> for CommandError {
    fn from(error: JobChangeError) -> CommandError {
        match error {
            JobChangeError::Client(error) => error.into(),
            other => CommandError::Failed(other.to_string()),
        }
    }
}

impl DeleteJobArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, job) = self.job.find().await?;
        let (admin, name, group) = (client.admin(), job.job.name.clone(), job.job.group());
        let defining = match job.job.kind {
            JobKind::Forward => ConfigResource::Topic(job.job.topic.to_string()),
            JobKind::Function | JobKind::Push | JobKind::Capture => {
                ConfigResource::Group(group.clone())
            }
        };
        let removals = Vec::from_iter(job.job.configs.keys().map(|it| alteration(it, None)));
        admin.alter_configs(&defining, &removals, true).await?;
        self.confirm.ask_on_cluster(
            &client,
            &format!(
                "delete job {name} with {}",
                pending_text(job.pending_records())
            ),
        )?;
        // A last transaction could otherwise commit a position after the group is deleted.
        client.admin().pause_job(job.job).await?;
        admin.alter_configs(&defining, &removals, false).await?;
        delete_position(&client, &group).await.map_err(|error| {
            CommandError::Failed(format!(
                "the job has stopped, but its position is not deleted: {error}"
            ))
        })?;
        admin
            .alter_configs(
                &ConfigResource::Group(group),
                &OPERATING_CONFIGS.map(|it| alteration(it, None)),
                false,
            )
            .await?;
        message!("deleted job {name}");
        Ok(())
    }
}

/// The brokers may still be leaving the group of a push subscription.
pub(super) async fn delete_position(client: &Client, group: &str) -> Result<(), ClientError> {
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        match client.admin().delete_group(group).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => return Ok(()),
            Err(error)
                if error.code() == Some(ErrorCode::NonEmptyGroup) && Instant::now() < deadline =>
            {
                sleep(CHECK_INTERVAL).await
            }
            deleted => return deleted,
        }
    }
}
