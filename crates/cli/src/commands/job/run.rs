//! The subcommands of `ottla job`.

use clap::{Args, Subcommand};
use ottla_client::Client;
use ottla_client::admin::{Job, JobDescription};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{FORWARD_PREFIX, ID_PREFIX};

use super::{change, logs, show, transfer};
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;

/// List, describe, pause and delete jobs: delayed records, retries, functions, push subscriptions and captures
///
/// The brokers run all jobs. A topic with the config ottla.forward.to has a job named forward.TOPIC. To create other jobs,
/// use `ottla function create`, `ottla push create` and `ottla capture create`.
#[derive(Debug, Subcommand)]
pub(crate) enum JobCommand {
    List(show::ListJobsArgs),
    Describe(show::DescribeJobArgs),
    /// Stop a job; its records keep waiting
    Pause(JobArgs),
    Resume(change::ResumeJobArgs),
    Skip(change::SkipRecordArgs),
    /// Print the recent output of a function's program on each broker
    Logs(JobArgs),
    Transfer(transfer::TransferJobArgs),
    Delete(change::DeleteJobArgs),
}

/// The commands of `ottla job` that `ottla function`, `push` and `capture` have too.
#[derive(Debug, Subcommand)]
pub(crate) enum JobOfKindCommand {
    Describe(show::DescribeJobArgs),
    /// Stop a job; its records keep waiting
    Pause(JobArgs),
    Resume(change::ResumeJobArgs),
    Delete(change::DeleteJobArgs),
}

impl JobOfKindCommand {
    /// Fails if the job is of another kind.
    pub(in crate::commands) async fn run(self, kind: JobKind) -> Result<(), CommandError> {
        let job = match &self {
            JobOfKindCommand::Describe(command) => &command.job,
            JobOfKindCommand::Pause(job) => job,
            JobOfKindCommand::Resume(command) => &command.job,
            JobOfKindCommand::Delete(command) => &command.job,
        };
        job.open_as(kind).await?;
        let command = match self {
            JobOfKindCommand::Describe(command) => JobCommand::Describe(command),
            JobOfKindCommand::Pause(job) => JobCommand::Pause(job),
            JobOfKindCommand::Resume(command) => JobCommand::Resume(command),
            JobOfKindCommand::Delete(command) => JobCommand::Delete(command),
        };
        Box::pin(command.run()).await
    }
}

/// What every command for one job takes.
#[derive(Args, Debug)]
pub(crate) struct JobArgs {
    /// The name of the job, as `ottla job list` prints it
    #[arg(value_name = "JOB")]
    name: String,

    #[command(flatten)]
    pub(in crate::commands) connect: ConnectArgs,
}

impl JobCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            JobCommand::List(command) => command.run(None).await,
            JobCommand::Describe(command) => command.run().await,
            JobCommand::Pause(job) => change::pause(job).await,
            JobCommand::Resume(job) => change::resume(job).await,
            JobCommand::Skip(command) => command.run().await,
            JobCommand::Logs(job) => logs::print(job).await,
            JobCommand::Transfer(command) => command.run().await,
            JobCommand::Delete(command) => command.run().await,
        }
    }
}

impl JobArgs {
    pub(super) async fn find(&self) -> Result<(Client, JobDescription), CommandError> {
        let (client, job) = self.open().await?;
        let described = client.admin().describe_job(job).await?;
        Ok((client, described))
    }

    /// Fails if the job is of another kind.
    pub(in crate::commands) async fn open_as(
        &self,
        kind: JobKind,
    ) -> Result<(Client, Job), CommandError> {
        let (client, job) = self.open().await?;
        if job.kind == kind {
            return Ok((client, job));
        }
        let what = |kind| match kind {
            JobKind::Forward => "a job that forwards delayed records",
            JobKind::Function => "a function",
            JobKind::Push => "a push subscription",
            JobKind::Capture => "a capture",
        };
        Err(CommandError::Failed(format!(
            "{} is {}, not {}",
            job.name,
            what(job.kind),
            what(kind)
        )))
    }

    /// The ID of the job's group is accepted as its name too.
    pub(super) async fn open(&self) -> Result<(Client, Job), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let name = self.name.strip_prefix(ID_PREFIX).unwrap_or(&self.name);
        if let Some(job) = client.admin().job(name).await? {
            return Ok((client, job));
        }
        let advice = match client.admin().job(&format!("{FORWARD_PREFIX}{name}")).await {
            Ok(Some(similar)) => format!("did you mean {}?", similar.name),
            _ => "run `ottla job list` to see all jobs".to_owned(),
        };
        Err(CommandError::Failed(format!(
            "job {} does not exist: {advice}",
            escaped(name)
        )))
    }
}
