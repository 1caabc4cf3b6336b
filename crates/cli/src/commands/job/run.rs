//! The subcommands of `ottla job`.

use clap::{Args, Subcommand};
use ottla_client::Client;
use ottla_client::admin::JobDescription;
use ottla_protocol::ErrorCode;
use ottla_protocol::jobs::{FORWARD_PREFIX, ID_PREFIX};

use super::{change, show};
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;

/// List, describe, pause and delete the jobs that deliver delayed records and retries
///
/// A topic with the config ottla.forward.to has a job named forward.TOPIC. The brokers run it.
#[derive(Debug, Subcommand)]
pub(crate) enum JobCommand {
    List(show::ListJobsArgs),
    Describe(show::DescribeJobArgs),
    /// Stop forwarding; the records keep waiting
    Pause(JobArgs),
    /// Continue forwarding after a pause or a restore
    Resume(JobArgs),
    Skip(change::SkipRecordArgs),
    Delete(change::DeleteJobArgs),
}

/// What every command for one job takes.
#[derive(Args, Debug)]
pub(crate) struct JobArgs {
    /// The name of the job, as `ottla job list` prints it
    #[arg(value_name = "JOB")]
    name: String,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl JobCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            JobCommand::List(command) => command.run().await,
            JobCommand::Describe(command) => command.run().await,
            JobCommand::Pause(job) => change::pause(job).await,
            JobCommand::Resume(job) => change::resume(job).await,
            JobCommand::Skip(command) => command.run().await,
            JobCommand::Delete(command) => command.run().await,
        }
    }
}

impl JobArgs {
    /// The ID of the job's group is accepted as its name too.
    pub(super) async fn find(&self) -> Result<(Client, JobDescription), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let name = self.name.strip_prefix(ID_PREFIX).unwrap_or(&self.name);
        let topic = name.strip_prefix(FORWARD_PREFIX);
        let source = match client.admin().waiting_topic(topic.unwrap_or(name)).await {
            Err(error)
                if matches!(
                    error.code(),
                    Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException)
                ) =>
            {
                None
            }
            found => found?,
        };
        let advice = match source {
            Some(source) if topic.is_some() => {
                let job = client.admin().describe_job(source).await?;
                return Ok((client, job));
            }
            Some(source) => format!("did you mean {}?", source.job_name()),
            None => "run `ottla job list` to see all jobs".to_owned(),
        };
        Err(CommandError::Failed(format!(
            "job {} does not exist: {advice}",
            escaped(name)
        )))
    }
}
