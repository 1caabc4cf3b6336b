//! The subcommands of `ottla user`.

use clap::Subcommand;

use super::{create, delete, list, password};
use crate::failure::CommandError;

/// Manage users that authenticate with a password (SCRAM)
#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    List(list::ListUsersArgs),
    Create(create::CreateUserArgs),
    Password(password::ChangePasswordArgs),
    Delete(delete::DeleteUserArgs),
}

impl UserCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            UserCommand::List(list) => list.run().await,
            UserCommand::Create(create) => create.run().await,
            UserCommand::Password(password) => password.run().await,
            UserCommand::Delete(delete) => delete.run().await,
        }
    }
}
