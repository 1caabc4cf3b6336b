//! Tests of a follower that receives a long gap, whatever its log has at those indexes.

use std::path::Path;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{join_all, maybe_done};
use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_protocol::types::{NodeId, TopicId};
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::{Frame, LogConfig, LogId, LogIndex, RaftOnly};
use uuid::Uuid;

use super::handle_raft_request;
use super::wire::{self, AppendResponse};
use crate::entry::{LogEntry, Payload};
use crate::testing::{manual_clock, new_log_dir};
use crate::transport::{PeerError, PeerRequestKind};
use crate::types::{RaftNodeId, Term, Vote, to_raft_log_id};
use crate::{Partition, PartitionSpec, RaftGroups, ReplicaKey, ReplicaStart, encode_members};

const LONG: u32 = 2_000_000_000;

/// A log of some leader.
#[derive(Clone, Default)]
struct History {
    frames: Vec<(LogId, Frame)>,
    next_index: LogIndex,
    next_offset: Offset,
    term: i32,
}

impl History {
    /// A group of three in its first term.
    fn new() -> History {
        let voters = [1, 2, 3].map(|id| ReplicaKey {
            node: NodeId(id),
            directory: Uuid::nil(),
        });
        let members = RaftOnly::Membership(encode_members(&voters));
        let founded = History::default().push(|id, at| Frame::raft_only(id, at, &members));
        founded.term(1)
    }

    fn push(mut self, frame: impl FnOnce(LogId, Offset) -> Frame) -> History {
        let id = LogId {
            term: LeaderEpoch(self.term),
            index: self.next_index,
        };
        let frame = frame(id, self.next_offset);
        self.next_index += u64::from(frame.index_count());
        self.next_offset = frame.header.next_offset();
        self.frames.push((id, frame));
        self
    }

    fn term(self, term: i32) -> History {
        History { term, ..self }.push(|id, at| Frame::raft_only(id, at, &RaftOnly::Blank))
    }

    fn batches(self, count: usize) -> History {
        let batch = |id: LogId, base_offset| {
            let mut builder = BatchBuilder::new(Compression::None);
            builder.push(7, None, Some(b"value"), &[]);
            let mut frame = Frame::from(builder.build().unwrap());
            frame.header.base_offset = base_offset;
            frame.header.partition_leader_epoch = id.term;
            frame
        };
        (0..count).fold(self, |history, _| history.push(batch))
    }

    fn gap(self, indexes: u32) -> History {
        self.push(|id, at| Frame::gap(id, indexes, at..Offset(at.0 + i64::from(indexes))))
    }

    fn last(&self) -> LogId {
        LogId {
            term: LeaderEpoch(self.term),
            index: self.next_index - 1,
        }
    }

    /// A request with the whole log.
    fn request(&self, is_committed: bool) -> Bytes {
        let entry = |(id, frame)| LogEntry::new(to_raft_log_id(id), Payload::Frame(frame));
        let request = AppendEntriesRequest {
            vote: Vote::new_committed(Term(LeaderEpoch(self.term)), RaftNodeId(1)),
            prev_log_id: None,
            entries: self.frames.iter().cloned().map(entry).collect(),
            leader_commit: is_committed.then(|| to_raft_log_id(self.last())),
        };
        wire::encode_append_request(request).concat().into()
    }
}

async fn follower() -> (RaftGroups, Partition) {
    let dir = new_log_dir(Path::new("/data"));
    let groups = RaftGroups::new(NodeId(2), dir, manual_clock(), None);
    let spec = PartitionSpec {
        topic: "events".into(),
        partition: 0,
        topic_id: TopicId(Uuid::from_u128(1)),
        group_id: 1,
        replicas: Vec::new(),
        start: ReplicaStart::Added,
        config: LogConfig::default(),
    };
    let partition = groups.open(spec).await.unwrap();
    (groups, partition)
}

/// Hands all requests over as a connection does, before openraft has seen the first. Returns the last response.
async fn receive(partition: &Partition, bodies: Vec<Bytes>) -> Result<AppendResponse, PeerError> {
    let responses = bodies.into_iter().map(|body| {
        let response = handle_raft_request(partition.clone(), PeerRequestKind::Append, body);
        let mut response = Box::pin(maybe_done(response.unwrap()));
        (&mut response).now_or_never();
        async move {
            (&mut response).await;
            response.as_mut().take_output().unwrap()
        }
    });
    let last = join_all(responses).await.pop().unwrap()?;
    Ok(wire::decode_append_response(last).unwrap())
}

