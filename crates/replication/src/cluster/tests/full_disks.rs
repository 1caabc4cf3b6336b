//! Followers on full disks.

use ottla_protocol::Offset;
use ottla_storage::{DiskSpace, NoRoom};

use super::*;
use crate::testing::{NOW_MS, RESERVE_BYTES};

/// Acts as another program that leaves this much of a broker's disk free, or that frees all of it.
fn leave_free(harness: &ClusterHarness, id: i32, bytes: Option<u64>) -> DiskSpace {
    let (disk, dir) = (&harness.disks[&id], &harness.nodes[&id].dir);
    let capacity = bytes.map(|it| disk.used_bytes() + it);
    disk.set_faults(|faults| faults.capacity_bytes = capacity);
    dir.free_space().unwrap();
    dir.probe().space()
}

async fn start() -> (ClusterHarness, Partition, [i32; 2]) {
    let harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    harness.produce(1, "first").await;
    harness.frames(1).await;
    let partition = harness.nodes[&leader].partitions[&1].clone();
    (harness, partition, [leader % 3 + 1, (leader + 1) % 3 + 1])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_without_space_takes_no_records_but_can_delete_and_catch_up() {
    let (harness, leader, [full, _]) = start().await;
    let follower = &harness.nodes[&full].partitions[&1];
    let has_first = || (follower.watermarks().high_watermark == Offset(1)).then_some(());
    until("the follower has the first record", has_first).await;
    assert_eq!(
        leave_free(&harness, full, Some(RESERVE_BYTES / 4)),
        DiskSpace::Exhausted
    );
    assert_eq!(harness.produce(1, "second").await, 1);
    let leader_start = leader.delete_records(Offset(2)).await.unwrap();
    harness.wait_for_checks().await;
    assert_eq!(follower.watermarks().log_end_offset, Offset(1));
    let freed = follower
        .free_space(NOW_MS, Some(leader_start))
        .await
        .unwrap();
    assert_eq!(
        freed,
        Some(Offset(1)),
        "it deletes only what it knows to be committed"
    );
    leave_free(&harness, full, None);
    let has_caught_up = || (follower.watermarks().log_start_offset == Offset(2)).then_some(());
    until("the follower has caught up", has_caught_up).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_followers_are_full_rejects_records_and_still_commits_a_deletion() {
    let (harness, leader, followers) = start().await;
    for id in followers {
        assert_eq!(
            leave_free(&harness, id, Some(RESERVE_BYTES * 3 / 4)),
            DiskSpace::Full
        );
    }
    until("the leader knows", || leader.check_room(1).err()).await;
    let rejected = leader.propose(batch("second"), None).await;
    assert_eq!(rejected, Err(NoRoom::DiskFull.into()));
    assert_eq!(leader.delete_records(Offset(1)).await.unwrap(), Offset(1));
    leave_free(&harness, followers[0], None);
    until("the leader accepts records", || leader.check_room(1).ok()).await;
    assert_eq!(harness.produce(1, "second").await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_leader_serves_reads_while_its_only_follower_has_no_space_to_catch_up() {
    let (mut harness, _, [full, other]) = start().await;
    leave_free(&harness, full, Some(RESERVE_BYTES / 4));
    assert_eq!(harness.produce(1, "second").await, 1);
    let successor = harness.nodes[&other].partitions[&1].clone();
    let knows_commit = || (successor.watermarks().high_watermark == Offset(2)).then_some(());
    until("the successor knows the commit", knows_commit).await;
    harness.stop(6 - full - other).await;

    let is_announced = || {
        let leader = harness.nodes[&full].cluster.leader(1)?;
        (leader.node == NodeId(other) && successor.can_serve_reads()).then_some(())
    };
    until("the successor is announced", is_announced).await;
    assert!(!successor.can_serve_as_leader());
    assert_eq!(successor.watermarks().high_watermark, Offset(2));
    leave_free(&harness, full, None);
    assert_eq!(harness.produce(1, "third").await, 2);
}
