//! Handles the Raft requests of other brokers.

use bytes::Bytes;
use futures::FutureExt;
use futures::future::join;
use openraft::entry::RaftEntry;
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest};
use ottla_platform::planted::PlantedBug;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;
use ottla_storage::{LogId, SegmentSnapshot};
use tokio::task::coop::unconstrained;

use super::wire::{self, AppendResponse, MalformedMessage, PeerVoteRequest};
use crate::direct::{self, RaftTurn};
use crate::gaps::{skips_indexes, split_at_divergence};
use crate::log_conflict::{find_conflict, find_conflict_in_snapshot, find_later_term, has_entry};
use crate::partition::Partition;
use crate::replica::{FirstInOrder, record_caught_up};
use crate::snapshot::to_raft_snapshot;
use crate::transport::{PeerError, PeerRequestKind, ResponseFuture};
use crate::type_config::TypeConfig;
use crate::types::{Term, Vote, next_index_after, to_log_id, to_raft_log_id};

enum RaftRequest {
    Append(AppendEntriesRequest<TypeConfig>),
    Vote(PeerVoteRequest),
    PreVote(PeerVoteRequest),
    Snapshot(Vote, SegmentSnapshot),
    Transfer(TransferLeaderRequest<TypeConfig>),
}

/// Passes a request to a replica's group. Requests keep their order if each result is polled before the next call;
/// `None` if requests of this kind do not belong to Raft.
pub(crate) fn handle_raft_request(
    partition: Partition,
    kind: PeerRequestKind,
    body: Bytes,
) -> Option<ResponseFuture> {
    let mut request = match decode_request(kind, body)? {
        Ok(request) => request,
        Err(MalformedMessage) => {
            tracing::warn!(
                ?kind,
                "Received a malformed or corrupt message from another broker and rejected it; if this \
                 recurs, check the brokers' Ottla versions, memory and network"
            );
            return Some(std::future::ready(Err(PeerError::Malformed)).boxed());
        }
    };
    let is_slow = match &mut request {
        RaftRequest::Append(request) => {
            let success = wire::encode_append_response(&AppendResponse::Success);
            if let Some(response) = direct::handle_request(&partition, request, success) {
                return Some(response);
            }
            skips_indexes(&request.entries)
        }
        RaftRequest::Snapshot(..) => true,
        RaftRequest::Vote(_) | RaftRequest::PreVote(_) | RaftRequest::Transfer(_) => {
            return Some(unconstrained(execute(partition, request, None)).boxed());
        }
    };
    let order = partition.state.append_order.clone();
    let executing = move |place| execute(partition, request, Some(place));
    Some(order.run(is_slow, executing))
}

/// The term that the sender of a pre-vote is in; `None` if the request is malformed.
pub(crate) fn term_before_pre_vote(body: &Bytes) -> Option<LeaderEpoch> {
    let asked = wire::decode_vote_request(body.clone()).ok()?;
    Some(LeaderEpoch(asked.vote.leader_id().term.0.0.checked_sub(1)?))
}

fn decode_request(
    kind: PeerRequestKind,
    body: Bytes,
) -> Option<Result<RaftRequest, MalformedMessage>> {
    Some(match kind {
        PeerRequestKind::Append => wire::decode_append_request(body).map(RaftRequest::Append),
        PeerRequestKind::Vote => wire::decode_vote_request(body).map(RaftRequest::Vote),
        PeerRequestKind::PreVote => wire::decode_vote_request(body).map(RaftRequest::PreVote),
        PeerRequestKind::Snapshot => wire::decode_snapshot_request(body)
            .map(|(vote, boundary)| RaftRequest::Snapshot(vote, boundary)),
        PeerRequestKind::TransferLeader => {
            wire::decode_transfer_request(body).map(RaftRequest::Transfer)
        }
        PeerRequestKind::AppendBundle
        | PeerRequestKind::Piece
        | PeerRequestKind::Heartbeat
        | PeerRequestKind::Metadata
        | PeerRequestKind::Transactions
        | PeerRequestKind::Share
        | PeerRequestKind::StartTransfer
        | PeerRequestKind::Quota
        | PeerRequestKind::Outline
        | PeerRequestKind::FetchFrames
        | PeerRequestKind::CompactedOffset => return None,
    })
}

/// Whether the sender only wants to know this replica's term: nobody votes in the first one.
fn asks_for_term(request: &RaftRequest) -> bool {
    matches!(request, RaftRequest::Vote(asked) if asked.vote.leader_id().term == Term::default())
}

