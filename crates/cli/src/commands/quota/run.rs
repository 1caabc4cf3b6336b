//! The subcommands of `ottla quota`.

use clap::Subcommand;

use super::{delete, list, set};
use crate::failure::CommandError;

/// Manage quotas for users, client IDs and IP addresses
///
/// Each broker enforces quotas independently, and throttles clients that exceed them. Only the most specific
/// quota applies to a client. The order of precedence is the user's own quota, the default user quota, and then
/// the quota for the client ID alone. Among a user's quotas, the one for the client's ID takes precedence.
#[derive(Debug, Subcommand)]
pub(crate) enum QuotaCommand {
    List(list::ListQuotasArgs),
    Set(set::SetQuotaArgs),
    Delete(delete::DeleteQuotaArgs),
}

impl QuotaCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            QuotaCommand::List(list) => list.run().await,
            QuotaCommand::Set(set) => set.run().await,
            QuotaCommand::Delete(delete) => delete.run().await,
        }
    }
}
