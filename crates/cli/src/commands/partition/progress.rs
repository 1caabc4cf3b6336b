//! The progress of moves, as the leaders of their partitions report it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use ottla_client::health::STALLED_ADVICE;
use ottla_client::{Client, TopicPartition};
use ottla_protocol::extensions::backlog_report::CopyProgress;
use tokio::time::timeout;

use crate::countdown::StatusLine;
use crate::durations::format_seconds;
use crate::findings::some_of;
use crate::quantities::{counted, format_bytes};

const REPORT_WAIT_MAX: Duration = Duration::from_secs(3);

/// Empty for Kafka, which does not report it.
pub(super) async fn copies(client: &Client) -> BTreeMap<TopicPartition, CopyProgress> {
    let (admin, view) = (client.admin(), client.view());
    let asked = view.brokers.keys().map(async |node| {
        let report = timeout(REPORT_WAIT_MAX, admin.describe_backlog(*node)).await;
        Some(report.ok()?.ok()??.copies)
    });
    let copies = join_all(asked).await.into_iter().flatten().flatten();
    let named = copies.map(|it| (TopicPartition::new(&*it.topic, it.partition), it));
    named.collect()
}

/// Shows the progress while a command waits for moves, and warns once of each move that does not gain.
pub(in crate::commands) struct MoveWatch {
    line: StatusLine,
    warned: BTreeSet<String>,
}

impl MoveWatch {
    pub(in crate::commands) fn start() -> MoveWatch {
        MoveWatch {
            line: StatusLine::start(),
            warned: BTreeSet::new(),
        }
    }

    /// `waiting` has the size of each partition whose move has yet to start.
    pub(in crate::commands) async fn show(
        &mut self,
        client: &Client,
        moving: &BTreeSet<TopicPartition>,
        waiting: &[u64],
    ) {
        if !self.line.is_due() {
            return;
        }
        let mut copies = copies(client).await;
        copies.retain(|name, _| moving.contains(name));
        let stalled = copies.iter().filter(|(_, it)| it.is_stalled);
        let names = stalled.map(|(name, _)| name.to_string());
        let new = Vec::from_iter(names.filter(|it| self.warned.insert(it.clone())));
        if !new.is_empty() {
            self.line.clear();
            message!(
                "warning: the move of {} is not gaining: {STALLED_ADVICE}",
                some_of(&new)
            );
        }
        let (count, copies) = (
            moving.len() + waiting.len(),
            Vec::from_iter(copies.into_values()),
        );
        self.line
            .show(&summary(count, &copies, waiting.iter().sum()));
    }
}

fn summary(partitions: usize, copies: &[CopyProgress], waiting_bytes: u64) -> String {
    let text = format!("moving {}", counted(partitions, "partition"));
    if copies.is_empty() {
        return text;
    }
    let bytes = waiting_bytes + copies.iter().map(|it| it.remaining_bytes).sum::<u64>();
    let rate = copies.iter().map(|it| it.bytes_per_second).sum::<u64>() as f64;
    let slowest = copies
        .iter()
        .try_fold(0.0, |most, it| Some(it.seconds_left?.max(most)));
    let time = slowest.map_or("not gaining at present".to_owned(), |seconds: f64| {
        let seconds = seconds + waiting_bytes as f64 / rate.max(1.0);
        format!("about {} to go", format_seconds(seconds))
    });
    format!(
        "{text}: {} left at {}/s, {time}",
        format_bytes(bytes as f64),
        format_bytes(rate)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slowest_copy_and_the_waiting_ones_give_the_time_left() {
        let copy = |seconds_left| CopyProgress {
            topic: "t".to_owned(),
            partition: 0,
            remaining_bytes: 10 << 20,
            bytes_per_second: 1 << 20,
            seconds_left,
            is_stalled: false,
        };
        assert_eq!(summary(1, &[], 0), "moving 1 partition");
        assert_eq!(
            summary(3, &[copy(Some(10.0)), copy(Some(20.0))], 20 << 20),
            "moving 3 partitions: 40.0 MiB left at 2.0 MiB/s, about 30 s to go"
        );
        assert!(summary(2, &[copy(Some(1.0)), copy(None)], 0).ends_with("not gaining at present"));
    }
}