/// Whether a replica may handle a request. One that has lost its vote or entries, or that has not caught up with a forced
/// leader, must not help anybody to a majority.
fn takes_part(partition: &Partition, request: &RaftRequest) -> bool {
    let (state, log) = (&partition.state, partition.log());
    let is_allowed = match request {
        RaftRequest::Append(AppendEntriesRequest { vote, .. }) | RaftRequest::Snapshot(vote, _) => {
            return partition.may_follow(vote);
        }
        RaftRequest::Vote(asked) | RaftRequest::PreVote(asked) => {
            state.catch_up.may_vote_for(asked.last_log_id) && !state.forced_term.is_ahead_of(log)
        }
        RaftRequest::Transfer(_) => {
            state.catch_up.may_vote() && !state.forced_term.is_ahead_of(log)
        }
    };
    (is_allowed && !log.vote_may_be_stale()) || asks_for_term(request)
}

impl Partition {
    /// See [`takes_part`].
    pub(crate) fn may_follow(&self, vote: &Vote) -> bool {
        vote.leader_id().term.0 >= self.state.forced_term.get()
            && self.state.conflicting_entry.get().is_none()
            && !self.log().vote_may_be_stale()
    }
}

/// The turn of a request. If the connection drops the request, openraft may still have it, so the turn ends later.
struct RequestTurn<'a>(&'a Partition, Option<RaftTurn>);

impl Drop for RequestTurn<'_> {
    fn drop(&mut self) {
        if let Some(turn) = self.1.take() {
            self.0.end_turn_later(turn);
        }
    }
}

/// `place` keeps later requests from changing the log until openraft has this one.
async fn execute(
    partition: Partition,
    request: RaftRequest,
    place: Option<FirstInOrder>,
) -> Result<Bytes, PeerError> {
    let raft = &partition.raft;
    let lacks_room =
        matches!(&request, RaftRequest::Append(it) if !partition.has_room_for(&it.entries));
    if !takes_part(&partition, &request) || lacks_room {
        return Err(PeerError::Unavailable);
    }
    // During a leadership transfer the leader itself asks for votes, and no longer relies on its lease.
    if let RaftRequest::Vote(asked) | RaftRequest::PreVote(asked) = &request
        && !asked.overrides_lease
        && partition.may_be_bound_by_lease()
    {
        return Err(PeerError::LeaderAlive);
    }
    if let RaftRequest::Append(AppendEntriesRequest { vote, .. }) | RaftRequest::Snapshot(vote, _) =
        &request
    {
        partition.state.leadership.promise_to(vote);
    }
    let turn = match request {
        RaftRequest::Append(_) => Some(partition.take_turn_to_append()),
        RaftRequest::Snapshot(..) | RaftRequest::Transfer(_) => Some(partition.take_raft_turn()),
        RaftRequest::Vote(_) | RaftRequest::PreVote(_) => None,
    };
    let mut turn = RequestTurn(&partition, turn);
    match request {
        RaftRequest::Append(request) => append(&partition, request, place, &mut turn.1).await,
        RaftRequest::Vote(request) => {
            let candidate = request.vote;
            let mut response = partition.answer_vote(request).await.map_err(stopped)?;
            let is_same_term = response.vote.leader_id().term == candidate.leader_id().term;
            if is_same_term && PlantedBug::DoubleVote.is_active() {
                (response.vote, response.vote_granted) = (candidate, true);
            }
            Ok(wire::encode_vote_response(&response))
        }
        RaftRequest::PreVote(request) => Ok(wire::encode_vote_response(
            &partition.answer_pre_vote(&request),
        )),
        RaftRequest::Snapshot(vote, boundary) => {
            let term = vote.leader_id().term.0;
            if term >= partition.leader_epoch()
                && let Some(theirs) = find_conflict_in_snapshot(partition.log(), &boundary)
            {
                partition.stop_for_conflict(theirs, term);
                return Err(PeerError::Stopped);
            }
            if let Some(theirs) = find_later_term(partition.log(), &boundary) {
                // The mismatch truncates the log from that entry on.
                let probe = AppendEntriesRequest {
                    vote,
                    prev_log_id: Some(to_raft_log_id(theirs)),
                    entries: Vec::new(),
                    leader_commit: None,
                };
                let _ = raft.append_entries(probe).await.map_err(stopped)?;
            }
            // Installing a snapshot empties the log, which may continue after it. In that case the snapshot's
            // last entry is reported as committed, which leaves nothing to install.
            let is_in_log = |last: &LogId| has_entry(partition.log(), *last);
            if let Some(last) = boundary.last.filter(is_in_log).map(to_raft_log_id) {
                let commit = AppendEntriesRequest {
                    vote,
                    prev_log_id: Some(last),
                    entries: Vec::new(),
                    leader_commit: Some(last),
                };
                // If this is rejected for its vote, the snapshot is rejected too.
                let _ = raft.append_entries(commit).await.map_err(stopped)?;
            }
            let snapshot = to_raft_snapshot(boundary).map_err(|_| PeerError::Malformed)?;
            partition.wait_for_placeholders().await;
            let installed = raft.install_full_snapshot(vote, snapshot).await;
            Ok(wire::encode_snapshot_response(&installed.map_err(stopped)?))
        }
        RaftRequest::Transfer(request) if NodeId(request.to_node_id().0).is_witness() => {
            Err(PeerError::Unsupported)
        }
        RaftRequest::Transfer(mut request) => {
            // openraft would wait for the last entry to be written here, which does not happen again if it
            // was there at the start. The voters check that this log is as up to date as the leader's.
            let last = request.last_log_id().map(to_log_id);
            if last.is_some() && last <= partition.state.last_at_open {
                let (leader, me) = (*request.from_leader(), *request.to_node_id());
                request = TransferLeaderRequest::new(leader, me, None);
            }
            let response = raft.handle_transfer_leader(request).await;
            Ok(wire::encode_transfer_response(&response.map_err(stopped)?))
        }
    }
}

