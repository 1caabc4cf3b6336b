//! `ottla group dead-letters discard`.

use clap::Args;
use serde_json::json;

use super::options::{SelectionArgs, open_queue};
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;

/// Mark dead letters as discarded, so that they are not redriven; without --execute, only count them
///
/// Discarded dead letters stay in the dead-letter queue until retention deletes them, and `list --all` still
/// shows them.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group dead-letters discard mailers --until -7d
  ottla group dead-letters discard mailers --letter 0:17 --execute")]
pub(crate) struct DiscardArgs {
    /// The group ID; that of a job is ottla.job.NAME
    #[arg(value_name = "GROUP")]
    group: String,

    #[command(flatten)]
    selection: SelectionArgs,

    /// Discard the dead letters instead of only counting them
    #[arg(long)]
    execute: bool,

    /// Change nothing, as without --execute
    #[arg(long = "dry-run", id = "dry_run", conflicts_with = "execute")]
    _is_default: bool,

    /// Print the result as a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl DiscardArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut queue = open_queue(&self.connect, &self.group).await?;
        let count = queue
            .discard(&self.selection.selection(), self.execute)
            .await?;
        let mut output = Output::new();
        let letters = counted(count, "dead letter");
        match (self.json, self.execute) {
            (true, _) => output
                .json(&json!({"group": self.group, "discarded": count, "execute": self.execute}))?,
            (false, true) => output.line(&format!("group {}: {letters} discarded", self.group))?,
            (false, false) => {
                output.line(&format!("group {}: {letters} to discard", self.group))?
            }
        }
        output.finish()?;
        if !self.execute {
            message!("nothing was changed: use --execute to discard the dead letters");
        }
        Ok(())
    }
}
