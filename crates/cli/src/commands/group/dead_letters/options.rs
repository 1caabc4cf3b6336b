//! What the subcommands have in common: the options that select letters, and opening those of a group.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use clap::Args;
use ottla_dead_letters::{
    CAUSES, DeadLetterLimits, DeadLetterQueue, LetterError, LetterNotice, LetterPlace,
    LetterSelection, parse_place,
};
use parking_lot::Mutex;

use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::times::{TimeArg, parse_time};

const LIMITS: DeadLetterLimits = DeadLetterLimits {
    // About 200 MiB.
    blocks_max: 4_000_000,
    readers_max: 16,
};
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// A letter is selected if all options agree.
#[derive(Args, Debug)]
pub(super) struct SelectionArgs {
    /// Select only dead letters whose last delivery failed with this cause; may be repeated
    #[arg(long, value_name = "CAUSE", value_parser = CAUSES)]
    cause: Vec<String>,

    /// Select only dead letters whose reason contains this text (case-insensitive)
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,

    /// Select only dead letters written at or after this time, such as 2026-11-23T10:00:00Z, 2026-11-23 or -2h
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    since: Option<TimeArg>,

    /// Select only dead letters written before this time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    until: Option<TimeArg>,

    /// Select only dead letters whose record has this key
    #[arg(long, value_name = "KEY")]
    key: Option<String>,

    /// Select only the dead letter at this position, as shown by `list`; may be repeated
    #[arg(long, value_name = "PARTITION:OFFSET", value_parser = parse_place)]
    letter: Vec<LetterPlace>,

    /// Select at most this many dead letters
    #[arg(short = 'n', long, value_name = "COUNT")]
    limit: Option<u64>,
}

impl SelectionArgs {
    pub(super) fn selection(&self) -> LetterSelection {
        LetterSelection {
            cause: self.cause.clone(),
            reason: self.reason.clone(),
            since: self.since.as_ref().map(|it| it.announced("--since")),
            until: self.until.as_ref().map(|it| it.announced("--until")),
            key: self.key.clone(),
            letter: self.letter.clone(),
            limit: self.limit,
        }
    }
}

pub(super) async fn open_queue(
    connect: &ConnectArgs,
    group: &str,
) -> Result<DeadLetterQueue, CommandError> {
    let client = connect.client_without_settings().await?;
    let next_progress = Mutex::new(Instant::now());
    let print = move |notice| match notice {
        LetterNotice::Warning(text) => message!("warning: {}", escaped(&text)),
        LetterNotice::Failure(text) => message!("ottla: {}", escaped(&text)),
        LetterNotice::Progress { redriven, total } => {
            let mut next = next_progress.lock();
            // The command prints the last line itself.
            if Instant::now() >= *next && redriven < total {
                *next = Instant::now() + PROGRESS_INTERVAL;
                print_progress(redriven, total, false);
            }
        }
    };
    Ok(DeadLetterQueue::open(client, group, LIMITS, print).await?)
}

/// A terminal has one line that is overwritten.
pub(super) fn print_progress(redriven: usize, total: usize, is_last: bool) {
    let is_watched = io::stderr().is_terminal();
    let start = if is_watched { "\r\x1b[K" } else { "" };
    let end = if is_watched && !is_last { "" } else { "\n" };
    // A failed write is no reason to stop.
    let _ =
        io::stderr().write_all(format!("{start}redriven {redriven} of {total}{end}").as_bytes());
}

impl From<LetterError> for CommandError {
    fn from(error: LetterError) -> Self {
        match error {
            LetterError::Client(error) => error.into(),
            LetterError::Usage(text) => CommandError::Usage(text),
            LetterError::Failed(text) => CommandError::Failed(text),
        }
    }
}
