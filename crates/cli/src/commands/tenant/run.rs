//! The subcommands of `ottla tenant`.

use clap::Subcommand;

use super::{define, show};
use crate::failure::CommandError;

/// Manage tenants, which own name prefixes and have their own admins, limits and rules for topics
///
/// A name with a dot, such as acme.prod, is a namespace inside a tenant. The admins of a tenant manage its
/// namespaces with the same commands.
#[derive(Debug, Subcommand)]
pub(crate) enum TenantCommand {
    Create(define::CreateTenantArgs),
    List(show::ListTenantsArgs),
    Describe(show::DescribeTenantArgs),
    Alter(define::AlterTenantArgs),
    /// Disconnect the members and stop their jobs; all data is kept
    Suspend(define::TenantArgs),
    /// Let the members of a suspended tenant connect again
    Resume(define::TenantArgs),
    Delete(define::DeleteTenantArgs),
}

impl TenantCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            TenantCommand::Create(command) => Box::pin(command.run()).await,
            TenantCommand::List(command) => Box::pin(command.run()).await,
            TenantCommand::Describe(command) => Box::pin(command.run()).await,
            TenantCommand::Alter(command) => Box::pin(command.run()).await,
            TenantCommand::Suspend(tenant) => Box::pin(tenant.set_suspended(true)).await,
            TenantCommand::Resume(tenant) => Box::pin(tenant.set_suspended(false)).await,
            TenantCommand::Delete(command) => Box::pin(command.run()).await,
        }
    }
}
