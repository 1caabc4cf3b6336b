//! The client through which openraft reaches the other members of a group.

use std::future::Future;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt, stream};
use openraft::alias::SnapshotOf;
use openraft::entry::RaftEntry;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, v2::RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{AnyError, OptionalSend};
use ottla_platform::clock::Clock;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;
use ottla_storage::SegmentSnapshot;
use tokio::time::timeout;
use uuid::Uuid;

use super::commit_delay::delay_commits;
use super::detached::DetachedHeartbeats;
use super::retry::RetryDelays;
use super::route::{IsBulk, StreamRoute};
use super::shorten::shorten_requests;
use super::wire::{self, AppendResponse, PeerVoteRequest};
use crate::entry::Payload;
use crate::gaps::end_of;
use crate::lease::LeaseTracker;
use crate::peer_delays::PeerDelays;
use crate::replica::{PurgeRequest, ReplicaState};
use crate::room::FullMembers;
use crate::throttle::ReplicationThrottle;
use crate::transport::{
    Channel, Endpoint, PeerConnection, PeerConnectionError, PeerRequestKind, PeerResponseFuture,
};
use crate::type_config::TypeConfig;
use crate::types::{DirectoryId, RaftLogId, RaftNodeId, Vote, next_index_after};
use crate::witness::{group_of, hold_back, remove_records};

/// Append requests in flight to one follower of one group.
const IN_FLIGHT_MAX: usize = 16;
/// How long a live peer may take to write and sync entries or a snapshot. A dead one is noticed much
/// earlier, and its connections are closed.
const DATA_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a live peer may take to sync its vote. openraft counts a late vote while its election lasts.
const VOTE_TIMEOUT: Duration = Duration::from_secs(10);

type Rpc<T> = Result<T, RPCError<TypeConfig>>;

#[derive(Debug, thiserror::Error)]
#[error("the follower is behind the log start")]
struct BehindLogStart;

/// The client for one member of one group. The factory is an instance without a target.
#[derive(Clone)]
pub(crate) struct RaftPeerClient {
    group: u64,
    /// `None`: this broker has no peers.
    endpoint: Option<Arc<Endpoint>>,
    throttle: Option<ReplicationThrottle>,
    lease_tracker: Arc<LeaseTracker>,
    clock: Arc<dyn Clock>,
    state: Weak<ReplicaState>,
    full_members: Arc<FullMembers>,
    purge: Arc<PurgeRequest>,
    retries: RetryDelays,
    delays: Arc<PeerDelays>,
    target: NodeId,
    /// The log directory of the target's replica, according to the group. A replica in another directory is
    /// a different one that has lost its log: nothing is sent to it.
    directory: DirectoryId,
    /// [`Channel::Control`] in a client for heartbeats.
    channel: Channel,
    /// Only a client for heartbeats has this.
    detached: Option<Arc<DetachedHeartbeats>>,
}

impl RaftPeerClient {
    /// The factory of the clients for the members of a group.
    pub(crate) fn new(
        state: &Arc<ReplicaState>,
        endpoint: Option<Arc<Endpoint>>,
        throttle: Option<ReplicationThrottle>,
        retries: RetryDelays,
    ) -> RaftPeerClient {
        let group = state.log.identity().group_id;
        let channel = endpoint.as_ref().map(|it| it.channel_of(group));
        RaftPeerClient {
            group,
            endpoint,
            throttle,
            lease_tracker: Arc::clone(&state.lease_tracker),
            clock: Arc::clone(&state.clock),
            state: Arc::downgrade(state),
            full_members: Arc::clone(&state.full_members),
            purge: Arc::clone(&state.purge),
            retries,
            delays: Arc::clone(&state.delays),
            target: NodeId::NONE,
            directory: DirectoryId::default(),
            channel: channel.unwrap_or(Channel::Data(0)),
            detached: None,
        }
    }

    fn link(&self, channel: Channel) -> Rpc<Arc<PeerConnection>> {
        let endpoint = self.endpoint.as_ref();
        let link = endpoint.and_then(|endpoint| {
            endpoint.connection_to(self.target.host(), self.directory.0, channel)
        });
        link.ok_or_else(|| unreachable(&PeerConnectionError::Disconnected))
    }