/// Ends `turn` when openraft has responded.
async fn append(
    partition: &Partition,
    mut request: AppendEntriesRequest<TypeConfig>,
    place: Option<FirstInOrder>,
    turn: &mut Option<RaftTurn>,
) -> Result<Bytes, PeerError> {
    let (vote, committed) = (request.vote, request.leader_commit);
    let term = vote.leader_id().term;
    let last = request.entries.last().map(RaftEntry::log_id);
    let next_index = next_index_after(last.or(request.prev_log_id).as_ref());
    if skips_indexes(&request.entries) {
        Box::pin(fit_gaps_to_log(partition, &mut request)).await?;
    }
    if term.0 >= partition.leader_epoch()
        && let Some(theirs) = find_conflict(partition.log(), &request)
    {
        partition.stop_for_conflict(theirs, term.0);
        return Err(PeerError::Stopped);
    }
    // Applying would wait for a repair. If the others have purged those entries, their snapshot would wait behind it.
    if request.entries.is_empty()
        && partition.log().state().last == partition.state.last_at_open
        && partition.state.log_failures.is_corrupt_since_start().await
    {
        request.leader_commit = None;
    }
    // The first poll hands the request over.
    let appending = partition.raft.append_entries(request);
    let (result, ()) = join(appending, async move { drop(place) }).await;
    let response = AppendResponse::from(result.map_err(stopped)?);
    let catch_up = &partition.state.catch_up;
    if response == AppendResponse::Success && catch_up.log_matched(term, next_index, committed) {
        tokio::spawn(record_caught_up(partition.log().clone(), next_index));
    }
    if let Some(turn) = turn.take().filter(|_| response == AppendResponse::Success) {
        partition.follow(&turn, &vote, next_index);
    }
    Ok(wire::encode_append_response(&response))
}

/// Gives the request an entry at the index from which openraft has to truncate and append. See [`crate::gaps`].
async fn fit_gaps_to_log(
    partition: &Partition,
    request: &mut AppendEntriesRequest<TypeConfig>,
) -> Result<(), PeerError> {
    // Once this replica follows the sender, it appends nothing of its own without a higher vote, with which it
    // rejects the request.
    let follow = AppendEntriesRequest {
        vote: request.vote,
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    };
    let _ = partition
        .raft
        .append_entries(follow)
        .await
        .map_err(stopped)?;
    // The log itself may lack changes that openraft has already accepted.
    let ids = partition.raft.with_raft_state(|it| it.log_ids.clone());
    let ids = ids.await.map_err(stopped)?;
    let is_purged = |id: LogId| ids.purged().is_some_and(|it| id.index.0 < it.index);
    split_at_divergence(&mut request.entries, |id| {
        is_purged(id) || ids.get(id.index.0) == Some(to_raft_log_id(id))
    });
    Ok(())
}

fn stopped<E>(_: E) -> PeerError {
    PeerError::Stopped
}
