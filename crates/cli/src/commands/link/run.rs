//! The subcommands of `ottla link`.

use clap::Subcommand;

use super::handle::LinkArgs;
use super::{define, promote, reverse, show, verify};
use crate::failure::CommandError;

/// Copy topics from another cluster with their offsets, to move from Kafka or to keep a standby
///
/// Run these commands against the cluster that has the copies, which are called mirrors.
#[derive(Debug, Subcommand)]
pub(crate) enum LinkCommand {
    Create(define::CreateLinkArgs),
    List(show::ListLinksArgs),
    Describe(show::DescribeLinkArgs),
    Alter(define::AlterLinkArgs),
    /// Stop copying; the mirrors stay readable
    Pause(LinkArgs),
    /// Continue copying after a pause
    Resume(LinkArgs),
    Verify(verify::VerifyArgs),
    Promote(promote::PromoteArgs),
    Failover(promote::FailoverArgs),
    Switchover(reverse::SwitchoverArgs),
    Rejoin(reverse::RejoinArgs),
    Delete(define::DeleteLinkArgs),
}

impl LinkCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            LinkCommand::Create(command) => Box::pin(command.run()).await,
            LinkCommand::List(command) => Box::pin(command.run()).await,
            LinkCommand::Describe(command) => Box::pin(command.run()).await,
            LinkCommand::Alter(command) => Box::pin(command.run()).await,
            LinkCommand::Pause(link) => Box::pin(define::set_paused(link, true)).await,
            LinkCommand::Resume(link) => Box::pin(define::set_paused(link, false)).await,
            LinkCommand::Verify(command) => Box::pin(command.run()).await,
            LinkCommand::Promote(command) => Box::pin(command.run()).await,
            LinkCommand::Failover(command) => Box::pin(command.run()).await,
            LinkCommand::Switchover(command) => Box::pin(command.run()).await,
            LinkCommand::Rejoin(command) => Box::pin(command.run()).await,
            LinkCommand::Delete(command) => Box::pin(command.run()).await,
        }
    }
}