    async fn request(
        &self,
        kind: PeerRequestKind,
        body: Vec<Bytes>,
        within: Duration,
    ) -> Rpc<Bytes> {
        let link = self.link(Channel::Control)?;
        let within = self.delays.at_least(within);
        let asked = timeout(within, link.request(kind, self.group, body)).await;
        let response = asked.map_err(|_late| unreachable(&PeerConnectionError::Disconnected))?;
        response.map_err(|error| unreachable(&error))
    }
}

impl RaftPeerClient {
    /// To be called before the request is sent.
    fn track_append(&self, request: &AppendEntriesRequest<TypeConfig>) -> InFlightAppend {
        let prev = request.prev_log_id;
        InFlightAppend {
            target: RaftNodeId(self.target.0),
            term: request.vote.leader_id.term.0,
            at: self.clock.boottime(),
            prev,
            last: request.entries.last().map(RaftEntry::log_id).or(prev),
            committed: request.leader_commit,
            lease_tracker: Arc::clone(&self.lease_tracker),
            state: Weak::clone(&self.state),
        }
    }

    /// Removes the entries of a request if the target has acknowledged them [directly](crate::direct). What is left asks
    /// whether it has the last one.
    fn without_known_entries(
        &self,
        mut request: AppendEntriesRequest<TypeConfig>,
    ) -> AppendEntriesRequest<TypeConfig> {
        let known_end = || self.state.upgrade()?.direct.end_of(self.target);
        if let Some(last) = request
            .entries
            .last()
            .filter(|it| Some(end_of(it)) <= known_end())
        {
            request.prev_log_id = Some(last.log_id());
            request.entries.clear();
        }
        request
    }

    /// Sends a heartbeat, and waits for the response unless that would come too late. See [`super::detached`].
    async fn send_heartbeat(
        &self,
        link: &PeerConnection,
        detached: Arc<DetachedHeartbeats>,
        heartbeat: AppendEntriesRequest<TypeConfig>,
    ) -> Rpc<AppendResult<TypeConfig>> {
        let remote = link.remote().map(|it| it.incarnation);
        let incarnation = remote.ok_or_else(|| unreachable(&PeerConnectionError::Disconnected))?;
        let (broker, matching) = (self.target.host(), heartbeat.prev_log_id);
        let detaches = self.delays.is_slow(broker)
            && detached.are_allowed(incarnation)
            && !(self.retries.is_dead)(broker);
        let permit = detaches.then(|| detached.begin());
        if matches!(permit, Some(None)) {
            return Ok(Ok(matching));
        }
        let (sent, response) = self.send_append(link, heartbeat, false).await?;
        let outcome = async move {
            let result = sent.wait_for_response(response).await;
            detached.record(incarnation, matches!(result, Ok(Ok(_))));
            result
        };
        if !detaches {
            return outcome.await;
        }
        let lease_tracker = Arc::clone(&self.lease_tracker);
        tokio::spawn(async move {
            let (_permit, _recorded) = (permit, outcome.await);
            lease_tracker.detached_acks.notify_waiters();
        });
        Ok(Ok(matching))
    }

    /// If the target is a witness: waits until it may get these entries, and removes their records. Fails if
    /// the request must not be sent.
    async fn prepare_for_witness(&self, request: &mut AppendEntriesRequest<TypeConfig>) -> Rpc<()> {
        if !self.target.is_witness() {
            return Ok(());
        }
        remove_records(&mut request.entries);
        if let (Some(last), Some(state)) = (request.entries.last(), self.state.upgrade()) {
            let (term, end) = (request.vote.leader_id.term.0, last.id().index.next());
            let is_refused = |node| {
                self.endpoint
                    .as_ref()
                    .is_some_and(|it| it.is_refused_by(node))
            };
            hold_back(
                &state,
                term,
                end,
                self.target,
                &*self.retries.is_dead,
                is_refused,
            )
            .await
            .map_err(|error| unreachable(&error))?;
        }
        Ok(())
    }

