//! Handles the requests of other brokers.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::FutureExt;
use ottla_protocol::types::NodeId;

use super::handle::Cluster;
use super::replica_conditions::REPORT_GROUP;
use super::rules::{Announcement, is_named, rejects_pre_vote};
use super::status::STATUS_GROUP;
use super::{compaction_progress, frame_repair, heartbeat, outline};
use crate::group_leaders::{GroupLeader, GroupLeaders};
use crate::transport::{
    ClientStreamHandler, IncomingRequest, PeerError, PeerRequestHandler, PeerRequestKind,
    PeerStream, RemoteBroker, ResponseFuture,
};
use crate::witness::replica_group;
use crate::{direct, raft_rpc, throttle};

impl PeerRequestHandler for Cluster {
    fn active_bytes_max(&self) -> usize {
        self.connection_bytes_max.load(Ordering::Relaxed)
    }

    fn handle(&self, from: &RemoteBroker, call: IncomingRequest) -> ResponseFuture {
        match call.kind {
            PeerRequestKind::Heartbeat if call.group == REPORT_GROUP => {
                ready(self.handle_report(from, &call.body))
            }
            PeerRequestKind::Heartbeat if call.group == STATUS_GROUP => {
                ready(self.handle_status(from, &call.body))
            }
            PeerRequestKind::Heartbeat => ready(self.handle_heartbeat(from, call)),
            PeerRequestKind::Metadata | PeerRequestKind::Transactions | PeerRequestKind::Share => {
                match &self.metadata_handler {
                    Some(service) => service.handle(from, call),
                    None => ready(Err(PeerError::Unsupported)),
                }
            }
            PeerRequestKind::StartTransfer => self.handle_transfer_request(call),
            PeerRequestKind::Quota if call.body.is_empty() => {
                let partition = self.registry.partition(call.group);
                let asked = partition.filter(|_| !self.has_unusable_disk(call.group));
                let is_paused = asked.is_some_and(|it| it.is_copy_paused());
                ready(Ok(throttle::room_response(is_paused)))
            }
            PeerRequestKind::Quota => {
                let answer = self.throttles.handle_request(&call.body);
                ready(answer.ok_or(PeerError::Malformed))
            }
            PeerRequestKind::PreVote if self.rejects_pre_vote(from.node, &call) => {
                ready(Err(PeerError::LeaderAlive))
            }
            PeerRequestKind::TransferLeader if self.is_stopping(self.me()) => {
                ready(Err(PeerError::Stopped))
            }
            // The transport puts the pieces together.
            PeerRequestKind::Piece => ready(Err(PeerError::Malformed)),
            PeerRequestKind::FetchFrames => match self.registry.partition(call.group) {
                Some(partition) => frame_repair::handle_request(partition, &call.body),
                None => ready(Err(PeerError::UnknownGroup)),
            },
            PeerRequestKind::Outline => match self.registry.partition(call.group) {
                Some(partition) => outline::handle_request(partition, &call.body),
                None => ready(Err(PeerError::UnknownGroup)),
            },
            PeerRequestKind::CompactedOffset => match self.registry.partition(call.group) {
                Some(partition) => compaction_progress::handle_request(partition, call.body),
                None => ready(Err(PeerError::UnknownGroup)),
            },
            PeerRequestKind::AppendBundle => direct::handle_bundle(call.body, |group| {
                let partition = self.registry.partition(group);
                partition.filter(|_| !self.has_unusable_disk(group))
            }),
            PeerRequestKind::Append
            | PeerRequestKind::Vote
            | PeerRequestKind::PreVote
            | PeerRequestKind::Snapshot
            | PeerRequestKind::TransferLeader => {
                let Some(partition) = self.registry.partition(call.group) else {
                    return ready(Err(PeerError::UnknownGroup));
                };
                // A request that waits for a stalled disk would hold up other groups on the same connection.
                let interrupts =
                    call.kind == PeerRequestKind::PreVote && partition.state.is_election_pending();
                if interrupts || self.has_unusable_disk(call.group) {
                    return ready(Err(PeerError::Unavailable));
                }
                let answer = raft_rpc::handle_raft_request(partition, call.kind, call.body);
                answer.unwrap_or_else(|| ready(Err(PeerError::Unsupported)))
            }
        }
    }
}

