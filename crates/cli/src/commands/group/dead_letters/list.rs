//! `ottla group dead-letters list`.

use clap::Args;
use ottla_dead_letters::Letter;
use ottla_dead_letters::LetterState::{
    self, Discarded, Open, Pending, Redriven, Repeated, Uncertain,
};

use super::options::{SelectionArgs, open_queue};
use super::text::{letter_json, shown};
use crate::commands::group::positions::number_or_dash;
use crate::connect::ConnectArgs;
use crate::encoding::insert_bytes;
use crate::failure::CommandError;
use crate::output::Output;
use crate::table;
use crate::timestamps::format_timestamp;

const HEADS: [&str; 8] = [
    "LETTER",
    "TIME",
    "RECORD",
    "STATE",
    ">DELIVERIES",
    "CAUSE",
    "KEY",
    "REASON",
];
/// A longer list is printed as several tables.
const TABLE_ROWS_MAX: usize = 10_000;
const KEY_BYTES_MAX: usize = 40;
const TEXT_BYTES_MAX: usize = 280;

/// List the dead letters of a group that are neither redriven nor discarded
///
/// A dead letter is pending while it is being redriven, or if its redrive was interrupted. Keys are shown only if
/// the group is configured to copy records into its dead letters.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group dead-letters list mailers
  ottla group dead-letters list mailers --cause expired --since -2h
  ottla group dead-letters list mailers --json | jq -r .cause | sort | uniq -c")]
pub(crate) struct ListLettersArgs {
    /// The group ID; that of a job is ottla.job.NAME
    #[arg(value_name = "GROUP")]
    group: String,

    #[command(flatten)]
    selection: SelectionArgs,

    /// Include redriven, discarded and duplicate dead letters
    #[arg(long)]
    all: bool,

    /// Print one JSON object per dead letter
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ListLettersArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut queue = open_queue(&self.connect, &self.group).await?;
        let states: &[LetterState] = if self.all {
            &[Open, Pending, Uncertain, Redriven, Discarded, Repeated]
        } else {
            &[Open, Pending, Uncertain]
        };
        let selection = self.selection.selection();
        let mut scan = queue.scan(&selection, states);
        let (mut output, mut rows) = (Output::new(), Vec::new());
        while let Some((letter, state)) = scan.next(&mut queue).await? {
            if self.json {
                let mut object = letter_json(&letter, state);
                insert_bytes(&mut object, "key", letter.record.key.as_deref());
                output.json(&object)?;
                continue;
            }
            rows.push(cells(&letter, state));
            if rows.len() == TABLE_ROWS_MAX {
                print(&mut output, &std::mem::take(&mut rows))?;
            }
        }
        if !rows.is_empty() {
            print(&mut output, &rows)?;
        }
        Ok(output.finish()?)
    }
}

fn print(output: &mut Output, rows: &[Vec<String>]) -> std::io::Result<()> {
    table::lines(&HEADS, rows)
        .iter()
        .try_for_each(|line| output.line(line))
}

fn cells(letter: &Letter, state: LetterState) -> Vec<String> {
    let text = |text: &str| shown(Some(text.as_bytes()), TEXT_BYTES_MAX);
    vec![
        letter.place.to_string(),
        format_timestamp(letter.record.timestamp),
        text(&letter.origin()),
        state.name().to_owned(),
        number_or_dash(letter.deliveries),
        text(&letter.cause),
        shown(letter.record.key.as_deref(), KEY_BYTES_MAX),
        text(&letter.reason),
    ]
}
