//! `ottla user delete`.

use std::collections::BTreeMap;

use clap::Args;
use ottla_client::admin::{PasswordChange, ScramAlteration, ScramUser};
use serde_json::json;

use super::create::parse_name;
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::permissions::require_security_admin;

/// Delete users, so that they can no longer authenticate
///
/// This also ends the user's connections and deletes the delegation tokens that the user owns or has requested. A
/// deleted user's ACLs are kept, and would apply to a new user with the same name. To remove them, use `ottla
/// acl delete --principal`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla user delete ann
  ottla user delete ann bob --dry-run
  ottla user delete ann --yes && ottla acl delete --principal User:ann --yes")]
pub(crate) struct DeleteUserArgs {
    /// The user names, without the User: prefix
    #[arg(required = true, value_name = "NAME", value_parser = parse_name)]
    names: Vec<String>,

    /// Ignore users that do not exist
    #[arg(long)]
    if_exists: bool,

    /// Only print what would be deleted
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    /// Print one JSON object per user
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl DeleteUserArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        if self.dry_run {
            require_security_admin(&client).await?;
        }
        if !self.dry_run {
            let names: Vec<String> = self.names.iter().map(|name| escaped(name)).collect();
            self.confirm
                .ask_on_cluster(&client, &format!("delete {}", names.join(", ")))?;
        }
        let users = client.admin().describe_scram_users().await?;
        let is_named = |user: &&ScramUser| self.names.contains(&user.name);
        let users: Vec<&ScramUser> = users.iter().filter(is_named).collect();
        let is_missing = |name: &&String| !users.iter().any(|user| user.name == **name);
        let missing: Vec<&String> = self.names.iter().filter(is_missing).collect();
        for name in &missing {
            message!("ottla: user {} does not exist", escaped(name));
        }
        let has_failed = !missing.is_empty() && !self.if_exists;
        let outcomes = if self.dry_run {
            users.iter().map(|it| (it.name.clone(), Ok(()))).collect()
        } else if users.is_empty() {
            BTreeMap::new()
        } else {
            let alterations: Vec<ScramAlteration> = users.into_iter().flat_map(deletions).collect();
            client.admin().alter_scram_users(&alterations).await?
        };
        let outcomes = outcomes
            .into_iter()
            .map(|(name, outcome)| outcome.map(|()| name));
        let mut output = Output::new();
        let result = report_each(outcomes, |name| {
            if self.json {
                output.json(&json!({"name": name, "deleted": !self.dry_run}))?;
            } else if self.dry_run {
                message!("would delete user {}", escaped(&name));
            } else {
                message!("deleted user {}", escaped(&name));
            }
            Ok(())
        });
        output.finish()?;
        if has_failed {
            Err(CommandError::PartlyFailed)
        } else {
            result
        }
    }
}

fn deletions(user: &ScramUser) -> impl Iterator<Item = ScramAlteration> {
    user.mechanisms.keys().map(|mechanism| ScramAlteration {
        user: user.name.clone(),
        mechanism: *mechanism,
        password: PasswordChange::Delete,
    })
}
