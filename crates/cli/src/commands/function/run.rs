//! The subcommands of `ottla function`.

use std::time::Duration;

use clap::{Args, Subcommand};
use ottla_protocol::extensions::function_state::{
    FUNCTION_STATE_RETENTION, FUNCTION_STATEFUL, KEY_RULE, state_retention_ms,
};
use ottla_protocol::extensions::job_definition::{
    DEAD_LETTER_TOPIC, FUNCTION_ENV, FUNCTION_JQ, FUNCTION_KEY_FORMAT, FUNCTION_KEY_MESSAGE,
    FUNCTION_PARTITIONER, FUNCTION_TO, FUNCTION_TOPIC, FUNCTION_VALUE_FORMAT,
    FUNCTION_VALUE_MESSAGE, FUNCTION_WASM, PLACEMENT,
};
use ottla_protocol::extensions::job_kind::JobKind;

use super::modules::{ModuleCommand, upload};
use super::placement::{key_rule, new_placement};
use super::program::{ProgramArgs, warn_of_missing_state};
use super::state::{KeepStateArgs, RebuildArgs, create_target, require_empty};
use super::trial::TestFunctionArgs;
use crate::commands::consume::start::ConsumeStart;
use crate::commands::job::JobArgs;
use crate::commands::job::definition::{NewJobArgs, update};
use crate::durations::parse_duration;
use crate::failure::CommandError;

/// Filter, change, route and aggregate the records of a topic with a jq program or a WebAssembly module
///
/// The brokers run a function as a job, so the commands of `ottla job` apply to it too.
#[derive(Debug, Subcommand)]
pub(crate) enum FunctionCommand {
    Create(CreateFunctionArgs),
    Update(UpdateFunctionArgs),
    Test(TestFunctionArgs),
    Rebuild(RebuildArgs),
    KeepState(KeepStateArgs),
    /// List the functions with their states
    List(crate::commands::job::ListJobsArgs),
    #[command(flatten)]
    Job(crate::commands::job::JobOfKindCommand),
    #[command(subcommand)]
    Module(ModuleCommand),
}

/// Create a function, which writes each of its results exactly once
///
/// A stateful function creates its target, and starts with the oldest record unless you give --from.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla function create big --topic orders --to orders.big --jq 'select(.value.total > 100) | del(.value.card)'
  ottla function create route --topic orders --to orders.eu,orders.us --jq '.topic = \"orders.\" + .value.region'
  ottla function create counts --topic clicks --to counts --stateful --jq '.value = (.previous // 0) + 1'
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

    /// Let the state of a key be deleted when it has not changed for this long, such as 7d [default: keep it]
    #[arg(long, value_name = "TIME", value_parser = parse_duration, requires = "stateful")]
    retention: Option<Duration>,
}

/// Change a function; it keeps its position and the settings that you do not name
///
/// The function keeps its user. It then encodes its results with the latest schemas of its targets.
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

    /// Let the state of a key be deleted when it has not changed for this long, such as 7d
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    retention: Option<Duration>,

    /// Keep the state of each key until it is deleted
    #[arg(long, conflicts_with = "retention")]
    no_retention: bool,

    /// Shorten the retention, although that deletes the states that are older
    #[arg(long, requires = "retention")]
    accept_loss: bool,
}

impl FunctionCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            FunctionCommand::Job(command) => command.run(JobKind::Function).await,
            FunctionCommand::List(command) => command.run(Some(JobKind::Function)).await,
            FunctionCommand::Create(command) => command.run().await,
            FunctionCommand::Update(command) => command.run().await,
            FunctionCommand::Test(command) => command.run().await,
            FunctionCommand::Rebuild(command) => Box::pin(command.run()).await,
            FunctionCommand::KeepState(command) => command.run().await,
            FunctionCommand::Module(command) => command.run().await,
        }
    }
}

impl CreateFunctionArgs {
    async fn run(mut self) -> Result<(), CommandError> {
        let (mut configs, module) = self.program.read_required()?;
        let client = self.job.connect().await?;
        configs.extend([
            (FUNCTION_TOPIC, Some(self.job.topic.clone())),
            (FUNCTION_TO, Some(self.to.join(","))),
            (DEAD_LETTER_TOPIC, self.dead_letters),
        ]);
        let mut created = None;
        if self.program.stateful {
            let retention_ms = self
                .retention
                .map(|it| it.as_millis().try_into().unwrap_or(i64::MAX));
            configs.insert(
                FUNCTION_STATE_RETENTION,
                retention_ms.map(|it: i64| it.to_string()),
            );
            configs.insert(KEY_RULE, key_rule(&client, &self.job.topic).await?);
            self.job.from.get_or_insert(ConsumeStart::Earliest);
            // The cluster rejects several targets.
            if let [target] = &self.to[..] {
                created = create_target(&client, (&self.job.topic, target), retention_ms)
                    .await?
                    .then_some(target);
                if created.is_none() {
                    require_empty(&client, target).await?;
                }
            }
        }
        if self.partitioner.is_some() || self.program.stateful {
            configs.insert(FUNCTION_PARTITIONER, self.partitioner);
        } else {
            let jq = configs.get(FUNCTION_JQ).and_then(Option::as_deref);
            let placement = new_placement(&client, (&self.job.topic, jq), &self.to).await?;
            configs.insert(PLACEMENT, placement);
        }
        if let Some(code) = module {
            upload(&client, &code).await?;
        }
        let result = self.job.create(&client, JobKind::Function, configs).await;
        match created {
            // After an error without a code, the function may exist and have written results.
            Some(target)
                if result.is_err()
                    && matches!(client.admin().job(&self.job.name).await, Ok(None)) =>
            {
                _ = client.admin().delete_topics(&[target]).await;
            }
            Some(target) => message!("created topic {target}"),
            None => {}
        }
        result?;
        message!("created function {}", self.job.name);
        Ok(())
    }
}

impl UpdateFunctionArgs {
    async fn run(self) -> Result<(), CommandError> {
        let (mut changes, module) = self.program.read()?;
        let (client, job) = self.job.open_as(JobKind::Function).await?;
        if changes.remove(FUNCTION_STATEFUL).is_some() && !job.is_stateful() {
            return Err(CommandError::Failed(format!(
                "function {} was created without state: create a new function with --stateful and a new target",
                job.name
            )));
        }
        warn_of_missing_state(&changes, job.is_stateful());
        let old =
            state_retention_ms(&job.configs).map(|it| Duration::from_millis(it.unsigned_abs()));
        if job.is_stateful()
            && !self.accept_loss
            && self
                .retention
                .is_some_and(|new| old.is_none_or(|old| new < old))
        {
            return Err(CommandError::Failed(format!(
                "a shorter retention deletes the older states in topic {}: to set it anyway, use --accept-loss",
                job.target()
            )));
        }
        if self.no_retention || self.retention.is_some() {
            changes.insert(
                FUNCTION_STATE_RETENTION,
                self.retention.map(|it| it.as_millis().to_string()),
            );
        }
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
        if job.is_stateful() && changes.contains_key(FUNCTION_JQ) {
            message!(
                "it keeps its state; to compute that with the new program, run `ottla function rebuild {}`",
                job.name
            );
        }
        Ok(())
    }
}
