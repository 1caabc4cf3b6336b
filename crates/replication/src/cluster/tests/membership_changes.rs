//! Which membership changes a leader starts, and elections during a change.

use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use ottla_storage::LogId;

use super::*;
use crate::entry::{LogEntry, Payload};
use crate::types::{Membership, to_raft_log_id, to_raft_nodes};

/// The log directory of one of them may have been replaced since.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_members_that_founded_a_group_are_not_its_planned_ones() {
    let mut harness = ClusterHarness::start(0).await;
    let founders: Vec<ReplicaKey> = harness.keys.values().copied().collect();
    for id in ALL {
        let mut founded = spec(1, Vec::new());
        founded.start = ReplicaStart::Created(founders.clone());
        harness.open(id, founded).await;
    }
    harness.groups = 1;
    let leader = harness.leader(1).await;
    harness.wait_for_members(1, &ALL).await;
    let replica = harness.nodes[&leader].cluster.registry.get(1).unwrap();
    assert_eq!(replica.planned_members(), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_to_voters_without_a_live_majority_waits() {
    let mut harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    let [stopped, other] = [leader % 3 + 1, (leader + 1) % 3 + 1];
    harness.wait_for_members(1, &ALL).await;
    harness.stop(stopped).await;
    let cluster = harness.nodes[&leader].cluster.clone();
    let is_noticed = || (!cluster.is_alive(NodeId(stopped))).then_some(());
    until("the leader has noticed", is_noticed).await;
    harness.set_members(1, &[leader, stopped]);
    harness.wait_for_checks().await;
    harness.produce(1, "with the other one").await;
    harness.set_members(1, &[leader, other]);
    harness.wait_for_members(1, &[leader, other]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_voter_is_elected_before_it_knows_that_its_membership_is_committed() {
    let harness = lose_leader_while_third_voter_is_added(3).await;
    assert_eq!(harness.produce(1, "without the first").await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_candidate_counts_a_new_voter_before_it_knows_that_the_membership_is_committed() {
    let harness = lose_leader_while_third_voter_is_added(2).await;
    assert_eq!(harness.produce(1, "without the first").await, 1);
}

/// Brokers 1 and 2 vote, and broker 3 is a learner. Broker 1 leads and then stops. Its last request makes broker 3 a
/// voter, and reaches only the `informed` broker. That commits the change, but the broker does not learn this.
async fn lose_leader_while_third_voter_is_added(informed: i32) -> ClusterHarness {
    let mut harness = ClusterHarness::start(0).await;
    harness.start_with_one_replica().await;
    harness.produce(1, "alone").await;
    let keys = ALL.map(|id| harness.keys[&id]);
    let (voters, learners) = (keys[..2].to_vec(), keys[2..].to_vec());
    let leader = &harness.nodes[&1];
    let always = AssignmentValidity::Always;
    (leader.groups).set_members(&leader.partitions[&1], voters, learners, always);
    let is_applied = |node: &TestBroker| {
        let state = &node.partitions[&1].state;
        state.membership.voters().len() == 2 && !state.catch_up.is_pending()
    };
    let applied = || harness.nodes.values().all(is_applied).then_some(());
    until("all replicas have applied the two voters", applied).await;
    harness.stop(1).await;
    let partition = harness.nodes[&informed].partitions[&1].clone();
    let last = partition.log().state().last.unwrap();
    let index = last.index.next();
    let nodes = to_raft_nodes(&keys);
    let all_vote = Membership::new(vec![nodes.keys().copied().collect()], nodes).unwrap();
    let id = to_raft_log_id(LogId { index, ..last });
    let request = AppendEntriesRequest {
        vote: partition.saved_vote().unwrap(),
        prev_log_id: Some(to_raft_log_id(last)),
        entries: vec![LogEntry::new(id, Payload::Membership(all_vote))],
        leader_commit: Some(to_raft_log_id(last)),
    };
    let _turn = partition.take_turn_to_append();
    let appended = partition.raft.append_entries(request).await;
    assert!(appended.unwrap().is_ok());
    harness
}