async fn wait_until_applied(partition: &Partition, id: LogId) {
    let mut applied = partition.raft.watch_apply_progress();
    let id = Some(to_raft_log_id(id));
    applied.wait_until_ge(&id).await.unwrap();
}

/// `earlier` are the logs that the follower has received before. `kept` is the number of batches that it has of the gap.
async fn check(earlier: &[History], kept: usize) {
    let leader = History::new().gap(LONG).term(4).batches(1);
    let (groups, partition) = follower().await;
    let mut requests = Vec::from_iter(earlier.iter().map(|it| it.request(false)));
    // The second is a duplicate.
    requests.extend([leader.request(false), leader.request(true)]);
    let response = receive(&partition, requests).await;
    assert_eq!(response, Ok(AppendResponse::Success));
    wait_until_applied(&partition, leader.last()).await;
    let log = partition.log();
    assert_eq!(log.state().last, Some(leader.last()));
    assert_eq!(partition.watermarks().high_watermark, leader.next_offset);
    let terms = Vec::from_iter(log.terms().iter().map(|id| id.term.0));
    assert_eq!(terms, [0, 1, 4]);
    let entries = log.entries(LogIndex::ZERO..leader.next_index).unwrap();
    assert_eq!(entries.len(), leader.frames.len() + kept);
    groups.close(partition).await.unwrap();
}

#[tokio::test]
async fn an_empty_follower_appends_a_gap_as_one_frame() {
    check(&[], 0).await;
}

#[tokio::test]
async fn a_follower_whose_log_ends_in_a_gap_appends_the_rest() {
    for batches in [0, 1, 2, 9] {
        check(&[History::new().batches(batches)], batches).await;
    }
    for indexes in [5, LONG - 2, LONG - 1] {
        check(&[History::new().gap(indexes)], 1).await;
    }
}

#[tokio::test]
async fn a_follower_truncates_its_uncommitted_entries_within_a_gap() {
    for batches in [0, 1, 2, 9] {
        let common = History::new().batches(batches);
        let second = common.clone().term(2).batches(3);
        check(&[common, second.clone(), second.term(3)], batches).await;
    }
}

#[tokio::test]
async fn a_follower_finds_committed_entries_that_conflict_with_the_inside_of_a_gap() {
    let (groups, partition) = follower().await;
    let own = History::new().batches(3).term(2).batches(3);
    receive(&partition, vec![own.request(true)]).await.unwrap();
    wait_until_applied(&partition, own.last()).await;
    let leader = History::new().gap(LONG).term(4);
    let response = receive(&partition, vec![leader.request(true)]).await;
    assert_eq!(response, Err(PeerError::Stopped));
    assert!(partition.state.conflicting_entry.get().is_some());
    assert_eq!(partition.log().state().last, Some(own.last()));
    groups.close(partition).await.unwrap();
}

#[tokio::test]
async fn a_gap_from_a_former_leader_is_rejected() {
    let (groups, partition) = follower().await;
    let newer = History::new().batches(3).term(5);
    let requests = vec![newer.request(false), History::new().gap(LONG).request(true)];
    let response = receive(&partition, requests).await;
    assert!(matches!(response, Ok(AppendResponse::HigherVote(_))));
    assert_eq!(partition.log().state().last, Some(newer.last()));
    groups.close(partition).await.unwrap();
}

#[test]
fn a_gap_that_would_overflow_the_index_is_rejected() {
    let id = |before_end| LogId {
        term: LeaderEpoch(1),
        index: LogIndex::MAX - before_end,
    };
    let gap = Frame::gap(id(8), LONG, Offset(0)..Offset(1));
    let request = AppendEntriesRequest {
        vote: Vote::new_committed(Term(LeaderEpoch(1)), RaftNodeId(1)),
        prev_log_id: Some(to_raft_log_id(id(9))),
        entries: vec![LogEntry::new(to_raft_log_id(id(8)), Payload::Frame(gap))],
        leader_commit: None,
    };
    let body = wire::encode_append_request(request).concat();
    assert!(wire::decode_append_request(body.into()).is_err());
}
