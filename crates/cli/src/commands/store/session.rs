//! The options and the connection that the commands for the cluster's own object store share.

use std::time::Duration;

use clap::Args;
use ottla_client::health::{Unanswered, ask};
use ottla_client::{Client, ClientError};
use ottla_protocol::extensions::store_command::{StoreCommand, StoreDirectory};
use ottla_protocol::{ErrorCode, NodeId};
use serde::de::DeserializeOwned;

use crate::confirm::ConfirmArgs;
use crate::connect::{ConnectArgs, open_client};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;

pub(in crate::commands) const POLL_INTERVAL: Duration = Duration::from_millis(250);
const PROBE_WAIT_MAX: Duration = Duration::from_secs(2);
/// A broker may list the directories of all topics before it responds.
const REQUEST_TIMEOUT_MIN: Duration = Duration::from_secs(300);

#[derive(Args, Debug)]
pub(super) struct StoreArgs {
    /// Only print the plan
    #[arg(long, conflicts_with = "yes")]
    pub(super) dry_run: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

pub(in crate::commands) struct StoreSession {
    pub(in crate::commands) client: Client,
    /// The brokers in service. There is at least one.
    pub(in crate::commands) brokers: Vec<NodeId>,
    pub(super) fenced: Vec<NodeId>,
}

impl StoreArgs {
    pub(super) async fn connect(&self) -> Result<StoreSession, CommandError> {
        StoreSession::open(&self.connect).await
    }

    /// Asks for confirmation. Returns `false` in a dry run. `what` is the action: "pause the object store".
    pub(super) fn proceeds(
        &self,
        session: &StoreSession,
        what: &str,
    ) -> Result<bool, CommandError> {
        if self.dry_run {
            message!("would {}", escaped(what));
            return Ok(false);
        }
        self.confirm.ask_on_cluster(&session.client, what)?;
        Ok(true)
    }
}

impl StoreSession {
    pub(in crate::commands) async fn open(
        connect: &ConnectArgs,
    ) -> Result<StoreSession, CommandError> {
        let mut config = connect.settings()?;
        config.request_timeout = config.request_timeout.max(REQUEST_TIMEOUT_MIN);
        let client = open_client(config).await?;
        let (mut brokers, mut fenced) = (Vec::new(), Vec::new());
        for described in client.admin().describe_cluster().await?.brokers {
            let list = if described.is_fenced {
                &mut fenced
            } else {
                &mut brokers
            };
            list.push(described.broker.id);
        }
        if brokers.is_empty() {
            return Err(CommandError::failed("no broker is in service"));
        }
        // A broker that has died is fenced only some seconds later.
        for index in 0..brokers.len() {
            let answer = ask(
                PROBE_WAIT_MAX,
                client.admin().describe_delays(brokers[index]),
            )
            .await;
            if !matches!(answer, Err(Unanswered::Failed(_))) {
                brokers.rotate_left(index);
                break;
            }
        }
        Ok(StoreSession {
            client,
            brokers,
            fenced,
        })
    }

    /// Sends a command that any broker can carry out. All go to the same broker, which runs one at a time.
    pub(in crate::commands) async fn send<T: DeserializeOwned>(
        &self,
        command: &StoreCommand,
    ) -> Result<T, CommandError> {
        self.send_to(self.brokers[0], command).await
    }

    pub(in crate::commands) async fn send_to<T: DeserializeOwned>(
        &self,
        node: NodeId,
        command: &StoreCommand,
    ) -> Result<T, CommandError> {
        send_command(&self.client, node, command).await
    }
}

pub(in crate::commands) async fn send_command<T: DeserializeOwned>(
    client: &Client,
    node: NodeId,
    command: &StoreCommand,
) -> Result<T, CommandError> {
    let result = client.admin().store_command(node, command).await;
    result.map_err(|error| {
        CommandError::Failed(escaped(&match error {
            ClientError::Rejected {
                subject,
                code: ErrorCode::InvalidRequest,
                detail: Some(detail),
            } => format!("{subject}: {detail}"),
            error => error.to_string(),
        }))
    })
}

/// Prints a plan. A closed output is an error, because the command has not done its work yet.
pub(in crate::commands) fn print_plan(lines: &[String]) -> Result<(), CommandError> {
    let lines: Vec<String> = lines.iter().map(|line| escaped(line)).collect();
    let mut output = Output::new();
    let printed = output.lines(&lines).and_then(|()| output.finish());
    printed.map_err(|error| {
        CommandError::failed(format!(
            "cannot print the plan, so nothing was changed: {error}"
        ))
    })
}

/// The error of a plan that loses records, unless the user has accepted that.
pub(in crate::commands) fn check_loss(
    has_loss: bool,
    is_accepted: bool,
) -> Result<(), CommandError> {
    if has_loss && !is_accepted {
        return Err(CommandError::failed(
            "nothing was changed: use --accept-loss to continue despite the loss that is shown above",
        ));
    }
    Ok(())
}

/// The partition that a directory belongs or belonged to.
pub(super) fn partition_name(directory: &StoreDirectory) -> String {
    match &directory.topic {
        Some(topic) => format!("{topic}-{}", directory.id.partition),
        None => format!(
            "partition {} of the topic with the ID {}",
            directory.id.partition, directory.id.topic_id
        ),
    }
}
