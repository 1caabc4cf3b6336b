//! The subcommands of `ottla group dead-letters`.

use clap::Subcommand;

use super::{discard, list, redrive, show};
use crate::failure::CommandError;

/// List, show, redrive and discard dead letters: records that a group or a job failed to process
///
/// Dead letters are stored in the topic given by the group config errors.deadletterqueue.topic.name. A second
/// topic, with the same name and the suffix .handled, tracks which of them have been redriven or discarded.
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
