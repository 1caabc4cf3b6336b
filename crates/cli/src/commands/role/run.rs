//! The subcommands of `ottla role`.

use clap::Subcommand;

use super::change::{GrantRoleArgs, RevokeRoleArgs};
use super::list::ListRolesArgs;
use crate::failure::CommandError;

/// Manage roles: principals such as Role:analyst, whose ACLs apply to all members of the role
///
/// You do not need to create a role. Give it permissions with `ottla acl create --allow Role:analyst`, and add
/// members with `ottla role grant`. Only Ottla supports roles: Apache Kafka stores the same ACLs, but they have
/// no effect there.
#[derive(Debug, Subcommand)]
pub(crate) enum RoleCommand {
    List(ListRolesArgs),
    Grant(GrantRoleArgs),
    Revoke(RevokeRoleArgs),
}

impl RoleCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            RoleCommand::List(list) => list.run().await,
            RoleCommand::Grant(grant) => grant.run().await,
            RoleCommand::Revoke(revoke) => revoke.run().await,
        }
    }
}
