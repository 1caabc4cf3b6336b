//! Leadership transfers to a successor that does not take over.

use ottla_platform::disk::{Disk, OpenMode};

use super::*;
use crate::codec::decode_vote;
use crate::witness::{LeadershipEnded, hold_back};

/// The files of the only partition's log on a broker's disk.
fn files_of(disk: &SimDisk) -> BTreeMap<std::path::PathBuf, Vec<u8>> {
    let directory = Path::new(DATA).join("topic1-0");
    let names = disk.read_dir(&directory).unwrap().into_iter();
    let paths = names.map(|entry| directory.join(entry.name));
    let read = paths.map(|path| (path.clone(), disk.contents(&path).unwrap()));
    read.collect()
}

/// Restores the log's files.
fn put_back(disk: &SimDisk, files: BTreeMap<std::path::PathBuf, Vec<u8>>) {
    for path in files_of(disk).into_keys() {
        disk.remove_file(&path).unwrap();
    }
    for (path, contents) in files {
        let file = disk.open(&path, OpenMode::Create).unwrap();
        file.write_all_at(&contents, 0).unwrap();
    }
}

/// After an asynchronous flush and a power failure, the successor has lost entries that it had
/// acknowledged, and no other replica votes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_to_a_successor_that_lost_entries_times_out() {
    let mut harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    let others: Vec<i32> = ALL.into_iter().filter(|id| *id != leader).collect();
    let (successor, third) = (others[0], others[1]);
    harness.set_members(1, &[leader, successor]);
    harness.wait_for_members(1, &[leader, successor]).await;
    harness.stop(third).await;
    harness.produce(1, "a").await;
    harness.frames(1).await;
    let before = files_of(&harness.disks[&successor]);
    harness.produce(1, "b").await;
    let acknowledged = harness.frames(1).await;

    // Wait until nothing is left to send, so that the successor is not sent anything again.
    harness.wait_for_checks().await;
    harness.stop(successor).await;
    let partition = &harness.nodes[&leader].partitions[&1];
    partition.transfer_leadership(NodeId(successor)).await;
    // The leader may have stepped down before this is checked.
    let has_timed_out = || partition.is_transfer_stuck() || !partition.is_leader();
    until("the transfer times out", || has_timed_out().then_some(())).await;
    put_back(&harness.disks[&successor], before);
    harness.restart(successor).await;

    harness.produce(1, "c").await;
    assert!(harness.frames(1).await.starts_with(&acknowledged));
}

/// Another replica may still lead an earlier term. It has to give that up when it hears of this vote, and would not
/// if the vote were for itself.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_steps_down_without_voting_for_another_replica() {
    let mut harness = ClusterHarness::start(1).await;
    harness.produce(1, "a").await;
    let leader = harness.leader(1).await;
    let others: Vec<i32> = ALL.into_iter().filter(|id| *id != leader).collect();
    for other in &others {
        harness.stop(*other).await;
    }
    let partition = harness.nodes[&leader].partitions[&1].clone();
    partition
        .step_down(LeaderEpoch(partition.leader_epoch().0 + 1))
        .await;
    let vote = decode_vote(&partition.log().read_vote().unwrap()).unwrap();
    assert_eq!(NodeId(vote.leader_id.voted_for.0), NodeId::NONE);

    harness.restart(others[0]).await;
    harness.produce(1, "b").await;
    harness.frames(1).await;
    assert_eq!(values(&partition), ["a", "b"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_former_leader_does_not_send_the_entries_that_it_held_back_from_a_witness() {
    let harness = ClusterHarness::start(1).await;
    let leader = &harness.nodes[&harness.leader(1).await].partitions[&1];
    let (term, uncommitted) = (leader.leader_epoch(), LogIndex(1_000));
    let held_back = || {
        hold_back(
            &leader.state,
            term,
            uncommitted,
            NodeId(2),
            |_| true,
            |_| true,
        )
    };
    assert_eq!(held_back().await, Ok(()));
    leader.step_down(LeaderEpoch(term.0 + 1)).await;
    assert_eq!(held_back().await, Err(LeadershipEnded));
}
