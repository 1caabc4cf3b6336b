//! `ottla job pause`, `resume`, `skip` and `delete`.

use std::time::Duration;

use clap::Args;
use ottla_client::admin::{ConfigResource, JobDescription, JobPartition};
use ottla_client::{Client, ClientError};
use ottla_protocol::ErrorCode;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::{OPERATING_CONFIGS, RESTART};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{JobState, MISSED, SKIP, parse_partition_offset};
use tokio::time::{Instant, sleep};

use super::run::JobArgs;
use super::show::pending;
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

fn parse_record(text: &str) -> Result<(i32, Offset), String> {
    parse_partition_offset(text)
        .ok_or_else(|| "expected PARTITION:OFFSET, such as 2:1700".to_owned())
}

pub(super) async fn pause(job: JobArgs) -> Result<(), CommandError> {
    let (client, job) = job.find().await?;
    let job = stop(&client, job).await?;
    message!(
        "paused job {} with {}",
        job.job.name.clone(),
        pending(job.pending_records())
    );
    Ok(())
}

pub(super) async fn resume(
    ResumeJobArgs { job, from, confirm }: ResumeJobArgs,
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
    let (client, mut job) = job.find().await?;
    // Any change of its configs makes a function or a push subscription try again, and ends a streak of dead letters.
    let is_held_up = match job.job.kind {
        JobKind::Function => job.statuses().any(|it| it.rejected_offset.is_some()),
        JobKind::Push => job
            .statuses()
            .any(|it| it.state == JobState::Waiting && !it.stands_by()),
        JobKind::Forward | JobKind::Capture => false,
    };
    if is_held_up {
        job = stop(&client, job).await?;
    }
    client
        .admin()
        .set_job_paused(&job.job.group(), false, false)
        .await?;
    let job = wait_for(&client, job, "resumed", |_, it| {
        it.status.state != JobState::Paused
    })
    .await?;
    message!("resumed job {}", job.job.name.clone());
    job.reason()
        .iter()
        .for_each(|it| message!("it is waiting: {}", escaped(it)));
    Ok(())
}

/// Returns when no transaction of the job is open.
async fn stop(client: &Client, job: JobDescription) -> Result<JobDescription, CommandError> {
    client
        .admin()
        .set_job_paused(&job.job.group(), true, false)
        .await?;
    wait_for(client, job, "paused", |_, it| {
        it.status.state == JobState::Paused
    })
    .await
}

/// Waits until the leader of each partition has carried out a change.
async fn wait_for(
    client: &Client,
    mut job: JobDescription,
    done: &str,
    is_done: impl Fn(i32, &JobPartition) -> bool,
) -> Result<JobDescription, CommandError> {
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        job = client.admin().describe_job(job.job).await?;
        let Some((number, late)) = (0..)
            .zip(job.partitions.iter().chain(&job.redrives))
            // A job that stands by carries out the change after the promotion.
            .find(|(number, it)| !is_done(*number, it) && !it.status.stands_by())
        else {
            return Ok(job);
        };
        if Instant::now() >= deadline {
            let reason = escaped(
                late.status
                    .reason
                    .as_deref()
                    .unwrap_or("check `ottla cluster health`"),
            );
            return Err(CommandError::Failed(format!(
                "the change is stored, but the job has not yet {done} in partition {number}: {reason}"
            )));
        }
        sleep(CHECK_INTERVAL).await;
    }
}

impl SkipRecordArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, job) = self.job.find().await?;
        if job.missed().is_some() && self.records.is_empty() {
            return skip_missed(&client, job, &self.confirm).await;
        }
        let rejected = (0..)
            .zip(&job.partitions)
            .filter_map(|(number, it)| Some((number, it.status.rejected_offset?)));
        let (mut chosen, name) = (Vec::from_iter(rejected), job.job.name.clone());
        if let Some((partition, offset)) = self.records.iter().find(|it| !chosen.contains(it)) {
            return Err(CommandError::Failed(format!(
                "job {name} is not waiting at {partition}:{offset}: see `ottla job describe {name}`"
            )));
        }
        chosen.retain(|it| self.records.is_empty() || self.records.contains(it));
        if chosen.is_empty() {
            return Err(CommandError::Failed(format!(
                "job {name} is not waiting at a rejected record, so there is nothing to skip"
            )));
        }
        let list = Vec::from_iter(
            chosen
                .iter()
                .map(|(partition, offset)| format!("{partition}:{offset}")),
        )
        .join(",");
        let what = format!(
            "the {} at {list} of {}",
            if chosen.len() == 1 {
                "record"
            } else {
                "records"
            },
            job.job.topic
        );
        self.confirm
            .ask_on_cluster(&client, &format!("drop {what} without delivering"))?;
        let group = ConfigResource::Group(job.job.group());
        client
            .admin()
            .alter_configs(&group, &[alteration(SKIP, Some(&list))], false)
            .await?;
        let has_passed = |number, it: &JobPartition| {
            it.status
                .rejected_offset
                .is_none_or(|offset| !chosen.contains(&(number, offset)))
        };
        wait_for(&client, job, "skipped the record", has_passed).await?;
        // The skip must not apply again, for example after the job's offsets have been reset.
        client
            .admin()
            .alter_configs(&group, &[alteration(SKIP, None)], false)
            .await?;
        message!("skipped {what}");
        Ok(())
    }
}

async fn skip_missed(
    client: &Client,
    job: JobDescription,
    confirm: &ConfirmOrDryRunArgs,
) -> Result<(), CommandError> {
    let (name, group) = (job.job.name.clone(), ConfigResource::Group(job.job.group()));
    let what = format!("job {name} without the records that it has missed");
    confirm.ask_on_cluster(client, &format!("continue {what}"))?;
    let change = [alteration(MISSED, None)];
    client.admin().alter_configs(&group, &change, false).await?;
    let missed = job.missed().map(str::to_owned);
    let job = wait_for(client, job, "continued", |_, it| it.status.missed != missed).await?;
    match job.state() {
        JobState::Paused => message!("`ottla job resume {name}` will continue {what}"),
        _ => message!("continued {what}"),
    }
    Ok(())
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
            &format!("delete job {name} with {}", pending(job.pending_records())),
        )?;
        // A last transaction could otherwise commit a position after the group is deleted.
        stop(&client, job).await?;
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
