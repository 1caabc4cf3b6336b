//! The subcommands of `ottla function`.

use clap::{Args, Subcommand};
use ottla_protocol::extensions::job_definition::{
    DEAD_LETTER_TOPIC, FUNCTION_ENV, FUNCTION_JQ, FUNCTION_KEY_FORMAT, FUNCTION_KEY_MESSAGE,
    FUNCTION_PARTITIONER, FUNCTION_TO, FUNCTION_TOPIC, FUNCTION_VALUE_FORMAT,
    FUNCTION_VALUE_MESSAGE, FUNCTION_WASM, PLACEMENT,
};
use ottla_protocol::extensions::job_kind::JobKind;

use super::modules::{ModuleCommand, upload};
use super::placement::new_placement;
use super::program::ProgramArgs;
use super::trial::TestFunctionArgs;
use crate::commands::job::JobArgs;
use crate::commands::job::definition::{NewJobArgs, update};
use crate::failure::CommandError;

/// Filter, change and route the records of a topic with a jq program or a WebAssembly module
///
/// The brokers run a function as a job, so the commands of `ottla job` apply to it too.
#[derive(Debug, Subcommand)]
pub(crate) enum FunctionCommand {
    Create(CreateFunctionArgs),
    Update(UpdateFunctionArgs),
    Test(TestFunctionArgs),
    /// List the functions with their states
    List(crate::commands::job::ListJobsArgs),
    #[command(flatten)]
    Job(crate::commands::job::JobOfKindCommand),
    #[command(subcommand)]
    Module(ModuleCommand),
}

/// Create a function, which writes each of its results exactly once
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla function create big --topic orders --to orders.big --jq 'select(.value.total > 100) | del(.value.card)'
  ottla function create route --topic orders --to orders.eu,orders.us --jq '.topic = \"orders.\" + .value.region'
  ottla function create redact --topic raw --to clean --wasm redact.wasm --env FIELD=ssn")]
pub(crate) struct CreateFunctionArgs {
    #[command(flatten)]
    job: NewJobArgs,

    /// The topics that the function can write to; a result that names no topic goes to the first one
    #[arg(long, value_name = "TOPIC,…", value_delimiter = ',', required = true)]
    to: Vec<String>,

    #[command(flatten)]
    program: ProgramArgs,

    /// How results with a key are placed: source keeps the partition of an unchanged key, and murmur2 places every key as
    /// the Java client would [default: source]
    #[arg(long, value_name = "RULE", value_parser = ["source", "murmur2"])]
    partitioner: Option<String>,

    /// Copy records that fail to this topic, which is created if necessary [default: the partition waits]
    #[arg(long, value_name = "TOPIC")]
    dead_letters: Option<String>,
}

/// Change a function; it keeps its position and the settings that you do not name
///
/// The function then runs with your permissions, and encodes its results with the latest schemas of its targets.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla function update big --jq-file big.jq
  ottla function update big --dead-letters dlq.big")]
pub(crate) struct UpdateFunctionArgs {
    #[command(flatten)]
    job: JobArgs,

    /// The topics that the function can write to
    #[arg(long, value_name = "TOPIC,…", value_delimiter = ',')]
    to: Vec<String>,

    #[command(flatten)]
    program: ProgramArgs,

    /// How results with a key are placed: source keeps the partition of an unchanged key, and murmur2 places every key as
    /// the Java client would
    #[arg(long, value_name = "RULE", value_parser = ["source", "murmur2"])]
    partitioner: Option<String>,

    /// Remove all environment variables
    #[arg(long, conflicts_with = "env")]
    no_env: bool,

    /// Copy records that fail to this topic, which is created if necessary
    #[arg(long, value_name = "TOPIC")]
    dead_letters: Option<String>,

    /// Make a partition wait at a record that fails
    #[arg(long, conflicts_with = "dead_letters")]
    no_dead_letters: bool,
}

impl FunctionCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            FunctionCommand::Job(command) => command.run(JobKind::Function).await,
            FunctionCommand::List(command) => command.run(Some(JobKind::Function)).await,
            FunctionCommand::Create(command) => command.run().await,
            FunctionCommand::Update(command) => command.run().await,
            FunctionCommand::Test(command) => command.run().await,
            FunctionCommand::Module(command) => command.run().await,
        }
    }
}

impl CreateFunctionArgs {
    async fn run(self) -> Result<(), CommandError> {
        let (mut configs, module) = self.program.read_required()?;
        let client = self.job.connect().await?;
        configs.extend([
            (FUNCTION_TOPIC, Some(self.job.topic.clone())),
            (FUNCTION_TO, Some(self.to.join(","))),
            (DEAD_LETTER_TOPIC, self.dead_letters),
        ]);
        if self.partitioner.is_some() {
            configs.insert(FUNCTION_PARTITIONER, self.partitioner);
        } else {
            let jq = configs.get(FUNCTION_JQ).and_then(Option::as_deref);
            let placement = new_placement(&client, (&self.job.topic, jq), &self.to).await?;
            configs.insert(PLACEMENT, placement);
        }
        if let Some(code) = module {
            upload(&client, &code).await?;
        }
        self.job.create(&client, JobKind::Function, configs).await?;
        message!("created function {}", self.job.name);
        Ok(())
    }
}

impl UpdateFunctionArgs {
    async fn run(self) -> Result<(), CommandError> {
        let (mut changes, module) = self.program.read()?;
        let (client, job) = self.job.open_as(JobKind::Function).await?;
        if let Some(code) = module {
            upload(&client, &code).await?;
        }
        if changes.contains_key(FUNCTION_WASM) {
            changes.extend(
                [
                    FUNCTION_JQ,
                    FUNCTION_KEY_FORMAT,
                    FUNCTION_VALUE_FORMAT,
                    FUNCTION_KEY_MESSAGE,
                    FUNCTION_VALUE_MESSAGE,
                ]
                .map(|it| (it, None)),
            );
        } else if changes.contains_key(FUNCTION_JQ) {
            changes.insert(FUNCTION_WASM, None);
        }
        // Setting the targets makes the cluster look up their schemas again.
        changes.insert(
            FUNCTION_TO,
            Some(if self.to.is_empty() {
                job.target().to_owned()
            } else {
                self.to.join(",")
            }),
        );
        changes.extend(self.no_env.then_some((FUNCTION_ENV, None)));
        changes.extend(self.partitioner.map(|it| (FUNCTION_PARTITIONER, Some(it))));
        if self.no_dead_letters || self.dead_letters.is_some() {
            changes.insert(DEAD_LETTER_TOPIC, self.dead_letters);
        }
        update(&client, &job, &changes).await?;
        message!("updated function {}", job.name);
        Ok(())
    }
}
