//! A producer that numbers the records of its keys. It learns of new partitions late, and sometimes after the quiet time.

use std::cell::Cell;
use std::collections::BTreeMap;

use ottla_protocol::partitioner::key_hashes;
use tokio::time::sleep;

use super::run::{PARTITIONS_MAX, TOPIC};
use crate::growth_history::{QUIET_TIME, WrittenRecord};
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::jobs::{PartitionWriter, now_ms};
use crate::world::workload::{now, random_below, random_duration};

/// Each uses another partitioner.
pub(super) const PRODUCERS: u64 = 3;
const KEYS: u64 = 16;
const PAUSE_MS_MAX: u64 = 150;
/// It goes on for this many records when the faults and the growth have ended.
const LAST_RECORDS: u64 = 30;

pub(super) async fn produce(shared: &RunState, producer: u64, current: &Cell<usize>) {
    let (mut partitions, mut learns_at) = (current.get(), None);
    let (mut writers, mut last_records) = (BTreeMap::new(), 0);
    for number in 0.. {
        if current.get() > partitions {
            let delay = random_duration(QUIET_TIME.as_millis() as u64 * 5 / 4);
            if *learns_at.get_or_insert(now() + delay) <= now() {
                (partitions, learns_at) = (current.get(), None);
            }
        }
        let key = producer * KEYS + random_below(KEYS);
        let (name, value) = (key.to_string(), format!("{key} {number}"));
        let partition = key_hashes(name.as_bytes())[producer as usize] as usize % partitions;
        let mut writer = match writers.remove(&partition) {
            Some(writer) => writer,
            None => PartitionWriter::new(shared, TOPIC, partition as i32).await,
        };
        writer
            .append(|it| it.push(now_ms(), Some(name.as_bytes()), Some(value.as_bytes()), &[]))
            .await;
        writers.insert(partition, writer);
        let written = WrittenRecord {
            partitions,
            acknowledged_at: now(),
        };
        shared.with_history(|it| it.growth.written.insert((key, number), written));
        last_records +=
            u64::from(partitions == PARTITIONS_MAX && shared.phase() == RunPhase::Healed);
        if last_records == LAST_RECORDS {
            return;
        }
        sleep(random_duration(PAUSE_MS_MAX)).await;
    }
}
