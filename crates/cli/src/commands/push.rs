//! `ottla push`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use ottla_platform::seed::secret_bytes;
use ottla_protocol::extensions::job_definition::{
    DEAD_LETTER_TOPIC, PUSH_CLIENT_ID, PUSH_CLIENT_SECRET, PUSH_CONCURRENCY, PUSH_FILTER,
    PUSH_HEADERS, PUSH_OAUTH_PARAMETERS, PUSH_PREVIOUS_SECRET, PUSH_SCOPE, PUSH_SECRET,
    PUSH_TIMEOUT, PUSH_TOKEN_URL, PUSH_TOPIC, PUSH_URL, PUSH_VALUE_FORMAT, PartFormat,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_security::webhooks::new_signing_secret;

use crate::commands::job::JobArgs;
use crate::commands::job::definition::{JobChanges, NewJobArgs, read_text, update};
use crate::durations::parse_duration;
use crate::failure::CommandError;
use crate::output::Output;

/// Send the records of a topic to a webhook
///
/// The brokers run a push subscription as a job, so `ottla job` lists, describes, pauses and deletes it. The broker setting
/// ottla.push.allowed.urls must allow the URL.
#[derive(Debug, Subcommand)]
pub(crate) enum PushCommand {
    Create(CreatePushArgs),
    Update(UpdatePushArgs),
    RotateSecret(RotateSecretArgs),
    /// List the push subscriptions with their states
    List(crate::commands::job::ListJobsArgs),
    #[command(flatten)]
    Job(crate::commands::job::JobOfKindCommand),
}

/// Create a push subscription, and print the secret that signs its requests
///
/// Each record becomes a POST request, and is delivered at least once. The secret cannot be shown again.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla push create shipping --topic orders --url https://ship.example/hook --order key > secret.txt")]
pub(crate) struct CreatePushArgs {
    #[command(flatten)]
    job: NewJobArgs,

    /// The URL of the endpoint
    #[arg(long, value_name = "URL")]
    url: String,

    #[command(flatten)]
    options: PushOptions,
}

/// Change a push subscription; it keeps its position and the settings that you do not name
///
/// The job keeps its user. To take it over, run `ottla job transfer`.
#[derive(Args, Debug)]
pub(crate) struct UpdatePushArgs {
    #[command(flatten)]
    job: JobArgs,

    /// The URL of the endpoint; a new URL removes the headers of an earlier --header-file
    #[arg(long, value_name = "URL")]
    url: Option<String>,

    #[command(flatten)]
    options: PushOptions,

    /// Remove the headers of an earlier --header-file
    #[arg(long, conflicts_with = "header_file")]
    no_headers: bool,

    /// Remove the filter
    #[arg(long, conflicts_with = "filter")]
    no_filter: bool,

    /// Stop using OAuth
    #[arg(long, conflicts_with_all = ["oauth_token_url", "oauth_client_id", "oauth_secret_file", "oauth_scope", "oauth_parameters"])]
    no_oauth: bool,
}

/// Replace the secret that signs the requests, and print the new one
///
/// Requests are signed with both secrets until you run the command again with --finish.
#[derive(Args, Debug)]
pub(crate) struct RotateSecretArgs {
    #[command(flatten)]
    job: JobArgs,

    /// Stop signing with the previous secret, and keep the current one
    #[arg(long)]
    finish: bool,

    /// Use the secret in this file instead of a new one, such as that of the primary cluster
    #[arg(long, value_name = "FILE", conflicts_with = "finish")]
    secret_file: Option<PathBuf>,
}

#[derive(Args, Debug)]
struct PushOptions {
    /// With key, a record is sent only after the earlier records with its key are done [default: none]
    #[arg(long, value_name = "ORDER", value_parser = ["none", "key"])]
    order: Option<String>,

    /// How many requests each broker sends at the same time at most [default: 16]
    #[arg(long, value_name = "COUNT")]
    concurrency: Option<u32>,

    /// How long the endpoint has to respond [default: 15s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    timeout: Option<Duration>,

    /// How often a request can fail before its record becomes a dead letter; an outage does not count [default: 5]
    #[arg(long, value_name = "COUNT")]
    attempts: Option<u32>,

    /// The format of the values: json, text, bytes or schema [default: schema if the topic has a subject, otherwise json]
    #[arg(long, value_name = "FORMAT")]
    value: Option<PartFormat>,

    /// A file with secret headers for each request, such as Authorization, with one Name: value on each line
    #[arg(long, value_name = "FILE")]
    header_file: Option<PathBuf>,

    /// The topic for records that cannot be delivered, which is created if necessary [default: dlq.NAME]
    #[arg(long, value_name = "TOPIC")]
    dead_letters: Option<String>,

    /// Send only records for which this expression is true, as with `ottla consume --filter`
    #[arg(long, value_name = "EXPRESSION")]
    filter: Option<String>,

    /// Send an access token from this OAuth token endpoint with each request; the brokers renew the token
    #[arg(long, value_name = "URL")]
    oauth_token_url: Option<String>,

    /// The client ID for the token endpoint
    #[arg(long, value_name = "ID")]
    oauth_client_id: Option<String>,

    /// A file with the client secret for the token endpoint; a new --url or --oauth-token-url needs it again
    #[arg(long, value_name = "FILE")]
    oauth_secret_file: Option<PathBuf>,

    /// The scope of the access tokens
    #[arg(long, value_name = "SCOPE")]
    oauth_scope: Option<String>,

    /// Further parameters for the token endpoint, such as audience=https://api.example, separated by &
    #[arg(long, value_name = "NAME=VALUE")]
    oauth_parameters: Option<String>,
}

impl PushOptions {
    /// The configs of the options that are given.
    fn read(self, url: Option<String>) -> Result<JobChanges, CommandError> {
        let client_secret = self
            .oauth_secret_file
            .as_deref()
            .map(read_text)
            .transpose()?;
        if self.oauth_token_url.is_some() && client_secret.is_none() {
            return Err(CommandError::Usage(
                "--oauth-token-url needs --oauth-secret-file".to_owned(),
            ));
        }
        let configs = [
            (PUSH_FILTER, self.filter),
            (PUSH_TOKEN_URL, self.oauth_token_url),
            (PUSH_CLIENT_ID, self.oauth_client_id),
            (
                PUSH_CLIENT_SECRET,
                client_secret.map(|it| it.trim().to_owned()),
            ),
            (PUSH_SCOPE, self.oauth_scope),
            (PUSH_OAUTH_PARAMETERS, self.oauth_parameters),
            (PUSH_URL, url),
            ("ottla.share.order", self.order),
            (PUSH_CONCURRENCY, self.concurrency.map(|it| it.to_string())),
            (
                PUSH_TIMEOUT,
                self.timeout.map(|it| it.as_millis().to_string()),
            ),
            (
                "share.delivery.count.limit",
                self.attempts.map(|it| it.to_string()),
            ),
            (PUSH_VALUE_FORMAT, self.value.map(|it| it.name().to_owned())),
            (
                PUSH_HEADERS,
                self.header_file.as_deref().map(read_text).transpose()?,
            ),
            (DEAD_LETTER_TOPIC, self.dead_letters),
        ];
        Ok(configs.into_iter().filter(|it| it.1.is_some()).collect())
    }
}

impl PushCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let secret = new_signing_secret(secret_bytes());
        let setting = (PUSH_SECRET, Some(secret.expose().to_owned()));
        match self {
            PushCommand::Job(command) => return command.run(JobKind::Push).await,
            PushCommand::List(command) => return command.run(Some(JobKind::Push)).await,
            PushCommand::Create(CreatePushArgs { job, url, options }) => {
                let mut configs = options.read(Some(url))?;
                configs
                    .entry(DEAD_LETTER_TOPIC)
                    .or_insert_with(|| Some(format!("dlq.{}", job.name)));
                configs.extend([(PUSH_TOPIC, Some(job.topic.clone())), setting]);
                job.create(&job.connect().await?, JobKind::Push, configs)
                    .await?;
                message!(
                    "created push subscription {}; its endpoint needs this signing secret, which cannot be shown again",
                    job.name
                );
            }
            PushCommand::Update(command) => return command.run().await,
            PushCommand::RotateSecret(RotateSecretArgs {
                job,
                secret_file: Some(path),
                ..
            }) => {
                let setting = (PUSH_SECRET, Some(read_text(&path)?.trim().to_owned()));
                let (client, job) = job.open_as(JobKind::Push).await?;
                update(&client, &job, &[setting].into()).await?;
                message!(
                    "the requests of {} are now signed with the secret in {}",
                    job.name,
                    path.display()
                );
                return Ok(());
            }
            PushCommand::RotateSecret(RotateSecretArgs { job, finish, .. }) => {
                let (client, job) = job.open_as(JobKind::Push).await?;
                update(
                    &client,
                    &job,
                    &[if finish {
                        (PUSH_PREVIOUS_SECRET, None)
                    } else {
                        setting
                    }]
                    .into(),
                )
                .await?;
                if finish {
                    message!(
                        "the requests of {} are now signed with the current secret only",
                        job.name
                    );
                    return Ok(());
                }
                message!(
                    "when the endpoint has this secret, run `ottla push rotate-secret {} --finish`",
                    job.name
                );
            }
        }
        let mut output = Output::new();
        output.line(secret.expose())?;
        Ok(output.finish()?)
    }
}

impl UpdatePushArgs {
    async fn run(self) -> Result<(), CommandError> {
        let mut changes = self.options.read(self.url)?;
        let (client, job) = self.job.open_as(JobKind::Push).await?;
        // With a config of the definition, the broker checks that this user may change the job.
        changes.insert(PUSH_TOPIC, job.configs.get(PUSH_TOPIC).cloned());
        changes.extend(self.no_headers.then_some((PUSH_HEADERS, None)));
        changes.extend(self.no_filter.then_some((PUSH_FILTER, None)));
        if self.no_oauth {
            changes.extend(
                [
                    PUSH_TOKEN_URL,
                    PUSH_CLIENT_ID,
                    PUSH_CLIENT_SECRET,
                    PUSH_SCOPE,
                    PUSH_OAUTH_PARAMETERS,
                ]
                .map(|it| (it, None)),
            );
        }
        update(&client, &job, &changes).await?;
        message!("updated push subscription {}", job.name);
        Ok(())
    }
}
