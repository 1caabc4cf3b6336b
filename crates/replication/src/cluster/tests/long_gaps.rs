//! Logs with billions of indexes in their gaps. Work for each index would keep these tests from ending.

use openraft::storage::RaftLogReader;
use ottla_storage::{EntryKind, Log, LogId, OnCorruption, PartitionIdentity, RaftOnly};

use super::*;
use crate::codec::encode_vote;
use crate::encode_members;
use crate::gaps::end_of;
use crate::log_store::LogStore;
use crate::types::{RaftNodeId, Term, Vote};

const TERM: LeaderEpoch = LeaderEpoch(1);
/// More frames than fit into one request.
const GAPS: usize = 400;
const GAP_INDEXES: u32 = 100_000_000;

fn next_id(log: &Log) -> LogId {
    LogId {
        term: TERM,
        index: log.state().next_index,
    }
}

fn append_gap(log: &Log, indexes: u32) {
    let start = log.state().log_end_offset;
    let offsets = start..Offset(start.0 + i64::from(indexes));
    log.append_gap(next_id(log), indexes, offsets, 0).unwrap();
}

/// Writes a broker's log of a group whose only voter is broker 1: gaps, each followed by a batch, and then what `more`
/// appends.
async fn write_log(harness: &ClusterHarness, id: i32, more: impl FnOnce(&Log)) {
    let spec = spec(1, vec![harness.keys[&1]]);
    let identity = PartitionIdentity {
        topic_id: spec.topic_id.0,
        partition: 0,
        group_id: 1,
    };
    let dir = &harness.nodes[&id].dir;
    let (log, _) = Log::open(dir, "topic1-0", identity, spec.config, OnCorruption::Reject).unwrap();
    let members = RaftOnly::Membership(encode_members(&spec.replicas));
    log.append_raft_only(
        LogId {
            term: LeaderEpoch(0),
            index: LogIndex::ZERO,
        },
        &members,
    );
    log.append_raft_only(next_id(&log), &RaftOnly::Blank);
    for number in 0..GAPS {
        append_gap(&log, GAP_INDEXES);
        log.append_leader(next_id(&log), batch(&number.to_string()), None, 0);
    }
    more(&log);
    log.submit(Box::new(drop));
    let vote = encode_vote(&Vote::new_committed(Term(TERM), RaftNodeId(1)));
    let (done, saved) = oneshot::channel();
    log.save_vote(vote, Box::new(move |result| drop(done.send(result))));
    saved.await.unwrap().unwrap();
    log.close().unwrap();
}

/// Broker 1 leads that group.
async fn with_a_long_history() -> (ClusterHarness, Partition) {
    let mut harness = ClusterHarness::start(0).await;
    write_log(&harness, 1, |_| ()).await;
    let mut sole = spec(1, vec![harness.keys[&1]]);
    sole.start = ReplicaStart::Existing;
    let leader = harness.open(1, sole).await;
    (harness, leader)
}

fn added(replicas: Vec<ReplicaKey>) -> PartitionSpec {
    PartitionSpec {
        start: ReplicaStart::Added,
        ..spec(1, replicas)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_replicas_get_the_same_frames_and_can_lead() {
    let (mut harness, first) = with_a_long_history().await;
    for id in [2, 3] {
        let all = ALL.map(|id| harness.keys[&id]);
        harness.open(id, added(all.into())).await;
    }
    harness.set_members(1, &ALL);
    harness.wait_for_members(1, &ALL).await;
    assert!(harness.frames(1).await.len() > 2 * GAPS);
    let (end, expected) = (first.log().state().log_end_offset, values(&first));
    assert_eq!(expected.len(), GAPS);
    harness.stop(1).await;
    let leader = harness.leader(1).await;
    assert_eq!(values(&harness.nodes[&leader].partitions[&1]), expected);
    assert_eq!(harness.produce(1, "later").await, end.0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_witness_gets_a_frame_for_each_frame_of_the_leader() {
    let (harness, leader) = with_a_long_history().await;
    let witness = ReplicaKey {
        node: NodeId(3).witness(),
        ..harness.keys[&3]
    };
    let voters = vec![harness.keys[&1], witness];
    let witnesses = harness.nodes[&3].groups.for_witnesses();
    let witness = witnesses.open(added(voters.clone())).await.unwrap();
    let (groups, held) = (&harness.nodes[&1].groups, AssignmentValidity::Always);
    groups.set_members(&leader, voters.clone(), Vec::new(), held);
    let entries = |it: &Partition| it.log().entries(LogIndex::ZERO..LogIndex::MAX).unwrap();
    let has_all = || {
        let is_voter = leader.has_committed_members(&voters);
        (is_voter && witness.log().state().last == leader.log().state().last).then_some(())
    };
    until("the witness has all entries", has_all).await;
    assert_eq!(entries(&witness).len(), entries(&leader).len());
    assert!(
        entries(&witness)
            .iter()
            .all(|it| it.kind != EntryKind::Batch)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_for_a_follower_is_limited_by_frames_and_ends_with_a_whole_gap() {
    let (_harness, leader) = with_a_long_history().await;
    let mut store = LogStore(Arc::clone(&leader.state), None);
    let probe = store.limited_get_log_entries(1, 9).await.unwrap();
    let last = probe.last().unwrap();
    assert_eq!((probe.len(), last.id().index.0), (3, 8));
    assert_eq!(end_of(last).0, 2 + u64::from(GAP_INDEXES));
    let end = leader.log().state().next_index.0;
    let entries = store.limited_get_log_entries(0, end).await.unwrap();
    assert!((4..=600).contains(&entries.len()), "{}", entries.len());
}

/// As after a crash that came before the replica recorded what is committed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_applies_the_log_up_to_its_last_gap_and_no_further() {
    let mut harness = ClusterHarness::start(0).await;
    let mut last_of_gap = None;
    let delete = |log: &Log, offset| {
        log.append_raft_only(next_id(log), &RaftOnly::LogStart { offset });
    };
    write_log(&harness, 2, |log| {
        delete(log, Offset(5));
        append_gap(log, GAP_INDEXES);
        last_of_gap = log.state().last;
        delete(log, Offset(9));
        // A witness has such a gap for an uncommitted batch.
        append_gap(log, 1);
    })
    .await;
    let all = ALL.map(|id| harness.keys[&id]);
    let replica = harness.open(2, added(all.into())).await;
    assert_eq!(replica.log().read_committed(), last_of_gap);
    let watermarks = replica.watermarks();
    assert_eq!(watermarks.log_start_offset, Offset(5));
    assert_eq!(watermarks.high_watermark.0, watermarks.log_end_offset.0 - 1);
}
