//! The subcommands of `ottla acl`.

use clap::Subcommand;

use super::{create, delete, explain, list};
use crate::failure::CommandError;

/// Manage access control lists (ACLs), and find out why an operation is denied
#[derive(Debug, Subcommand)]
pub(crate) enum AclCommand {
    List(list::ListAclsArgs),
    Create(create::CreateAclsArgs),
    Delete(delete::DeleteAclsArgs),
    Explain(explain::ExplainArgs),
}

impl AclCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            AclCommand::List(list) => list.run().await,
            AclCommand::Create(create) => create.run().await,
            AclCommand::Delete(delete) => delete.run().await,
            AclCommand::Explain(explain) => explain.run().await,
        }
    }
}
