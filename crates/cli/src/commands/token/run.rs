//! The subcommands of `ottla token`.

use clap::Subcommand;

use super::change::{ExpireTokenArgs, RenewTokenArgs};
use super::create::CreateTokenArgs;
use super::list::ListTokensArgs;
use crate::failure::CommandError;

/// Manage delegation tokens: temporary credentials that act as your user
///
/// The brokers must have delegation.token.secret.key set. You must authenticate with your own credentials,
/// because a token cannot be used to create other tokens.
#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    List(ListTokensArgs),
    Create(CreateTokenArgs),
    Renew(RenewTokenArgs),
    Expire(ExpireTokenArgs),
}

impl TokenCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            TokenCommand::List(list) => list.run().await,
            TokenCommand::Create(create) => create.run().await,
            TokenCommand::Renew(renew) => renew.run().await,
            TokenCommand::Expire(expire) => expire.run().await,
        }
    }
}
