//! The direct path of a follower: it appends the entries of the leader that it already follows, on the connection's task.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures::FutureExt;
use openraft::raft::AppendEntriesRequest;
use ottla_storage::{CheckedFrame, LogIndex, submit_together};
use tokio::sync::oneshot;

use super::bundle::split_bundle;
use super::handover::RaftTurn;
use super::rules::Leader;
use crate::entry::{LogEntry, Payload};
use crate::partition::Partition;
use crate::raft_rpc::decode_append_request;
use crate::transport::{PeerError, ResponseFuture};
use crate::type_config::TypeConfig;
use crate::types::{Vote, to_log_id};

/// The syncs that a response waits for. It is sent when the last reference is dropped, if all of them have succeeded.
struct PendingSyncs {
    missing: AtomicUsize,
    done: Option<oneshot::Sender<()>>,
}

impl PendingSyncs {
    /// Returns the response that `handle` has made, once the syncs that it has begun are complete.
    fn respond_after(handle: impl FnOnce(&Arc<PendingSyncs>) -> Bytes) -> ResponseFuture {
        let (done, synced) = oneshot::channel();
        let response = handle(&Arc::new(PendingSyncs {
            missing: AtomicUsize::new(0),
            done: Some(done),
        }));
        synced
            .map(|it| it.map(|()| response).map_err(|_| PeerError::Stopped))
            .boxed()
    }
}

impl Drop for PendingSyncs {
    fn drop(&mut self) {
        if let Some(done) = self.done.take().filter(|_| *self.missing.get_mut() == 0) {
            let _ = done.send(());
        }
    }
}

/// Handles the requests of a bundle that need no help from openraft, and declines the others. `find` returns the replica of
/// a group if it can take part.
pub(crate) fn handle_bundle(
    body: Bytes,
    find: impl Fn(u64) -> Option<Partition>,
) -> ResponseFuture {
    let Some(requests) = split_bundle(body) else {
        return std::future::ready(Err(PeerError::Malformed)).boxed();
    };
    PendingSyncs::respond_after(|syncs| {
        let handle = |(group, body)| {
            let found = find(group).zip(decode_append_request(body).ok());
            u8::from(found.is_some_and(|(it, mut request)| it.follow_directly(&mut request, syncs)))
        };
        submit_together(|| requests.into_iter().map(handle).collect())
    })
}

/// Handles a request that has come alone, and responds with `success`. Returns `None` if openraft has to handle it.
pub(crate) fn handle_request(
    partition: &Partition,
    request: &mut AppendEntriesRequest<TypeConfig>,
    success: Bytes,
) -> Option<ResponseFuture> {
    let mut is_handled = false;
    let response = PendingSyncs::respond_after(|syncs| {
        is_handled = partition.follow_directly(request, syncs);
        success
    });
    is_handled.then_some(response)
}

/// The frame of an entry if applying it only raises the high watermark.
fn plain_frame(entry: &LogEntry) -> Option<&CheckedFrame> {
    match &entry.payload {
        Payload::Received(frame) if entry.is_plain() => Some(frame),
        _ => None,
    }
}

impl Partition {
    /// openraft has accepted an append request during this turn, and has synced the log up to `end`.
    pub(crate) fn follow(&self, turn: &RaftTurn, vote: &Vote, end: LogIndex) {
        let identity = self.log().identity();
        let leader = Leader::of(vote).filter(|_| !identity.is_metadata() && !identity.is_witness());
        if let Some(leader) = leader.filter(|_| !self.state.catch_up.is_pending()) {
            let rules = &mut self.state.direct.state.lock().rules;
            rules.follow(leader, end, turn.interruptions);
        }
    }

    /// Returns `false` and leaves the request as it is if openraft has to handle it.
    fn follow_directly(
        &self,
        request: &mut AppendEntriesRequest<TypeConfig>,
        syncs: &Arc<PendingSyncs>,
    ) -> bool {
        let (state, log) = (&self.state, self.log());
        let previous = request.prev_log_id.as_ref().map(to_log_id);
        let Some((leader, previous)) = Leader::of(&request.vote).zip(previous) else {
            return false;
        };
        let is_plain = |it| plain_frame(it).is_some_and(|it| it.id().term == leader.term);
        if !request.entries.iter().all(is_plain)
            || !self.may_follow(&request.vote)
            || !self.has_room_for(&request.entries)
        {
            return false;
        }
        state.leadership.promise_to(&request.vote);
        let mut direct = state.direct.state.lock();
        let may_follow = |it: &_| direct.rules.may_follow(leader, previous, *it);
        let Some(before) = log
            .state()
            .last
            .filter(may_follow)
            .filter(|_| !state.direct.has_turns())
        else {
            return false;
        };
        debug_assert_eq!(
            self.saved_vote(),
            Some(request.vote),
            "a replica appends directly only for the leader that it has last accepted"
        );
        let matching = request.entries.last().map_or(previous, LogEntry::id);
        let (mut last, now_ms) = (before, state.clock.now_ms());
        let is_new = |it: &&CheckedFrame| it.id().index > before.index;
        for frame in request
            .entries
            .iter()
            .filter_map(plain_frame)
            .filter(is_new)
        {
            if log.append_follower(frame.clone(), now_ms).is_err() {
                // openraft gets the same error, and stops the group.
                direct.rules.followed(leader, (before, last), last, None);
                self.hand_over(&mut direct.rules);
                return false;
            }
            last = frame.id();
        }
        let leader_commit = request.leader_commit.as_ref().map(to_log_id);
        let committed = direct
            .rules
            .followed(leader, (before, last), matching, leader_commit);
        assert!(
            committed <= leader_commit,
            "a follower commits only what its leader has committed"
        );
        let committed = committed.and_then(|it| self.commit_directly(&mut direct.rules, it));
        let is_durable = direct.rules.is_durable(matching.index.next());
        drop(direct);
        if let Some((id, high_watermark)) = committed {
            state.commits.applied(id, high_watermark);
        }
        if !is_durable {
            self.sync_for(leader, last.index.next(), Arc::clone(syncs));
        }
        true
    }

    fn sync_for(&self, leader: Leader, end: LogIndex, syncs: Arc<PendingSyncs>) {
        syncs.missing.fetch_add(1, Ordering::Relaxed);
        let partition = self.clone();
        self.log().submit(Box::new(move |written: io::Result<()>| {
            if written.is_err() {
                // openraft gets the same error for the placeholders, and stops the group.
                return partition.stop_direct_appends();
            }
            partition
                .state
                .direct
                .state
                .lock()
                .rules
                .synced(leader, end);
            syncs.missing.fetch_sub(1, Ordering::Relaxed);
        }));
    }
}
