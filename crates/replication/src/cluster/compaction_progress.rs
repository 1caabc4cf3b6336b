//! Which tombstones can be removed.
//!
//! A tombstone, or a transaction marker, undoes records before it. Before compaction removes it, every
//! replica that may still have these records must have removed them, or be sent the log again without them.
//! So it is only removed below an offset up to which *all* replicas of the group are compacted. Only a
//! leader that all of them follow can determine this offset: it alone knows of new replicas, which it sends
//! a log that is compacted up to there.
//!
//! The request has 4 bytes of the leader's epoch, and 8 of the offset that is known so far; the response
//! has 8 bytes, the offset up to which the local log is compacted.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures::FutureExt;
use futures::future::join_all;
use ottla_platform::work::blocking;
use ottla_protocol::types::NodeId;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::LogIndex;
use tokio::time::timeout;

use super::handle::Cluster;
use crate::codec::decode_membership;
use crate::partition::Partition;
use crate::transport::{Channel, PeerError, PeerRequestKind, ResponseFuture};
use crate::types::RaftNodeId;

/// How long a peer may take to answer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

impl Cluster {
    /// The offset up to which all replicas of a group that is led here are compacted, this one up to `own`;
    /// `None` if one of them does not answer.
    pub(crate) async fn compacted_by_all(
        &self,
        partition: &Partition,
        own: Offset,
    ) -> Option<Offset> {
        let log = partition.log();
        let epoch = partition.leader_epoch();
        let (_, members) = log.last_membership(LogIndex::MAX)?;
        let membership = decode_membership(&members).ok()?;
        let mut body = BytesMut::new();
        body.put_i32(epoch.0);
        body.put_i64(partition.state.compacted_by_all.get().0);
        let body = body.freeze();
        let group = log.identity().group_id;
        let others = membership
            .nodes()
            .map(|(RaftNodeId(node), _)| NodeId(*node));
        let others = others.filter(|node| *node != self.me() && !node.is_witness());
        let requests = others.map(|node| {
            let body = body.clone();
            async move {
                let link = self.endpoint().connection(node, Channel::Data(0))?;
                let response = timeout(
                    self.delays.at_least(RESPONSE_TIMEOUT),
                    link.request(PeerRequestKind::CompactedOffset, group, vec![body]),
                );
                let mut answer = response.await.ok()?.ok()?;
                answer.try_get_i64().ok().map(Offset)
            }
        });
        let answers: Option<Vec<Offset>> = join_all(requests).await.into_iter().collect();
        let least = answers?.into_iter().fold(own, Offset::min);
        (partition.can_serve_as_leader() && partition.leader_epoch() == epoch).then_some(least)
    }
}

/// Handles the request of a leader that this replica follows: up to where the local log is compacted.
pub(super) fn handle_request(partition: Partition, mut body: Bytes) -> ResponseFuture {
    let (Ok(epoch), Ok(settled)) = (body.try_get_i32(), body.try_get_i64()) else {
        return std::future::ready(Err(PeerError::Malformed)).boxed();
    };
    let epoch = LeaderEpoch(epoch);
    async move {
        if partition.leader_epoch() != epoch {
            return Err(PeerError::Unavailable);
        }
        partition.state.compacted_by_all.raise(Offset(settled));
        let log = partition.log().clone();
        let compacted_to = blocking(move || log.compacted_to()).await;
        let compacted_to = compacted_to.and_then(|read| read);
        let compacted_to = compacted_to.map_err(|_| PeerError::Stopped)?;
        if partition.leader_epoch() == epoch {
            Ok(Bytes::copy_from_slice(&compacted_to.0.to_be_bytes()))
        } else {
            Err(PeerError::Unavailable)
        }
    }
    .boxed()
}
