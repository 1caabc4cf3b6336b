//! `ottla role grant` and `ottla role revoke`.

use clap::Args;
use ottla_client::ClientError;
use ottla_metadata::acl::AclEntry;
use ottla_security::principal::Principal;
use serde_json::json;

use super::membership::{membership, parse_role};
use crate::commands::acl::bindings::read_all;
use crate::commands::acl::change::{self, CreatedAcl};
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::principals::parse_principal;

/// Add users to a role
///
/// The change takes effect immediately, even for users who are already connected.
#[derive(Args, Debug)]
#[command(after_help = "\
A membership is stored as an ACL that allows ALL on the user resource Role:NAME. It has no effect in Apache Kafka.

Examples:
  ottla role grant analyst ann bob
  ottla acl create --allow Role:analyst --consumer --topic 'orders-*' --group '*'")]
pub(crate) struct GrantRoleArgs {
    #[command(flatten)]
    members: MembersArgs,
}

/// Remove users from a role
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla role revoke analyst bob
  ottla acl delete --principal Role:analyst          removes the role's permissions")]
pub(crate) struct RevokeRoleArgs {
    #[command(flatten)]
    members: MembersArgs,
}

#[derive(Args, Debug)]
struct MembersArgs {
    /// The role's name
    #[arg(value_name = "ROLE", value_parser = parse_role)]
    role: String,

    /// The role's members: users (NAME or User:NAME) or groups from OAuth access tokens (Group:NAME)
    #[arg(required = true, value_name = "USER", value_parser = parse_principal)]
    users: Vec<Principal>,

    /// Only print what would change
    #[arg(long)]
    dry_run: bool,

    /// Print one JSON object per user
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// A user, and whether that is a change.
struct ChangedMember {
    member: String,
    is_new: bool,
}

impl GrantRoleArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let members = self.members;
        let client = members.connect.client_without_settings().await?;
        let outcomes = change::create(&client, members.acls(), members.dry_run).await?;
        let changed = |created: CreatedAcl| ChangedMember {
            member: created.acl.principal,
            is_new: !created.existed,
        };
        let outcomes = outcomes.into_iter().map(|outcome| outcome.map(changed));
        members.print(
            outcomes,
            [
                "is already a member",
                "would become a member",
                "is now a member",
            ],
        )
    }
}

impl RevokeRoleArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let members = self.members;
        let client = members.connect.client_without_settings().await?;
        let before = read_all(&client).await?;
        let (there, missing): (Vec<AclEntry>, Vec<AclEntry>) = members
            .acls()
            .into_iter()
            .partition(|acl| before.contains(acl));
        let deleted = if members.dry_run {
            there.into_iter().map(Ok).collect()
        } else {
            change::delete(&client, there).await?
        };
        let changed = |is_new| {
            move |acl: AclEntry| ChangedMember {
                member: acl.principal,
                is_new,
            }
        };
        let deleted = deleted.into_iter().map(|it| it.map(changed(true)));
        let missing = missing.into_iter().map(changed(false)).map(Ok);
        members.print(
            deleted.chain(missing),
            [
                "is not a member",
                "would no longer be a member",
                "is no longer a member",
            ],
        )
    }
}

impl MembersArgs {
    fn acls(&self) -> Vec<AclEntry> {
        let users = self.users.iter();
        users
            .map(|user| membership(&self.role, &user.to_string()))
            .collect()
    }

    /// `texts` are for what was so before, for a dry run, and for a change.
    fn print(
        &self,
        outcomes: impl Iterator<Item = Result<ChangedMember, ClientError>>,
        texts: [&str; 3],
    ) -> Result<(), CommandError> {
        let mut output = Output::new();
        let result = report_each(outcomes, |changed| {
            if self.json {
                output.json(&json!({
                    "role": self.role,
                    "member": changed.member,
                    "changed": changed.is_new && !self.dry_run,
                    "dry_run": self.dry_run,
                }))?;
                return Ok(());
            }
            let text = match (changed.is_new, self.dry_run) {
                (false, _) => texts[0],
                (true, true) => texts[1],
                (true, false) => texts[2],
            };
            message!(
                "{}: {} {text}",
                escaped(&self.role),
                escaped(&changed.member)
            );
            Ok(())
        });
        output.finish()?;
        result
    }
}
