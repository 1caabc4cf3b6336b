//! `ottla group dead-letters redrive`.

use std::collections::BTreeMap;

use clap::Args;
use ottla_dead_letters::{Redrive, RedriveOptions};
use serde_json::json;

use super::options::{SelectionArgs, open_queue, print_progress};
use crate::commands::perf::parse_rate;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;

/// Write dead-lettered records back to their original topic, each at most once; without --execute, only count
/// them
///
/// The dead letters of a waiting topic or a retry topic go to its target instead. Those of a function or a push subscription
/// go only to that job. A dead letter is skipped if it would replace a newer value in a compacted topic. It is also
/// skipped if its original topic has other readers or expected offsets, unless --to names that topic.
///
/// It is safe to interrupt the command, to run it again, and to run it twice at the same time. Each run first
/// completes the dead letters that another run left pending, regardless of the filters. A record keeps its key,
/// value, headers and partition, and gains the header ottla-redriven-from.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group dead-letters redrive mailers
  ottla group dead-letters redrive mailers --limit 10 --execute
  ottla group dead-letters redrive mailers --cause expired --since -2h --rate 100 --execute
  ottla group dead-letters redrive mailers --to mails-retry --execute")]
pub(crate) struct RedriveArgs {
    /// The group ID; that of a job is ottla.job.NAME
    #[arg(value_name = "GROUP")]
    group: String,

    #[command(flatten)]
    selection: SelectionArgs,

    /// Write the records to this topic, where all its readers receive them; another than the original one is partitioned by key
    #[arg(long, value_name = "TOPIC")]
    to: Option<String>,

    /// Also redrive dead letters from this topic, although the group has no offsets for it; may be repeated
    #[arg(long, value_name = "TOPIC")]
    trust_topic: Vec<String>,

    /// Write at most this many records per second
    #[arg(long, value_name = "COUNT", value_parser = parse_rate)]
    rate: Option<f64>,

    /// Write the records instead of only counting them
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

impl RedriveArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let options = RedriveOptions {
            selection: self.selection.selection(),
            to: self.to.clone(),
            trusted_topics: self.trust_topic.clone(),
            rate: self.rate,
            until: None,
        };
        let mut redrive = Redrive::new(open_queue(&self.connect, &self.group).await?, &options);
        let counts = redrive.plan().await?;
        if self.execute {
            let result = redrive.execute().await;
            print_progress(redrive.redriven, redrive.total, true);
            result?;
        }
        self.print(&redrive, &counts)?;
        if redrive.skipped > 0 && self.execute {
            Err(CommandError::PartlyFailed)
        } else {
            Ok(())
        }
    }

    fn print(
        &self,
        redrive: &Redrive<'_>,
        counts: &BTreeMap<String, usize>,
    ) -> Result<(), CommandError> {
        let (group, skipped) = (&self.group, redrive.skipped);
        let count = if self.execute {
            redrive.redriven
        } else {
            redrive.total
        };
        let mut output = Output::new();
        if self.json {
            output.json(&json!({"group": group, "topics": counts, "sources": redrive.sources, "redriven": count, "skipped": skipped, "execute": self.execute}))?;
        } else if self.execute {
            output.line(&format!(
                "group {group}: {} redriven, {skipped} skipped",
                counted(count, "record")
            ))?;
        } else {
            output.line(&format!(
                "group {group}: {} to redrive, {skipped} to skip",
                counted(count, "record")
            ))?;
            for (topic, count) in counts {
                output.line(&format!("  {count} to {}", escaped(topic)))?;
            }
            for (topic, count) in redrive.sources.iter().filter(|_| self.to.is_some()) {
                output.line(&format!("  {count} from {}", escaped(topic)))?;
            }
        }
        output.finish()?;
        if !self.execute {
            message!("nothing was changed: use --execute to write the records");
        }
        Ok(())
    }
}
