//! Repairing a log from other replicas: committed entries are the same bytes everywhere.

use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use ottla_platform::work::blocking;
use ottla_protocol::types::NodeId;
use ottla_storage::{CheckedFrame, Frame, LogIndex};
use tokio::time::timeout;

use super::handle::Cluster;
use crate::members::ReplicaKey;
use crate::partition::Partition;
use crate::raft_rpc::{decode_frames, encode_frames};
use crate::transport::{Channel, PeerError, PeerRequestKind, ResponseFuture};
use crate::witness::replica_group;

/// Bytes of frames sent in one response, unless the first frame alone is larger.
const BYTES_MAX: usize = 1 << 20;
/// How long a peer may take to read and send them.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Why no replica has sent frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoFrames {
    /// None that can be reached has them now.
    Unavailable,
    /// The leader, which has all that is committed, has purged them.
    Purged,
}

impl Cluster {
    /// The committed frames of a group's log from an index on, from the first broker that has them.
    /// If no replicas are given, all other brokers are asked. A witness's frames are
    /// made from those of a replica, never the other way round.
    pub(crate) async fn committed_frames(
        &self,
        group: u64,
        index: LogIndex,
        replicas: &[ReplicaKey],
    ) -> Result<Vec<CheckedFrame>, NoFrames> {
        let mut reason = NoFrames::Unavailable;
        let others: Vec<NodeId> = if replicas.is_empty() {
            self.endpoint().peers().into_keys().collect()
        } else {
            replicas.iter().map(|replica| replica.node).collect()
        };
        for node in others.into_iter().filter(|node| *node != self.me()) {
            let Some(link) = self.endpoint().connection(node, Channel::Bulk) else {
                continue;
            };
            let body = vec![Bytes::copy_from_slice(&index.0.to_be_bytes())];
            let answer = timeout(
                self.delays.at_least(RESPONSE_TIMEOUT),
                link.request(PeerRequestKind::FetchFrames, replica_group(group), body),
            )
            .await;
            let frames = match answer {
                Ok(Ok(answer)) if answer.is_empty() => {
                    reason = NoFrames::Purged;
                    continue;
                }
                Ok(Ok(answer)) => decode_frames(index, answer).unwrap_or_default(),
                Ok(Err(_)) | Err(_) => Vec::new(),
            };
            if !frames.is_empty() {
                let is_for_witness = group != replica_group(group);
                return Ok(frames
                    .into_iter()
                    .map(|it| {
                        if is_for_witness {
                            it.without_records()
                        } else {
                            it
                        }
                    })
                    .collect());
            }
        }
        Err(reason)
    }
}

/// Handles a request for committed frames, from the requested index on. A leader that has purged them answers with none.
pub(super) fn handle_request(partition: Partition, body: &[u8]) -> ResponseFuture {
    let Ok(index) = body.try_into().map(u64::from_be_bytes) else {
        return std::future::ready(Err(PeerError::Malformed)).boxed();
    };
    let index = LogIndex(index);
    let read = move || committed_from(&partition, index).ok_or(PeerError::Unavailable);
    async move {
        let frames = blocking(read).await.map_err(|_| PeerError::Stopped)??;
        Ok(encode_frames(&frames))
    }
    .boxed()
}

/// `None` if there are none, they cannot be read, or they are corrupt here too.
fn committed_from(partition: &Partition, index: LogIndex) -> Option<Vec<Frame>> {
    let log = partition.log();
    if log
        .state()
        .purged
        .is_some_and(|purged| index <= purged.index)
    {
        return partition.can_serve_as_leader().then(Vec::new);
    }
    let committed = log.read_committed()?;
    if index > committed.index {
        return None;
    }
    let frames = log.frames(index, committed.index + 1, BYTES_MAX).ok()?;
    let whole = frames.into_iter().map(|(_, frame)| frame);
    let whole: Vec<Frame> = whole.take_while(|it| it.verify_crc().is_ok()).collect();
    (!whole.is_empty()).then_some(whole)
}