    /// Sends an append request as soon as it may be sent. Does not wait for the response. Fails if its entries
    /// [hold up a purge](crate::replica::PurgeRequest). `is_first` is set for the first request of a stream.
    async fn send_append(
        &self,
        link: &PeerConnection,
        mut request: AppendEntriesRequest<TypeConfig>,
        is_first: bool,
    ) -> Rpc<(InFlightAppend, PeerResponseFuture)> {
        self.prepare_for_witness(&mut request).await?;
        let replicas = &*self.retries.replica_count;
        if let Some(pause) = self
            .full_members
            .pause(self.target, &request.entries, replicas)
        {
            tokio::time::sleep(pause).await;
        }
        let sent = self.track_append(&request);
        let indexes = request.entries.first().zip(request.entries.last());
        let indexes = indexes.map(|(first, last)| (first.id().index, last.id().index));
        let body = wire::encode_append_request(request);
        if let Some((throttle, (first, last))) = self.throttle.as_ref().zip(indexes) {
            let bytes = body.iter().map(|part| part.len() as u64).sum();
            let waiting = async {
                if is_first && self.is_for_learner() {
                    throttle.wait_for_room(link).await;
                }
                throttle.wait_for_quota(link, self.target, bytes).await;
            };
            // A request that need not wait, and that reaches the entries which are kept, lets the purge take place by itself.
            let is_purged = self.purge.includes(last)
                || tokio::select! {
                    biased;
                    () = waiting => false,
                    () = self.purge.wait_for(first) => true,
                };
            if is_purged {
                return Err(unreachable(&BehindLogStart));
            }
        }
        let response = link.send(PeerRequestKind::Append, self.group, body).await;
        Ok((sent, response.map_err(|error| unreachable(&error))?))
    }

    /// Like [`Self::send_append`], on the connection that suits the request.
    async fn send_in_stream(
        &self,
        usual: Option<Arc<PeerConnection>>,
        route: StreamRoute,
        request: AppendEntriesRequest<TypeConfig>,
        is_first: bool,
    ) -> Rpc<(InFlightAppend, PeerResponseFuture, IsBulk)> {
        let frames = request.entries.iter().map(|it| match &it.payload {
            Payload::Frame(frame) if !self.target.is_witness() => frame.size_bytes(),
            _ => 0,
        });
        let first = request.entries.first().zip(self.state.upgrade());
        let is_recent = first.is_some_and(|(it, state)| state.log.is_recent(it.id().index));
        let is_bulk = route.choose(frames.sum(), is_recent).await;
        let link = if *is_bulk {
            self.link(Channel::Bulk)?
        } else {
            usual.ok_or_else(|| unreachable(&PeerConnectionError::Disconnected))?
        };
        let (sent, response) = self.send_append(&link, request, is_first).await?;
        Ok((sent, response, is_bulk))
    }

    fn is_for_learner(&self) -> bool {
        let state = self.state.upgrade();
        state.is_some_and(|it| !it.membership.voters().contains(&self.target))
    }

    /// Sends a vote request to a voter, whatever log directory it has now.
    pub(crate) async fn ask_voter(
        &self,
        voter: NodeId,
        request: &PeerVoteRequest,
        within: Duration,
    ) -> Result<VoteResponse<TypeConfig>, PeerConnectionError> {
        let endpoint = self.endpoint.as_ref();
        let link = endpoint.and_then(|endpoint| {
            endpoint.connection_to(voter.host(), Uuid::nil(), Channel::Control)
        });
        let link = link.ok_or(PeerConnectionError::Disconnected)?;
        let body = vec![wire::encode_vote_request(request)];
        let asked = timeout(
            self.delays.at_least(within),
            link.request(PeerRequestKind::Vote, group_of(voter, self.group), body),
        )
        .await;
        let response = asked.unwrap_or(Err(PeerConnectionError::Disconnected))?;
        wire::decode_vote_response(response).map_err(|_| PeerConnectionError::Disconnected)
    }

    /// Whether a broker waits to join the cluster with another log directory than this one.
    pub(crate) async fn waits_with_empty_disk(&self, node: NodeId, directory: Uuid) -> bool {
        let Some(endpoint) = &self.endpoint else {
            return false;
        };
        let node = node.host();
        let Some(peer) = endpoint.peers().remove(&node) else {
            return false;
        };
        endpoint.discover(&peer).await.is_ok_and(|found| {
            found.cluster.is_none() && found.me.node == node.0 && found.me.directory != directory
        })
    }

