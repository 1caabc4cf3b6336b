//! Asks for the outline of another replica's log, which the first files of a clone or a restored log are made from. The
//! request is one byte:
//!
//! | Request | Who responds | Response |
//! |---|---|---|
//! | 0 | A replica that has caught up | The outline |
//! | 1 | The leader | The outline |
//! | 2 | The leader | The last stable offset, as a big-endian int64 |

use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use ottla_protocol::types::{NodeId, Offset};
use ottla_storage::SegmentSnapshot;
use tokio::time::timeout;

use super::handle::Cluster;
use crate::partition::Partition;
use crate::transport::{Channel, PeerError, PeerRequestKind, ResponseFuture};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
const STABLE_OFFSET_REQUEST: u8 = 2;

impl Cluster {
    /// The highest offset at which a clone of the partition can end, which is its leader's last stable offset.
    /// `None` if no leader responds.
    pub async fn clone_end_max(&self, group: u64) -> Option<Offset> {
        let node = self.leader(group)?.node;
        if node == self.me() {
            return stable_offset(self.registry.partition(group)?).await;
        }
        let response = self
            .send_outline_request(node, group, STABLE_OFFSET_REQUEST)
            .await?;
        Some(Offset(i64::from_be_bytes(response[..].try_into().ok()?)))
    }

    /// The outline with all that was committed before the call.
    pub async fn outline_of_leader(&self, group: u64) -> Option<SegmentSnapshot> {
        self.ask_for_outline(self.leader(group)?.node, group, true)
            .await
    }

    /// The outline of a broker's replica, if that has caught up.
    pub async fn outline_of_replica(&self, node: NodeId, group: u64) -> Option<SegmentSnapshot> {
        self.ask_for_outline(node, group, false).await
    }

    async fn ask_for_outline(
        &self,
        node: NodeId,
        group: u64,
        must_lead: bool,
    ) -> Option<SegmentSnapshot> {
        if node == self.me() {
            return outline(self.registry.partition(group)?, must_lead).await;
        }
        let response = self
            .send_outline_request(node, group, must_lead.into())
            .await?;
        SegmentSnapshot::decode(&response).ok()
    }

    async fn send_outline_request(&self, node: NodeId, group: u64, request: u8) -> Option<Bytes> {
        let link = self
            .endpoint()
            .connection(node, Channel::Data(0))
            .filter(|_| self.is_alive(node))?;
        let asked = link.request(
            PeerRequestKind::Outline,
            group,
            vec![Bytes::from(vec![request])],
        );
        timeout(self.delays.at_least(RESPONSE_TIMEOUT), asked)
            .await
            .ok()?
            .ok()
    }
}

pub(super) fn handle_request(partition: Partition, body: &[u8]) -> ResponseFuture {
    if body == [STABLE_OFFSET_REQUEST] {
        let encode = |offset: Offset| Bytes::copy_from_slice(&offset.0.to_be_bytes());
        return stable_offset(partition)
            .map(move |it| it.map(encode).ok_or(PeerError::Unavailable))
            .boxed();
    }
    outline(partition, body == [1])
        .map(|it| it.map(|it| it.encode()).ok_or(PeerError::Unavailable))
        .boxed()
}

async fn outline(partition: Partition, must_lead: bool) -> Option<SegmentSnapshot> {
    let may_answer = if must_lead {
        partition.confirm_leadership().await
    } else {
        !partition.state.catch_up.is_pending()
    };
    may_answer.then(|| partition.log().outline())
}

async fn stable_offset(partition: Partition) -> Option<Offset> {
    let is_leader = partition.confirm_leadership().await;
    (is_leader && !partition.is_half_restored()).then(|| partition.watermarks().last_stable_offset)
}
