//! Replication, failover and changes of the members, without faults of the disks.

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_are_equal_and_all_brokers_know_leader_and_in_sync_replicas() {
    let harness = ClusterHarness::start(3).await;
    for group in 1..=3 {
        harness.leader(group).await;
        for number in 0..20 {
            assert_eq!(harness.produce(group, &number.to_string()).await, number);
        }
        harness.frames(group).await;
        let in_sync = || {
            let leader = harness.nodes[&1].cluster.leader(group)?;
            (leader.in_sync.len() == 3).then_some(())
        };
        until("all are in sync", in_sync).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_leader_is_replaced_and_returns_as_a_follower() {
    let mut harness = ClusterHarness::start(1).await;
    let mut expected = Vec::new();
    for round in 0..3 {
        let leader = harness.leader(1).await;
        for number in 0..5 {
            let value = format!("{round}-{number}");
            harness.produce(1, &value).await;
            expected.push(value);
        }
        harness.stop(leader).await;
        let value = format!("{round}-without-{leader}");
        harness.produce(1, &value).await;
        expected.push(value);
        assert_ne!(harness.leader(1).await, leader);
        harness.restart(leader).await;
    }
    harness.frames(1).await;
    for (id, node) in &harness.nodes {
        let partition = &node.partitions[&1];
        let log = partition.log().state();
        assert_eq!(values(partition), expected, "node {id}, {log:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_minority_acknowledges_nothing() {
    let mut harness = ClusterHarness::start(1).await;
    harness.produce(1, "before").await;
    let leader = harness.leader(1).await;
    let partition = harness.nodes[&leader].partitions[&1].clone();
    // Also after it was idle for longer than the lease.
    wait_until_lease_expires(&partition).await;
    assert!(partition.confirm_leadership().await);
    let others = ALL.into_iter().filter(|id| *id != leader);
    for id in others.collect::<Vec<_>>() {
        harness.stop(id).await;
    }
    let alone = partition.propose(batch("alone"), None);
    let answer = tokio::time::timeout(Duration::from_secs(2), alone).await;
    assert!(!matches!(answer, Ok(Ok(_))), "{answer:?}");
    assert_eq!(partition.watermarks().high_watermark, Offset(1));
    let resigned = || {
        harness.nodes[&leader]
            .cluster
            .leader(1)
            .is_none()
            .then_some(())
    };
    until("who hears no majority says that it leads no more", resigned).await;
    assert!(!partition.can_serve_as_leader() && !partition.confirm_leadership().await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_lags_behind_the_log_start_catches_up_from_a_snapshot() {
    let mut harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    let away = ALL.into_iter().find(|id| *id != leader).unwrap();
    harness.produce(1, "first").await;
    harness.frames(1).await;
    harness.stop(away).await;
    let long = "x".repeat(2_000);
    for _ in 0..40 {
        harness.produce(1, &long).await;
    }
    let leader = harness.leader(1).await;
    let partition = &harness.nodes[&leader].partitions[&1];
    partition.delete_records(Offset(35)).await.unwrap();
    assert!(partition.purge().await.unwrap());
    harness.restart(away).await;
    harness.produce(1, "last").await;
    let caught_up = || {
        let replica = &harness.nodes[&away].partitions[&1];
        (replica.watermarks().high_watermark == Offset(42)).then_some(())
    };
    until("the replica has caught up", caught_up).await;
    let replica = &harness.nodes[&away].partitions[&1];
    assert!(replica.watermarks().log_start_offset > Offset(1));
    assert_eq!(values(replica).last().unwrap(), "last");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_is_transferred_on_request() {
    let harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    harness.produce(1, "a").await;
    harness.frames(1).await;
    let successor = ALL.into_iter().find(|id| *id != leader).unwrap();
    let partition = &harness.nodes[&leader].partitions[&1];
    partition.transfer_leadership(NodeId(successor)).await;
    let handed = || {
        harness.nodes[&successor].partitions[&1]
            .is_leader()
            .then_some(())
    };
    until("the successor leads", handed).await;
    assert_eq!(harness.produce(1, "b").await, 1);
    harness.frames(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restarted_replica_that_has_caught_up_takes_over_on_request() {
    let mut harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    harness.produce(1, "a").await;
    harness.frames(1).await;
    let successor = ALL.into_iter().find(|id| *id != leader).unwrap();
    harness.stop(successor).await;
    harness.restart(successor).await;
    assert_eq!(harness.leader(1).await, leader);
    let is_heard = || {
        let is_alive = harness.nodes[&leader].cluster.is_alive(NodeId(successor));
        is_alive.then_some(())
    };
    until("it is heard again", is_heard).await;
    let next = &harness.nodes[&successor].partitions[&1];
    let deadline = Instant::now() + DEADLINE;
    while !next.is_leader() {
        assert!(Instant::now() < deadline, "it does not lead");
        // On a busy machine a request may get lost, or another broker may lead.
        for node in harness.nodes.values() {
            let asked = node.partitions[&1].transfer_leadership(NodeId(successor));
            asked.await;
        }
        let asked_at = Instant::now();
        while !next.is_leader() && asked_at.elapsed() < TRANSFER_RETRY_INTERVAL {
            sleep(Duration::from_millis(5)).await;
        }
    }
    assert_eq!(harness.leader(1).await, successor);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_grows_from_one_to_three_replicas_and_survives_the_loss_of_the_first() {
    let mut harness = ClusterHarness::start(0).await;
    harness.start_with_one_replica().await;
    assert_eq!(harness.produce(1, "alone").await, 0);
    harness.set_members(1, &ALL);
    harness.wait_for_members(1, &ALL).await;
    assert_eq!(harness.produce(1, "among three").await, 1);
    harness.frames(1).await;
    harness.stop(1).await;
    assert_eq!(harness.produce(1, "without the first").await, 2);
    harness.frames(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_moves_to_other_brokers_and_its_leader_transfers_leadership() {
    let mut harness = ClusterHarness::start(0).await;
    harness.start_with_one_replica().await;
    harness.produce(1, "on the first").await;
    harness.set_members(1, &[2, 3]);
    harness.wait_for_members(1, &[2, 3]).await;
    harness.stop(1).await;
    assert_eq!(harness.produce(1, "on the others").await, 1);
    harness.frames(1).await;
    // Back to one replica, which is the only leader from then on.
    harness.set_members(1, &[3]);
    harness.wait_for_members(1, &[3]).await;
    harness.stop(2).await;
    assert_eq!(harness.produce(1, "on the last").await, 2);
    let last = &harness.nodes[&3].partitions[&1];
    assert_eq!(
        values(last),
        ["on the first", "on the others", "on the last"]
    );
    assert!(last.is_sole_replica());
    harness.stop(3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_set_by_a_leader_apply_only_in_its_epoch() {
    let harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    harness.produce(1, "a").await;
    let epoch = harness.nodes[&leader].partitions[&1].leader_epoch();
    let others: Vec<i32> = ALL.into_iter().filter(|id| *id != leader).collect();
    harness.set_members_while(
        1,
        &others,
        AssignmentValidity::InLeaderEpoch(LeaderEpoch(epoch.0 - 1)),
    );
    harness.wait_for_checks().await;
    assert_eq!(harness.leader(1).await, leader, "it was to hand over");
    // It transfers leadership; no members are planned for its successor's epoch.
    harness.set_members_while(1, &others, AssignmentValidity::InLeaderEpoch(epoch));
    let gone = || (!harness.nodes[&leader].partitions[&1].is_leader()).then_some(());
    until("the leader has handed over", gone).await;
    harness.wait_for_checks().await;
    harness.wait_for_members(1, &ALL).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_on_an_emptied_disk_takes_no_part_until_it_is_added_again() {
    let mut harness = ClusterHarness::start(1).await;
    assert_eq!(harness.produce(1, "before").await, 0);
    harness.frames(1).await;
    harness.stop(3).await;
    assert_eq!(harness.produce(1, "without").await, 1);
    harness.restart_emptied(3, 33).await;
    // It must neither vote nor acknowledge, because it has lost its vote and its log.
    harness.wait_for_checks().await;
    let emptied = harness.nodes[&3].partitions[&1].clone();
    assert_eq!(emptied.log().state().last, None);
    assert!(emptied.log().read_vote().is_none());
    harness.stop(2).await;
    let alone = harness.nodes[&1].partitions[&1].propose(batch("alone"), None);
    let answer = tokio::time::timeout(Duration::from_secs(1), alone).await;
    assert!(!matches!(answer, Ok(Ok(_))), "{answer:?}");
    harness.restart(2).await;
    harness.set_members(1, &ALL);
    harness.wait_for_members(1, &ALL).await;
    let next = harness.produce(1, "taken in").await;
    harness.frames(1).await;
    harness.stop(1).await;
    assert_eq!(harness.produce(1, "the two").await, next + 1);
    harness.frames(1).await;
    assert_eq!(
        values(&harness.nodes[&3].partitions[&1])[..2],
        ["before", "without"]
    );
}
