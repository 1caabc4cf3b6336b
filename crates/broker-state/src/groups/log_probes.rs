//! What the lag metrics need to know of logs: their ends, and the age of an unread record.
//!
//! A replica on this broker is used if it is in sync. Otherwise the partition's leader is asked.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ottla_metadata::image::MetadataImage;
use ottla_platform::clock::Clock;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::lag::expired_records;
use ottla_protocol::records::{Batches, TimestampType};
use ottla_protocol::{NodeId, Offset, TopicId};
use ottla_replication::cluster::Cluster;
use ottla_replication::{FetchIsolation, Partition};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::offset_times::OffsetTimes;
use crate::metadata_runner::{ControllerRequest, ask_peer};
use crate::partitions::{PartitionId, ReplicaManager, UsageCursor};

const PROBES_PER_REQUEST_MAX: usize = 2_000;
const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(5);
/// Transaction markers and emptied batches that are passed over in search of a record.
const SKIPPED_BATCHES_MAX: usize = 16;

/// It travels as JSON.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct LogProbe {
    pub(super) topic_id: TopicId,
    pub(super) partition: i32,
    /// Asks when the first record from this offset on was written.
    pub(super) unread: Option<Offset>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct ProbedLog {
    pub(super) start: Offset,
    pub(super) high_watermark: Offset,
    pub(super) written_ms: Option<i64>,
    /// Whether the topic has a retention limit. Release 0.3.0 does not say.
    #[serde(default)]
    pub(super) has_retention: bool,
}

pub(crate) struct LogProber {
    pub(super) partitions: Arc<ReplicaManager>,
    /// Knows the leaders, and which replicas are in sync.
    pub(super) peers: Arc<Cluster>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) times: Arc<Mutex<SampledTimes>>,
}

#[derive(Default)]
pub(super) struct SampledTimes {
    /// It has an entry for each replica on this broker that was in sync when it was last visited.
    replicas: BTreeMap<PartitionId, OffsetTimes>,
    /// The time of the last sample, which has skipped the replicas that had not changed.
    sampled_ms: i64,
    cursor: UsageCursor,
}

impl LogProber {
    /// Notes the high watermarks of the replicas on this broker. One that is catching up gets its records late.
    pub(super) fn sample_times(&self, now_ms: i64) {
        let times = &mut *self.times.lock();
        let used = self.partitions.used_replicas(&mut times.cursor);
        let previous_ms = std::mem::replace(&mut times.sampled_ms, now_ms);
        let mut before = BTreeMap::new();
        if used.are_all {
            before = std::mem::take(&mut times.replicas);
        }
        for (id, replica) in used.replicas {
            let known = before.remove(&id).or_else(|| times.replicas.remove(&id));
            let leader = self
                .peers
                .leader(replica.partition.log().identity().group_id);
            if leader.is_none_or(|it| it.in_sync.contains(&self.peers.me())) {
                let end = replica.partition.watermarks().high_watermark;
                let known = known.map(|it| it.unchanged_at(previous_ms));
                let mut known = known.unwrap_or_else(|| OffsetTimes::new(end, now_ms));
                known.sample(end, now_ms);
                times.replicas.insert(id, known);
            }
        }
    }

    /// The results are in the order of the probes. One is `None` if no replica can be asked.
    pub(super) async fn probe(
        &self,
        image: &MetadataImage,
        probes: &[LogProbe],
    ) -> Vec<Option<ProbedLog>> {
        let mut places: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
        for (place, probe) in probes.iter().enumerate() {
            if let Some(node) = self.broker_to_ask(image, probe) {
                places.entry(node).or_default().push(place);
            }
        }
        let asked = places.into_iter().map(|(node, places)| async move {
            let mut found = Vec::new();
            for some in places.chunks(PROBES_PER_REQUEST_MAX) {
                let Some(logs) = self
                    .ask(node, some.iter().map(|it| probes[*it]).collect())
                    .await
                else {
                    break;
                };
                found.extend(some.iter().copied().zip(logs));
            }
            found
        });
        let mut logs = vec![None; probes.len()];
        for (place, log) in join_all(Vec::from_iter(asked)).await.into_iter().flatten() {
            logs[place] = log;
        }
        logs
    }

