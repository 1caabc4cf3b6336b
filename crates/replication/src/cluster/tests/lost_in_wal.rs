//! Groups in which several replicas may have lost entries with damaged write-ahead logs.

use ottla_platform::disk::{Disk, OpenMode};

use super::*;

/// Leaves the mark that the replay of a damaged write-ahead log leaves.
fn put_in_doubt(harness: &ClusterHarness, id: i32) {
    let path = Path::new(DATA).join("topic1-0/truncated");
    let file = harness.disks[&id].open(&path, OpenMode::Create).unwrap();
    file.write_all_at(b"wal", 0).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_in_doubt_elect_the_longest_log_once_all_voters_have_answered() {
    let mut harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    let (behind, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    harness.produce(1, "first").await;
    harness.frames(1).await;
    harness.stop(behind).await;
    harness.produce(1, "second").await;
    for id in [other, leader] {
        harness.stop(id).await;
        put_in_doubt(&harness, id);
    }
    for id in [behind, other] {
        harness.restart(id).await;
    }
    harness.wait_for_checks().await;
    assert!(
        !harness.nodes[&other].partitions[&1]
            .state
            .catch_up
            .may_vote()
    );
    harness.restart(leader).await;
    assert_eq!(harness.produce(1, "third").await, 2, "no record is lost");
    harness.frames(1).await;
}
