//! What the lag metrics need to know of logs: their ends, and the age of an unread record.
//!
//! A replica on this broker is used if it is in sync. Otherwise the partition's leader is asked.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ottla_metadata::image::MetadataImage;
use ottla_platform::work::blocking;
use ottla_protocol::records::{Batches, TimestampType};
use ottla_protocol::{NodeId, Offset, TopicId};
use ottla_replication::cluster::Cluster;
use ottla_replication::{FetchIsolation, Partition};
use serde::{Deserialize, Serialize};

use crate::metadata_runner::{ControllerRequest, ask_peer};
use crate::partitions::ReplicaManager;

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
}

pub(crate) struct LogProber {
    pub(super) partitions: Arc<ReplicaManager>,
    /// Knows the leaders, and which replicas are in sync.
    pub(super) peers: Arc<Cluster>,
}

impl LogProber {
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
        let partitions = Arc::clone(&self.partitions);
        let probe = move |probe: LogProbe| {
            let log = partitions
                .find(probe.topic_id, probe.partition)
                .ok()?
                .partition;
            let watermarks = log.watermarks();
            Some(ProbedLog {
                start: watermarks.log_start_offset,
                high_watermark: watermarks.high_watermark,
                written_ms: probe.unread.and_then(|it| written_at(&log, it)),
            })
        };
        blocking(move || probes.into_iter().map(probe).collect())
            .await
            .ok()
    }
}

/// The timestamp of the first batch with records from this offset on, from its header. Blocks.
fn written_at(log: &Partition, mut offset: Offset) -> Option<i64> {
    if offset < log.log().first_local_offset() {
        // A metric is not worth a download: the record is at least as old as its segment.
        return Some(
            log.log()
                .remote_list()
                .segments_from(offset)
                .first()?
                .newest_ms,
        );
    }
    let mut written_ms = -1;
    for _ in 0..SKIPPED_BATCHES_MAX {
        let read = log
            .read(offset, 1, true, FetchIsolation::ReadUncommitted)
            .ok()?;
        let header = Batches(read.records.slices.into_iter().next()?.bytes)
            .next()?
            .ok()?
            .header;
        written_ms = match header.attributes.timestamp_type() {
            TimestampType::CreateTime => header.base_timestamp,
            TimestampType::LogAppendTime => header.max_timestamp,
        };
        if !header.attributes.is_control() && header.record_count > 0 {
            break;
        }
        offset = header.next_offset();
    }
    (written_ms >= 0).then_some(written_ms)
}