    fn broker_to_ask(&self, image: &MetadataImage, probe: &LogProbe) -> Option<NodeId> {
        let partition = image
            .topic_by_id(probe.topic_id)?
            .partition(probe.partition)?;
        let (leader, me) = (self.peers.leader(partition.group_id)?, self.peers.me());
        Some(if leader.in_sync.contains(&me) {
            me
        } else {
            leader.node
        })
    }

    async fn ask(&self, node: NodeId, probes: Vec<LogProbe>) -> Option<Vec<Option<ProbedLog>>> {
        if node == self.peers.me() {
            return self.probe_here(probes).await;
        }
        ask_peer(
            &self.peers,
            node,
            &ControllerRequest::ProbeLogs(probes),
            RESPONSE_WAIT_MAX,
        )
        .await
    }

    /// Uses the replicas on this broker.
    pub(crate) async fn probe_here(&self, probes: Vec<LogProbe>) -> Option<Vec<Option<ProbedLog>>> {
        let (partitions, times) = (Arc::clone(&self.partitions), Arc::clone(&self.times));
        let now_ms = self.clock.now_ms();
        let probe = move |probe: LogProbe| {
            let replica = partitions.find(probe.topic_id, probe.partition).ok()?;
            let (log, config) = (replica.partition, replica.settings.log_config());
            let watermarks = log.watermarks();
            let written_ms = probe.unread.and_then(|unread| {
                let known = {
                    let all = times.lock();
                    let known = all.replicas.get(&(probe.topic_id, probe.partition));
                    known.map(|it| it.clone().unchanged_at(all.sampled_ms))
                };
                let times =
                    known.unwrap_or_else(|| OffsetTimes::new(watermarks.high_watermark, now_ms));
                written_at(&log, unread, &times, now_ms)
            });
            Some(ProbedLog {
                start: watermarks.log_start_offset,
                high_watermark: watermarks.high_watermark,
                written_ms,
                has_retention: config.retention_ms.is_some() || config.retention_bytes.is_some(),
            })
        };
        blocking(move || probes.into_iter().map(probe).collect())
            .await
            .ok()
    }
}

/// When the first record from this offset on was written, by this broker's clock. `None` if there is none. Blocks.
fn written_at(log: &Partition, unread: Offset, times: &OffsetTimes, now_ms: i64) -> Option<i64> {
    let start = log.watermarks().log_start_offset;
    let first = first_record(log, unread.max(start));
    let of_first = first.map(|(offset, timestamp)| {
        // No record is older than its segment, unless the segment is a copy.
        let created_ms = log.log().segment_created_ms(offset);
        let is_copy = || log.log().caught_up_index().is_ok_and(|it| it.is_some());
        let too_early = created_ms.filter(|it| timestamp < *it && !is_copy());
        times.committed_ms(offset, Some(too_early.unwrap_or(timestamp)), now_ms)
    });
    if expired_records(unread, start) == 0 {
        return of_first;
    }
    // A deleted record is at least as old as what is left.
    let latest_ms = of_first.or_else(|| log.log().segment_created_ms(start));
    Some(
        times
            .committed_ms(unread, None, now_ms)
            .min(latest_ms.unwrap_or(now_ms)),
    )
}

/// The first offset with a record from this one on, and the timestamp in the header of its batch. Blocks.
fn first_record(log: &Partition, mut offset: Offset) -> Option<(Offset, i64)> {
    if offset < log.log().first_local_offset() {
        // A metric is not worth a download: the record is at least as old as its segment.
        let list = log.log().remote_list();
        return Some((offset, list.segments_from(offset).first()?.newest_ms));
    }
    for _ in 0..SKIPPED_BATCHES_MAX {
        let read = log
            .read(offset, 1, true, FetchIsolation::ReadUncommitted)
            .ok()?;
        let header = Batches(read.records.slices.into_iter().next()?.bytes)
            .next()?
            .ok()?
            .header;
        if !header.attributes.is_control() && header.record_count > 0 {
            let timestamp = match header.attributes.timestamp_type() {
                TimestampType::CreateTime => header.base_timestamp,
                TimestampType::LogAppendTime => header.max_timestamp,
            };
            return Some((offset.max(header.base_offset), timestamp));
        }
        offset = header.next_offset();
    }
    // There may be records behind these batches, and they have no known timestamp.
    Some((offset, i64::MAX))
}
