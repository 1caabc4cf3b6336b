//! `ottla group delete`.

use clap::Args;
use ottla_client::ClientError;
use ottla_client::admin::GroupDescription;
use ottla_metadata::acl::Operation;
use ottla_protocol::ErrorCode;
use serde_json::json;

use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::permissions::{NeededResource, require};

/// Delete groups and their committed offsets; the groups must have no active members
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group delete billing
  ottla group delete billing audit --yes --if-exists")]
pub(crate) struct DeleteGroupArgs {
    /// The group IDs
    #[arg(required = true, value_name = "GROUP")]
    groups: Vec<String>,

    /// Ignore groups that do not exist
    #[arg(long)]
    if_exists: bool,

    /// Only print what would be deleted
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    /// Print one JSON object per group
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl DeleteGroupArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        for group in &self.groups {
            client.admin().check_is_not_of_job(group).await?;
        }
        let what = format!(
            "delete {} and all associated offsets",
            self.groups.join(", ")
        );
        if !self.dry_run {
            self.confirm.ask_on_cluster(&client, &what)?;
        }
        let groups: Vec<&str> = self.groups.iter().map(String::as_str).collect();
        let outcomes = if self.dry_run {
            let needed = groups
                .iter()
                .map(|it| (Operation::Delete, NeededResource::Group(it)));
            require(&client, needed.collect()).await?;
            client
                .admin()
                .describe_groups(&groups)
                .await
                .into_iter()
                .map(require_empty)
                .collect()
        } else {
            client.admin().delete_groups(&groups).await
        };
        let outcomes = groups.iter().zip(outcomes).filter_map(|(group, outcome)| {
            let is_missing = |error: &ClientError| error.code() == Some(ErrorCode::GroupIdNotFound);
            match outcome {
                Err(error) if self.if_exists && is_missing(&error) => {
                    message!("group {group} does not exist");
                    None
                }
                outcome => Some(outcome.map(|()| group)),
            }
        });
        let mut output = Output::new();
        let result = report_each(outcomes, |group| {
            if self.json {
                output.json(&json!({"id": group, "deleted": !self.dry_run}))?;
            } else if self.dry_run {
                message!("would delete group {group}");
            } else {
                message!("deleted group {group}");
            }
            Ok(())
        });
        output.finish()?;
        result
    }
}

/// Fails as the deletion would.
fn require_empty(described: Result<GroupDescription, ClientError>) -> Result<(), ClientError> {
    let described = described?;
    if described.members.is_empty() {
        Ok(())
    } else {
        Err(ClientError::rejected(
            format!("group {}", described.id),
            ErrorCode::NonEmptyGroup,
            None,
        ))
    }
}
