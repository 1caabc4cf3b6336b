//! Writers that count up a few keys. Each reads a count, and writes the next one unless the key has a newer record.

use std::collections::BTreeMap;

use ottla_client::IsolationLevel;
use ottla_protocol::Offset;
use ottla_protocol::records::commands::EXPECTED_KEY_OFFSET;
use tokio::time::timeout;

use super::link::{PartitionWriter, RecordReader, now_ms, numbers_in};
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::{chance, random_below, random_duration};

pub(super) const TOPIC: &str = "counters";
pub(super) const WRITERS: u64 = 3;

const KEYS: u64 = 6;
const PAUSE_MS_MAX: u64 = 150;

pub(super) async fn count(shared: &RunState, number: u64) {
    let mut writer = PartitionWriter::new(shared, TOPIC, 0).await;
    let mut reader = RecordReader::new(shared, [(TOPIC, 0)], IsolationLevel::ReadUncommitted).await;
    // Each version of each key that it has read.
    let mut known: BTreeMap<u64, Vec<(Offset, u64)>> = BTreeMap::new();
    for write in (number..)
        .step_by(WRITERS as usize)
        .take_while(|_| shared.phase() != RunPhase::Healed)
    {
        let reading = async {
            loop {
                let (_, record) = reader.next().await;
                if let [_, key, count] = numbers_in(record.value.as_deref())[..] {
                    known.entry(key).or_default().push((record.offset, count));
                }
            }
        };
        let _: Result<(), _> = timeout(random_duration(PAUSE_MS_MAX), reading).await;
        // Some keys are rare, so that their newest records are only in runs.
        let key = random_below(KEYS) * u64::from(chance(3));
        let versions = known.get(&key).map_or(&[][..], Vec::as_slice);
        let (offset, count) = versions
            .iter()
            .rev()
            .nth(usize::from(chance(4)))
            .copied()
            .unwrap_or((Offset::NONE, 0));
        let (value, expected) = (format!("{write} {key} {}", count + 1), offset.to_string());
        let headers = [(EXPECTED_KEY_OFFSET, Some(expected.as_bytes()))];
        let appended = writer
            .append(|it| {
                it.push(
                    now_ms(),
                    Some(&key.to_be_bytes()),
                    Some(value.as_bytes()),
                    &headers,
                )
            })
            .await;
        shared.with_history(|it| {
            if appended.is_some() {
                it.jobs.accepted.insert(write)
            } else {
                it.jobs.rejected.insert(write)
            }
        });
    }
}

/// Reads up to a last record without a key.
pub(super) async fn read_all(shared: &RunState) {
    PartitionWriter::new(shared, TOPIC, 0)
        .await
        .append(|it| it.push(now_ms(), None, None, &[]))
        .await;
    let mut reader = RecordReader::new(shared, [(TOPIC, 0)], IsolationLevel::ReadUncommitted).await;
    while let [write, key, count] = numbers_in(reader.next().await.1.value.as_deref())[..] {
        shared.with_history(|it| it.jobs.counts.push((write, key, count)));
    }
}
