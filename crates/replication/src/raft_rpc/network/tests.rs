//! Tests of the client for a group's other members.

use std::collections::BTreeSet;

use openraft::vote::RaftVote as _;
use ottla_storage::LogId;
use ottla_storage::LogIndex;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::*;
use crate::entry::{LogEntry, Payload};
use crate::raft_rpc::commit_delay::COMMIT_DELAY;
use crate::types::{LeaderId, Term, to_raft_log_id};

const TERM: i32 = 9;

/// An append request with entries of these indexes, or with only a commit index.
fn request(indexes: std::ops::Range<u64>) -> AppendEntriesRequest<TypeConfig> {
    let id = |index| {
        to_raft_log_id(LogId {
            term: LeaderEpoch(TERM),
            index: LogIndex(index),
        })
    };
    let leader = LeaderId {
        term: Term(LeaderEpoch(TERM)),
        voted_for: RaftNodeId(1),
    };
    let entries = indexes.clone();
    AppendEntriesRequest {
        vote: Vote::from_leader_id(leader, true),
        prev_log_id: Some(id(indexes.start - 1)),
        entries: entries
            .map(|index| LogEntry::new(id(index), Payload::Blank))
            .collect(),
        leader_commit: Some(id(indexes.start - 1)),
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_index_is_held_back_until_entries_carry_it() {
    let (send, input) = mpsc::unbounded_channel();
    let requests = stream::unfold(input, async |mut input: mpsc::UnboundedReceiver<_>| {
        Some((input.recv().await?, input))
    });
    let mut sent = Box::pin(delay_commits(Box::pin(requests)));
    let begun = Instant::now();
    // What the peer has must be determined at once.
    send.send(request(5..5)).unwrap();
    assert!(sent.next().await.unwrap().entries.is_empty());
    assert_eq!(begun.elapsed(), Duration::ZERO);
    // Entries are never held back, and replace a request that is.
    send.send(request(6..6)).unwrap();
    send.send(request(6..8)).unwrap();
    assert_eq!(sent.next().await.unwrap().entries.len(), 2);
    assert_eq!(begun.elapsed(), Duration::ZERO);
    // Of several commit indexes only the newest is sent, after the delay.
    send.send(request(8..8)).unwrap();
    send.send(request(9..9)).unwrap();
    let newest = sent.next().await.unwrap();
    assert_eq!(newest.prev_log_id, request(9..9).prev_log_id);
    assert_eq!(begun.elapsed(), COMMIT_DELAY);
    // At the end of the stream nothing is held back.
    send.send(request(10..10)).unwrap();
    drop(send);
    assert!(sent.next().await.is_some());
    assert!(sent.next().await.is_none());
}

#[test]
fn a_response_renews_the_lease_from_when_its_request_was_sent() {
    let heard = Arc::new(LeaseTracker::default());
    let sent = |target, at| InFlightAppend {
        state: Weak::new(),
        target: RaftNodeId(target),
        term: LeaderEpoch(TERM),
        at,
        prev: None,
        last: None,
        committed: None,
        lease_tracker: Arc::clone(&heard),
    };
    let voters = [BTreeSet::from([1, 2, 3].map(RaftNodeId))];
    let since = || heard.majority_acked_since(LeaderEpoch(TERM), RaftNodeId(1), &voters);
    let (old, new) = (Duration::from_secs(1), Duration::from_secs(2));
    let rejection = AppendResponse::HigherVote(request(1..1).vote);
    sent(2, new)
        .accept_response(wire::encode_append_response(&rejection))
        .unwrap()
        .unwrap_err();
    assert_eq!(since(), None);
    let accepted = wire::encode_append_response(&AppendResponse::Success);
    sent(2, old)
        .accept_response(accepted.clone())
        .unwrap()
        .unwrap();
    assert_eq!(since(), Some(old));
    sent(2, new).accept_response(accepted).unwrap().unwrap();
    assert_eq!(since(), Some(new));
}

#[test]
fn an_impossible_response_is_ignored() {
    let heard = Arc::new(LeaseTracker::default());
    let id = |term, index| {
        Some(to_raft_log_id(LogId {
            term,
            index: LogIndex(index),
        }))
    };
    let answered = |prev, response: AppendResponse| {
        let sent = InFlightAppend {
            state: Weak::new(),
            target: RaftNodeId(2),
            term: LeaderEpoch(TERM),
            at: Duration::ZERO,
            prev,
            last: id(LeaderEpoch(TERM), 20),
            committed: None,
            lease_tracker: Arc::clone(&heard),
        };
        sent.accept_response(wire::encode_append_response(&response))
            .is_ok()
    };
    let prev = id(LeaderEpoch(TERM), 10);
    assert!(answered(prev, AppendResponse::Conflict));
    assert!(!answered(None, AppendResponse::Conflict));
    let mut vote = request(1..1).vote;
    assert!(answered(prev, AppendResponse::HigherVote(vote)));
    vote.leader_id.term = Term(LeaderEpoch(TERM - 1));
    assert!(!answered(prev, AppendResponse::HigherVote(vote)));
}
