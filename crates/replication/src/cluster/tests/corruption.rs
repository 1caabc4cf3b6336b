//! Replicas whose log on disk is corrupt.

use std::path::PathBuf;

use openraft::storage::RaftLogReader;
use ottla_platform::disk::{Disk, OpenMode};
use ottla_protocol::Offset;

use super::*;
use crate::entry::Payload;
use crate::log_store::LogStore;
use crate::scrubber::ScrubConfig;

/// Three replicas with so many records and a stopped follower, whose next start reads its whole log.
async fn with_a_follower_stopped(records: usize) -> (ClusterHarness, i32, Vec<Frame>) {
    let mut harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    for number in 0..records {
        harness.produce(1, &format!("record {number}")).await;
    }
    let frames = harness.frames(1).await;
    let follower = ALL.into_iter().find(|id| *id != leader).unwrap();
    harness.stop(follower).await;
    let end = Path::new(DATA).join("topic1-0").join("clean.end");
    harness.disks[&follower].remove_file(&end).unwrap();
    (harness, follower, frames)
}

fn log_of(harness: &ClusterHarness, id: i32) -> PathBuf {
    let directory = Path::new(DATA).join("topic1-0");
    let files = harness.disks[&id].read_dir(&directory).unwrap().into_iter();
    let mut logs = files
        .map(|file| file.name)
        .filter(|name| name.ends_with(".log"));
    directory.join(logs.next().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrupt_frames_are_repaired_from_another_replica() {
    let (mut harness, follower, frames) = with_a_follower_stopped(40).await;
    let log = log_of(&harness, follower);
    let before = harness.disks[&follower].contents(&log).unwrap();
    for byte in [70, 1_000, 2_000] {
        harness.disks[&follower].flip_bit(&log, byte, 3).unwrap();
    }
    harness.produce(1, "later").await;
    harness.restart(follower).await;
    let after = harness.frames(1).await;
    assert!(after.starts_with(&frames) && after.len() > frames.len());
    let now = harness.disks[&follower].contents(&log).unwrap();
    assert!(now.starts_with(&before));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_corrupt_replica_stays_offline_if_no_other_can_be_reached() {
    let (mut harness, follower, _) = with_a_follower_stopped(10).await;
    let log = log_of(&harness, follower);
    harness.disks[&follower].flip_bit(&log, 70, 3).unwrap();
    let before = harness.disks[&follower].contents(&log).unwrap();
    for id in ALL.into_iter().filter(|id| *id != follower) {
        harness.stop(id).await;
    }
    let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
    harness.groups = 0;
    harness.start_broker(follower, listener, None).await;
    let node = &harness.nodes[&follower];
    let mut spec = harness.spec(1);
    spec.start = ReplicaStart::Existing;
    let Err(error) = node.groups.open(spec).await else {
        panic!("a corrupt replica was opened");
    };
    assert!(error.is_retriable(), "{error}");
    assert_eq!(harness.disks[&follower].contents(&log).unwrap(), before);
}

/// Runs the scrubber of a broker.
fn scrub(harness: &ClusterHarness, id: i32, bytes_per_second: u64) -> tokio::task::JoinHandle<()> {
    let pace = ScrubConfig {
        interval: Duration::from_millis(50),
        bytes_per_second,
    };
    tokio::spawn(harness.nodes[&id].groups.scrubber().run(pace))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corruption_in_an_open_log_is_found_and_repaired() {
    let (mut harness, follower, _) = with_a_follower_stopped(40).await;
    harness.restart(follower).await;
    harness.frames(1).await;
    let log = log_of(&harness, follower);
    let before = harness.disks[&follower].contents(&log).unwrap();
    let scrubbing = scrub(&harness, follower, 100 << 20);
    // Bytes of records, a leader epoch, a length, an offset.
    for byte in [70, 12 + 75, 1_000, 75 + 9, 75 + 3] {
        harness.disks[&follower].flip_bit(&log, byte, 3).unwrap();
        let is_repaired = || {
            let now = harness.disks[&follower].contents(&log).unwrap();
            (now[..before.len()] == before).then_some(())
        };
        until("the log is repaired", is_repaired).await;
    }
    scrubbing.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_for_a_follower_does_not_wait_for_a_repair() {
    let (mut harness, replica, frames) = with_a_follower_stopped(10).await;
    harness.restart(replica).await;
    let (disk, log) = (&harness.disks[&replica], log_of(&harness, replica));
    let mut store = LogStore(
        Arc::clone(&harness.nodes[&replica].partitions[&1].state),
        None,
    );
    let byte_of_fourth = frames[..4].iter().map(Frame::size_bytes).sum::<usize>() as u64 - 2;
    // The second flip repairs the first.
    for expected in [&[(3, true)][..], &[(3, false), (4, false)]] {
        disk.flip_bit(&log, byte_of_fourth, 3).unwrap();
        let read = tokio::time::timeout(DEADLINE, store.limited_get_log_entries(3, 5)).await;
        let read = read.expect("the read ends").unwrap().into_iter();
        let read = read.map(|it| (it.id().index.0, matches!(it.payload, Payload::Unreadable)));
        assert_eq!(Vec::from_iter(read), expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_leader_fails_if_a_read_for_a_follower_finds_no_entry() {
    let harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    for replica in ALL {
        let mut store = LogStore(
            Arc::clone(&harness.nodes[&replica].partitions[&1].state),
            None,
        );
        let read = store.limited_get_log_entries(1000, 1001).await;
        assert_eq!(
            read.ok().map(|it| it.len()),
            (replica != leader).then_some(0)
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_sends_corrupt_entries_once_they_are_repaired() {
    let mut harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    let late = ALL.into_iter().find(|id| *id != leader).unwrap();
    harness.stop(late).await;
    for number in 0..40 {
        harness.produce(1, &format!("record {number}")).await;
    }
    let others = ALL.into_iter().filter(|id| *id != late);
    let others: Vec<i32> = others.collect();
    for id in &others {
        harness.stop(*id).await;
    }
    for id in &others {
        harness.restart(*id).await;
    }
    harness.produce(1, "after the restart").await;
    let leader = harness.leader(1).await;
    let partition = harness.nodes[&leader].partitions[&1].clone();
    let log = log_of(&harness, leader);
    harness.disks[&leader].flip_bit(&log, 1_030, 3).unwrap();
    let end = partition.watermarks().high_watermark;
    let read = |offset| partition.read(offset, 1, true, FetchIsolation::ReadUncommitted);
    let is_rejected = |offset: i64| read(Offset(offset)).is_err();
    assert!((0..end.0).any(is_rejected), "corrupt data is not returned");
    // Nothing is read periodically: only what was reported is checked.
    let scrubbing = scrub(&harness, leader, 0);
    harness.restart(late).await;
    let frames = harness.frames(1).await;
    assert!(frames.len() > 40);
    assert!(!(0..end.0).any(is_rejected));
    scrubbing.abort();
}

/// A stopped follower with several segments. It has not recorded what is committed, as after a crash, and the
/// length of the second frame is corrupt.
async fn with_corruption_that_was_not_applied() -> (ClusterHarness, i32) {
    let mut harness = ClusterHarness::start(1).await;
    for _ in 0..20 {
        harness.produce(1, &"x".repeat(2_000)).await;
    }
    let first_bytes = harness.frames(1).await[0].size_bytes();
    let leader = harness.leader(1).await;
    let follower = ALL.into_iter().find(|id| *id != leader).unwrap();
    let replica = &harness.nodes[&follower].partitions[&1];
    until("all is applied", || replica.has_applied_all().then_some(())).await;
    replica.log().save_committed(replica.log().terms()[0]);
    harness.stop(follower).await;
    let log = log_of(&harness, follower);
    let length_byte = first_bytes + 9;
    let disk = &harness.disks[&follower];
    disk.flip_bit(&log, length_byte as u64, 3).unwrap();
    (harness, follower)
}

async fn restart_and_catch_up(harness: &mut ClusterHarness, follower: i32) {
    let restart = tokio::time::timeout(DEADLINE, harness.restart(follower));
    restart.await.expect("the replica opens");
    // The commit index may arrive before any entry or snapshot.
    harness.nodes[&harness.leader(1).await].partitions[&1]
        .send_heartbeats()
        .await;
    let scrubbing = scrub(harness, follower, 0);
    let end = Offset(harness.produce(1, "last").await + 1);
    let replica = &harness.nodes[&follower].partitions[&1];
    let caught_up = || (replica.watermarks().high_watermark == end).then_some(());
    until("the replica has caught up", caught_up).await;
    assert_eq!(values(replica).last().unwrap(), "last");
    scrubbing.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrupt_entries_that_were_not_applied_yet_are_repaired() {
    let (mut harness, follower) = with_corruption_that_was_not_applied().await;
    restart_and_catch_up(&mut harness, follower).await;
    assert_eq!(values(&harness.nodes[&follower].partitions[&1]).len(), 21);
}

/// Goes on from 20 records, and purges those on the brokers that run.
async fn produce_and_purge(harness: &mut ClusterHarness) {
    for _ in 0..30 {
        harness.produce(1, &"y".repeat(2_000)).await;
    }
    let leader = &harness.nodes[&harness.leader(1).await].partitions[&1];
    leader.delete_records(Offset(45)).await.unwrap();
    for node in harness.nodes.values() {
        let replica = &node.partitions[&1];
        let has_deleted = || replica.watermarks().log_start_offset == Offset(45);
        until("the records are deleted", || has_deleted().then_some(())).await;
        replica.purge().await.unwrap();
        until("the log is purged", || replica.log().state().purged).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_that_does_not_open_and_that_the_others_have_purged_is_copied_again() {
    let (mut harness, follower, _) = with_a_follower_stopped(20).await;
    let log = log_of(&harness, follower);
    harness.disks[&follower].flip_bit(&log, 1_000, 3).unwrap();
    produce_and_purge(&mut harness).await;
    restart_and_catch_up(&mut harness, follower).await;
    let log = harness.nodes[&follower].partitions[&1].log().clone();
    until("that is recorded", || {
        (!log.has_lost_frames().unwrap()).then_some(())
    })
    .await;
    // It votes again.
    let leader = harness.leader(1).await;
    harness
        .stop(
            ALL.into_iter()
                .filter(|id| *id != follower)
                .max_by_key(|id| *id == leader)
                .unwrap(),
        )
        .await;
    harness.produce(1, "with its vote").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_has_lost_entries_does_not_help_to_elect_a_leader() {
    let (mut harness, follower, _) = with_a_follower_stopped(5).await;
    let mark = Path::new(DATA).join("topic1-0").join("truncated");
    harness.disks[&follower]
        .open(&mark, OpenMode::Create)
        .unwrap();
    let leader = harness.leader(1).await;
    harness.stop(leader).await;
    harness.restart(follower).await;
    let elected = tokio::time::timeout(Duration::from_secs(3), harness.leader(1)).await;
    assert!(elected.is_err(), "{elected:?} leads");
    harness.restart(leader).await;
    harness.produce(1, "with the two others").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_whose_corrupt_entries_the_others_have_purged_catches_up_from_a_snapshot() {
    let (mut harness, follower) = with_corruption_that_was_not_applied().await;
    produce_and_purge(&mut harness).await;
    restart_and_catch_up(&mut harness, follower).await;
}
