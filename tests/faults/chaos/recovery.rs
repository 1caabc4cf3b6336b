//! Waits until everything works again: each partition accepts a record, and each reader receives
//! it.

use std::time::{Duration, Instant};

use crate::faults::chaos::history::RecoveryTimes;
use crate::faults::chaos::judge::RECOVERY_MAX;
use crate::faults::chaos::readers::READERS;
use crate::faults::chaos::recorder::{HistoryRecorder, PartitionProgress};

/// How often the progress is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The wait ends just after the time limit; the check of the history then reports what is missing.
const WAIT_MAX: Duration = Duration::from_secs(RECOVERY_MAX.as_secs() + 1);

/// Waits, and measures the time that each partition and each reader takes.
pub(crate) async fn wait_for_recovery(record: &HistoryRecorder, after: String) -> RecoveryTimes {
    let began = Instant::now();
    let before = record.progress();
    // By partition: the offset after the record that the readers have to receive.
    let mut goals: Vec<Option<i64>> = vec![None; before.len()];
    let mut recovery = RecoveryTimes {
        after,
        writes: vec![None; before.len()],
        reads: vec![vec![None; before.len()]; usize::from(READERS)],
    };
    while began.elapsed() < WAIT_MAX {
        let now = record.progress();
        let took_ms = u64::try_from(began.elapsed().as_millis()).expect("it is a minute");
        for (partition, (before, now)) in before.iter().zip(&now).enumerate() {
            if goals[partition].is_none() && now.acknowledged > before.acknowledged {
                goals[partition] = Some(now.end);
                recovery.writes[partition] = Some(took_ms);
            }
            update_readers(&mut recovery, partition, goals[partition], now, took_ms);
        }
        if recovery.reads.iter().flatten().all(Option::is_some) {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    recovery
}

fn update_readers(
    recovery: &mut RecoveryTimes,
    partition: usize,
    goal: Option<i64>,
    now: &PartitionProgress,
    took_ms: u64,
) {
    let Some(goal) = goal else {
        return;
    };
    for (reader, next) in now.read.iter().enumerate() {
        if *next >= goal {
            recovery.reads[reader][partition].get_or_insert(took_ms);
        }
    }
}

/// The longest time of all; `None` if something did not recover.
pub(crate) fn longest(recovery: &RecoveryTimes) -> Option<Duration> {
    let reads = recovery.reads.iter().flatten();
    let all = recovery.writes.iter().chain(reads).copied();
    let longest: Option<Vec<u64>> = all.collect();
    longest.map(|all| Duration::from_millis(all.into_iter().max().unwrap_or(0)))
}
