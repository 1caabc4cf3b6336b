//! `ottla group dead-letters discard`.

use clap::Args;
use ottla_platform::seed::Random;
use serde_json::json;

use super::account::{LedgerEntry, LetterList, LetterState, name_of};
use super::mailbox::{LetterSelection, Mailbox};
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;

const ENTRY_LETTERS_MAX: usize = 1000;

/// Mark dead letters as not to be redriven; without --execute only count them
///
/// The letters stay in their topic until its retention ends, and `list --all` shows them.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group dead-letters discard mailers --until -7d
  ottla group dead-letters discard mailers --letter 0:17 --execute")]
pub(crate) struct DiscardArgs {
    /// The share group's id
    #[arg(value_name = "GROUP")]
    group: String,

    #[command(flatten)]
    selection: LetterSelection,

    /// Discard the letters
    #[arg(long)]
    execute: bool,

    /// Print the result as a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl DiscardArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut mailbox = Mailbox::open(&self.connect, &self.group).await?;
        let mut scan = mailbox.scan(
            &self.selection,
            &[LetterState::Open, LetterState::Uncertain],
        );
        let (mut random, mut count) = (Random::from_system(), 0);
        loop {
            let mut letters = LetterList::default();
            while letters.len() < ENTRY_LETTERS_MAX {
                let Some((letter, _)) = scan.next(&mut mailbox).await? else {
                    break;
                };
                letters.push(name_of(&letter), letter.place);
            }
            count += match letters.len() {
                0 => break,
                selected if !self.execute => selected,
                _ => {
                    mailbox
                        .ledger
                        .append(&[LedgerEntry::Discard {
                            id: random.next_u64(),
                            letters,
                        }])
                        .await?[0]
                }
            };
        }
        let mut output = Output::new();
        match (self.json, self.execute) {
            (true, _) => output
                .json(&json!({"group": self.group, "discarded": count, "execute": self.execute}))?,
            (false, true) => {
                output.line(&format!("group {}: {count} letters discarded", self.group))?
            }
            (false, false) => {
                output.line(&format!("group {}: {count} letters to discard", self.group))?
            }
        }
        output.finish()?;
        if !self.execute {
            eprintln!("nothing is changed: use --execute to discard the letters");
        }
        Ok(())
    }
}
