//! Schedules, replaces and cancels records, and receives them from the target.

use ottla_client::IsolationLevel;
use ottla_protocol::partitioner::partition_for_key;
use ottla_protocol::records::commands::DELAY;
use tokio::time::sleep;

use super::link::{PartitionWriter, RecordReader, now_ms, numbers_in};
use crate::history::RecordValue;
use crate::job_history::{Arrival, ScheduledRecord};
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::{chance, random_below, random_duration};

pub(super) const WAITING: &str = "later";
pub(super) const TARGET: &str = "now";
pub(super) const PARTITIONS: i32 = 2;

const DELAY_MS_MAX: u64 = 3_000;
const PAUSE_MS_MAX: u64 = 120;
/// One of this many latest records can be replaced.
const RECENT_MAX: usize = 30;

pub(super) async fn schedule(shared: &RunState, partition: i32) {
    let mut writer = PartitionWriter::new(shared, WAITING, partition).await;
    let is_here = |key: &u64| {
        partition_for_key(key.to_string().as_bytes(), PARTITIONS as usize) == partition as usize
    };
    let mut numbers = (0..).filter(is_here);
    let mut recent: Vec<(u64, RecordValue)> = Vec::new();
    while shared.phase() != RunPhase::Healed {
        let value = numbers.next().expect("they do not end");
        let replaced = (!recent.is_empty() && chance(3))
            .then(|| recent.remove(random_below(recent.len() as u64) as usize));
        let (key, cancels) = (
            replaced.map_or(value, |it| it.0),
            replaced.is_some() && chance(2),
        );
        // With clock jumps, a delay could end long after the run.
        let has_header = !shared.with_history(|it| it.jobs.has_clock_jumps) && chance(2);
        let delay_ms = random_below(DELAY_MS_MAX) as i64 - if has_header { 0 } else { 500 };
        let (due_ms, delay) = (now_ms() + delay_ms, delay_ms.to_string());
        let headers = Vec::from_iter(has_header.then_some((DELAY, Some(delay.as_bytes()))));
        let (timestamp, text) = (
            if has_header { now_ms() } else { due_ms },
            format!("{value:<100}"),
        );
        if !cancels {
            shared.with_history(|it| {
                it.jobs.scheduled.insert(
                    value,
                    ScheduledRecord {
                        due_ms,
                        replaced_ms: None,
                    },
                )
            });
            recent.push((key, value));
            recent.drain(..recent.len().saturating_sub(RECENT_MAX));
        }
        writer
            .append(|it| {
                it.push(
                    timestamp,
                    Some(key.to_string().as_bytes()),
                    (!cancels).then_some(text.as_bytes()),
                    &headers,
                )
            })
            .await;
        if let Some((_, old)) = replaced {
            shared.with_history(|it| {
                _ = it
                    .jobs
                    .scheduled
                    .entry(old)
                    .and_modify(|it| it.replaced_ms = Some(now_ms()))
            });
        }
        sleep(random_duration(PAUSE_MS_MAX)).await;
    }
}

pub(super) async fn receive(shared: &RunState, isolation: IsolationLevel) {
    let level = if isolation == IsolationLevel::ReadCommitted {
        "read_committed"
    } else {
        "read_uncommitted"
    };
    shared.with_history(|it| it.jobs.arrivals.insert(level, Vec::new()));
    let mut reader =
        RecordReader::new(shared, (0..PARTITIONS).map(|it| (TARGET, it)), isolation).await;
    loop {
        let (_, record) = reader.next().await;
        let value = numbers_in(record.value.as_deref())
            .pop()
            .unwrap_or(RecordValue::MAX);
        shared.with_history(|it| {
            it.jobs.arrivals.entry(level).or_default().push(Arrival {
                value,
                at_ms: now_ms(),
            })
        });
    }
}