    async fn request_vote(
        &self,
        kind: PeerRequestKind,
        request: &PeerVoteRequest,
        within: Duration,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        let body = vec![wire::encode_vote_request(request)];
        let response = self.request(kind, body, within).await?;
        wire::decode_vote_response(response).map_err(malformed)
    }
}

fn unreachable(error: &(impl std::error::Error + 'static)) -> RPCError<TypeConfig> {
    RPCError::Unreachable(Unreachable::new(&AnyError::new(error)))
}

fn malformed(error: wire::MalformedMessage) -> RPCError<TypeConfig> {
    unreachable(&error)
}

impl RaftNetworkFactory<TypeConfig> for RaftPeerClient {
    type Network = RaftPeerClient;

    async fn new_client(&mut self, target: RaftNodeId, node: &DirectoryId) -> RaftPeerClient {
        RaftPeerClient {
            group: group_of(NodeId(target.0), self.group),
            // Gaps cost next to nothing.
            throttle: self
                .throttle
                .clone()
                .filter(|_| !NodeId(target.0).is_witness()),
            target: NodeId(target.0),
            directory: *node,
            ..self.clone()
        }
    }

    async fn new_heartbeat_client(
        &mut self,
        target: RaftNodeId,
        node: &DirectoryId,
    ) -> RaftPeerClient {
        RaftPeerClient {
            channel: Channel::Control,
            detached: Some(Arc::new(DetachedHeartbeats::new())),
            ..self.new_client(target, node).await
        }
    }
}

/// What is remembered of an append request until the peer has answered.
struct InFlightAppend {
    target: RaftNodeId,
    term: LeaderEpoch,
    at: Duration,
    /// The entry before the first one. `last` is the last one sent.
    prev: Option<RaftLogId>,
    last: Option<RaftLogId>,
    committed: Option<RaftLogId>,
    lease_tracker: Arc<LeaseTracker>,
    state: Weak<ReplicaState>,
}

impl InFlightAppend {
    /// Waits for the response.
    async fn wait_for_response(
        self,
        response: impl Future<Output = Result<Bytes, PeerConnectionError>>,
    ) -> Rpc<AppendResult<TypeConfig>> {
        let response = timeout(DATA_TIMEOUT, response)
            .await
            .unwrap_or(Err(PeerConnectionError::Disconnected));
        let result = self.accept_response(response.map_err(|error| unreachable(&error))?)?;
        if let Err(error) = &result
            && let Some(partition) = self.state.upgrade().and_then(ReplicaState::partition)
        {
            match error {
                AppendError::Conflict { .. } => partition.forget_follower(NodeId(self.target.0)),
                AppendError::HigherVote(_) => {
                    Box::pin(partition.prepare_to_step_down(self.term)).await
                }
            }
        }
        Ok(result)
    }

    /// Converts the response for openraft. Returns `None` for an impossible one, with which openraft would
    /// end the process.
    fn to_result(&self, response: AppendResponse) -> Option<AppendResult<TypeConfig>> {
        match response {
            AppendResponse::Success => Some(Ok(self.last)),
            // Nothing conflicts with the beginning of a log.
            AppendResponse::Conflict => Some(Err(AppendError::Conflict {
                log_id: self.prev?,
                hint: None,
            })),
            AppendResponse::HigherVote(vote) => {
                (vote.leader_id.term.0 >= self.term).then_some(Err(AppendError::HigherVote(vote)))
            }
        }
    }

    /// Decodes the response. Every response except a higher vote acknowledges the leader.
    fn accept_response(&self, body: Bytes) -> Rpc<AppendResult<TypeConfig>> {
        let response = wire::decode_append_response(body).map_err(malformed)?;
        let Some(result) = self.to_result(response) else {
            let peer = self.target;
            tracing::warn!(%peer, ?response,
                "Ignored an invalid replication response from another broker; if this recurs, check that \
                 broker's Ottla version, memory and network");
            return Err(malformed(wire::MalformedMessage));
        };
        if !matches!(response, AppendResponse::HigherVote(_)) {
            self.lease_tracker
                .record_ack(self.target, self.term, self.at);
        }
        if response == AppendResponse::Success {
            let below = next_index_after(self.committed.min(self.last).as_ref());
            self.lease_tracker
                .record_commit(self.target, self.term, below);
        }
        let has_entries = self.last != self.prev;
        if response == AppendResponse::Success
            && has_entries
            && let Some(state) = self.state.upgrade()
        {
            let next_index = next_index_after(self.last.as_ref());
            state
                .witness_gate
                .record_ack(NodeId(self.target.0), self.term, next_index);
        }
        Ok(result)
    }
}

impl RaftNetworkV2<TypeConfig> for RaftPeerClient {
    type SnapshotData = SegmentSnapshot;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Rpc<AppendResult<TypeConfig>> {
        let link = self.link(self.channel)?;
        if let Some(detached) = self.detached.clone() {
            return self.send_heartbeat(&link, detached, request).await;
        }
        let (sent, response) = self.send_append(&link, request, false).await?;
        sent.wait_for_response(response).await
    }

    /// Requests are sent one after the other without waiting for responses; the transport keeps their
    /// order. If the peer cannot be reached, the first response reports it.
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Rpc<BoxStream<'s, Rpc<AppendResult<TypeConfig>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        if self.channel == Channel::Control {
            let heartbeats = stream::unfold(
                (self, input, option),
                async |(client, mut input, option)| {
                    let response = client
                        .append_entries(input.next().await?, option.clone())
                        .await;
                    Some((response, (client, input, option)))
                },
            );
            return std::future::ready(Ok(heartbeats.boxed())).boxed();
        }
        // The stream keeps its connection open, so that a broker that is removed from the peers still learns of that.
        let (link, route, network) = (self.link(self.channel).ok(), StreamRoute::default(), &*self);
        let input = input.map(|it| network.without_known_entries(it));
        let requests = delay_commits(shorten_requests(input)).enumerate();
        let sent = requests.then(move |(number, request)| {
            // Boxed, because the stream of an idle follower would otherwise keep the room for it.
            Box::pin(network.send_in_stream(link.clone(), route.clone(), request, number == 0))
        });
        let responses = sent
            .map(|sent| async {
                let (sent, response, _route) = sent?;
                sent.wait_for_response(response).await
            })
            .buffered(IN_FLIGHT_MAX)
            .boxed();
        std::future::ready(Ok(responses)).boxed()
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(self.retries.clone().of(self.target.host())))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        let _pending = self
            .state
            .upgrade()
            .map(|it| it.election.track_vote_request());
        self.request_vote(PeerRequestKind::Vote, &request.into(), VOTE_TIMEOUT)
            .await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        self.request_vote(PeerRequestKind::PreVote, &request.into(), option.hard_ttl())
            .await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SegmentSnapshot>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let body = wire::encode_snapshot_request(&vote, &snapshot.snapshot);
        let sending = async {
            let (link, kind) = (self.link(Channel::Bulk)?, PeerRequestKind::Snapshot);
            let response = link.request_in_pieces(kind, self.group, body, DATA_TIMEOUT);
            response.await.map_err(|error| unreachable(&error))
        };
        let answer = tokio::select! {
            closed = cancel => return Err(closed.into()),
            answer = sending => answer,
        };
        let response =
            answer.and_then(|answer| wire::decode_snapshot_response(answer).map_err(malformed));
        if response.as_ref().is_ok_and(|it| it.vote != vote)
            && let Some(partition) = self.state.upgrade().and_then(ReplicaState::partition)
        {
            partition.prepare_to_step_down(vote.leader_id.term.0).await;
        }
        response
            .map_err(|error| StreamingError::Unreachable(Unreachable::new(&AnyError::new(&error))))
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<TransferLeaderResponse<TypeConfig>> {
        let body = vec![wire::encode_transfer_request(&request)];
        let within = option.soft_ttl();
        let response = self
            .request(PeerRequestKind::TransferLeader, body, within)
            .await?;
        wire::decode_transfer_response(response).map_err(malformed)
    }
}

#[cfg(test)]
mod tests;