fn ready(answer: Result<bytes::Bytes, PeerError>) -> ResponseFuture {
    std::future::ready(answer).boxed()
}

impl Cluster {
    /// Handles a request to transfer leadership of a group that is led here; the successor must have the
    /// whole log.
    fn handle_transfer_request(&self, call: IncomingRequest) -> ResponseFuture {
        let successor = <[u8; 4]>::try_from(&call.body[..]);
        let Ok(successor) = successor.map(|bytes| NodeId(i32::from_be_bytes(bytes))) else {
            return ready(Err(PeerError::Malformed));
        };
        let Some(partition) = self.registry.partition(call.group) else {
            return ready(Err(PeerError::UnknownGroup));
        };
        if !partition.is_leader() {
            return ready(Err(PeerError::Unavailable));
        }
        let answer = async move {
            partition.transfer_leadership(successor).await;
            Ok(bytes::Bytes::new())
        };
        answer.boxed()
    }

    /// Handles a heartbeat: applies its announcements if they follow those already known, and returns the
    /// version that is known then.
    fn handle_heartbeat(
        &self,
        from: &RemoteBroker,
        call: IncomingRequest,
    ) -> Result<bytes::Bytes, PeerError> {
        let news = heartbeat::decode(call.body, from.node).ok_or(PeerError::Malformed)?;
        self.forget_outdated_report(from);
        self.forget_outdated_status(from);
        let mut heard = self.received_versions.lock();
        let known = heard
            .get(&from.node)
            .filter(|(incarnation, _)| *incarnation == from.incarnation)
            .map_or(0, |(_, version)| *version);
        if news.base_version != 0 && news.base_version != known {
            return Ok(heartbeat::encode_response(known));
        }
        if news.base_version == 0 {
            let named: BTreeSet<u64> = news.changes.iter().map(|(group, _)| *group).collect();
            self.leaders
                .retain_led_groups(from.node, |group| named.contains(&group));
        }
        for (group, leader) in news.changes {
            match leader {
                Some(leader) => self.leaders.record_leader(group, leader),
                None => self.leaders.record_resignation(group, from.node),
            }
        }
        heard.insert(from.node, (from.incarnation, news.version));
        let now = self.clock.boottime();
        self.liveness.write().heartbeat_received(from.node, now);
        Ok(heartbeat::encode_response(news.version))
    }

    /// Whether a group needs no new leader. A leader here also learns the candidate's term from this.
    fn rejects_pre_vote(&self, candidate: NodeId, call: &IncomingRequest) -> bool {
        let partition = self.registry.partition(call.group);
        let Some((partition, term)) = partition.zip(raft_rpc::term_before_pre_vote(&call.body))
        else {
            return false;
        };
        partition.state.leadership.note_term(term);
        let named = self.leader(replica_group(call.group));
        let named = named.as_ref().map(Announcement::from);
        rejects_pre_vote(named, partition.leader_epoch(), candidate, term)
    }

    /// The leader of a group as announced by itself, if it is alive.
    pub fn leader(&self, group: u64) -> Option<GroupLeader> {
        let leader = self.leaders.get(group)?;
        let now = || self.clock.boottime();
        let is_named =
            leader.node == self.me() || is_named(self.liveness.read().fitness(leader.node, now()));
        is_named.then_some(leader)
    }

    /// A connection to another broker for the Kafka requests of a client that this one acts for.
    ///
    /// # Errors
    /// The broker is not known, or cannot be reached.
    pub async fn open_client_stream(&self, node: NodeId) -> io::Result<PeerStream> {
        self.endpoint().open_client_stream(node).await
    }

    /// Sets who serves such connections of other brokers; without one they are closed.
    pub fn set_client_streams(&self, handler: Option<Box<dyn ClientStreamHandler>>) {
        self.endpoint().set_client_streams(handler);
    }

    pub fn leaders(&self) -> &Arc<GroupLeaders> {
        &self.leaders
    }
}
