//! The subcommands of `ottla group dead-letters`.

use clap::Subcommand;

use super::{discard, list, redrive, show};
use crate::failure::CommandError;

/// List, show, redrive and discard the records that a share group has given up
///
/// The letters are in the topic that the group's errors.deadletterqueue.topic.name names. Which of them are redriven
/// or discarded is kept in a second topic, with .handled after that name.
#[derive(Debug, Subcommand)]
pub(crate) enum DeadLettersCommand {
    List(list::ListLettersArgs),
    Show(show::ShowLetterArgs),
    Redrive(redrive::RedriveArgs),
    Discard(discard::DiscardArgs),
}

impl DeadLettersCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            DeadLettersCommand::List(list) => list.run().await,
            DeadLettersCommand::Show(show) => show.run().await,
            DeadLettersCommand::Redrive(redrive) => redrive.run().await,
            DeadLettersCommand::Discard(discard) => discard.run().await,
        }
    }
}
