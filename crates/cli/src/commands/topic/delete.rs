//! `ottla topic delete`.

use clap::Args;
use ottla_client::{Client, ClientError};
use ottla_metadata::acl::Operation;
use ottla_metadata::topic_name::internal_topic_contents;
use ottla_protocol::ErrorCode;
use serde_json::json;

use crate::commands::job::warn_of_pending_records;
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::permissions::{NeededResource, require};

/// Delete topics with all their records
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic delete orders
  ottla topic delete orders --dry-run            show what would be deleted
  ottla topic delete orders payments --if-exists --yes")]
pub(crate) struct DeleteTopicArgs {
    /// The topic names
    #[arg(required = true, value_name = "TOPIC")]
    names: Vec<String>,

    /// Ignore topics that do not exist
    #[arg(long)]
    if_exists: bool,

    /// Allow the deletion of internal topics, which hold the state of all groups and transactions
    #[arg(long)]
    allow_internal: bool,

    /// Only print what would be deleted
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    /// Print one JSON object per topic
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl DeleteTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        if let Some(pattern) = self.names.iter().find(|it| it.contains('*')) {
            return Err(CommandError::Usage(format!(
                "{} is a pattern, but topics are deleted only by their names: `ottla topic list` shows which topics match it",
                escaped(pattern)
            )));
        }
        self.check_internal_topics()?;
        let client = self.connect.client_without_settings().await?;
        let names: Vec<&str> = self.names.iter().map(String::as_str).collect();
        self.confirm.warn_of_readers(&client, &names).await;
        warn_of_pending_records(&client, &names).await;
        if !self.dry_run {
            let what = format!(
                "delete {} and all associated records",
                self.names.join(", ")
            );
            self.confirm.ask_on_cluster(&client, &what)?;
        }
        let outcomes = if self.dry_run {
            check_topics(&client, &names).await?
        } else {
            client.admin().delete_topics(&names).await?
        };
        let mut output = Output::new();
        let outcomes = names
            .iter()
            .zip(outcomes)
            .filter_map(|(name, outcome)| match outcome {
                Err(error)
                    if self.if_exists
                        && error.code() == Some(ErrorCode::UnknownTopicOrPartition) =>
                {
                    message!("topic {name} does not exist");
                    None
                }
                outcome => Some(outcome.map(|()| name)),
            });
        report_each(outcomes, |name| {
            if self.json {
                output.json(&json!({"name": name, "deleted": !self.dry_run}))?;
            } else if self.dry_run {
                message!("would delete topic {name}");
            } else {
                message!("deleted topic {name}");
            }
            Ok(())
        })?;
        Ok(output.finish()?)
    }

    /// Says what would be lost with each internal topic, and fails unless their deletion is allowed.
    fn check_internal_topics(&self) -> Result<(), CommandError> {
        let mut has_internal = false;
        for name in &self.names {
            if let Some(contents) = internal_topic_contents(name) {
                message!("{name} is an internal topic, and deleting it deletes {contents}");
                has_internal = true;
            }
        }
        if has_internal && !self.allow_internal {
            return Err(CommandError::Usage(
                "nothing was deleted: use --allow-internal to delete an internal topic".to_owned(),
            ));
        }
        Ok(())
    }
}

/// Checks whether the topics exist and may be deleted.
async fn check_topics(
    client: &Client,
    names: &[&str],
) -> Result<Vec<Result<(), ClientError>>, CommandError> {
    require_deletion(client, names).await?;
    let mut outcomes = Vec::new();
    for name in names {
        outcomes.push(client.admin().describe_topic(name).await.map(drop));
    }
    Ok(outcomes)
}

/// Fails if the user may not delete these topics.
pub(in crate::commands) async fn require_deletion(
    client: &Client,
    names: &[&str],
) -> Result<(), CommandError> {
    // ALL on the cluster also allows it, and shows as ALTER.
    if client
        .admin()
        .cluster_operations()
        .await
        .denies(Operation::Alter.code())
    {
        let needed = names
            .iter()
            .map(|it| (Operation::Delete, NeededResource::Topic(it)));
        require(client, needed.collect()).await?;
    }
    Ok(())
}
