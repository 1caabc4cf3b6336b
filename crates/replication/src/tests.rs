//! A group with one member, from creation through restarts to deletion, on the simulated disk.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use ottla_platform::disk::Disk;
use ottla_platform::sim::SimDisk;
use ottla_protocol::records::{BatchBuilder, Batches, CheckedBatch, Compression, ProducerStamp};
use ottla_protocol::types::{NodeId, TopicId};
use ottla_protocol::{LeaderEpoch, Offset, ProducerEpoch};
use ottla_storage::{AppendCondition, LogConfig, LogDir, ReadError, Rejection};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::cleaner::CleanerConfig;
use crate::scrubber::ScrubConfig;
use crate::testing::{format_log_dir, manual_clock, open_log_dir};
use crate::{
    AppendError, FetchIsolation, OpenPartitionError, Partition, PartitionSpec, PartitionWaiter,
    RaftGroups, ReplicaKey, ReplicaStart,
};

const DATA: &str = "/data";

struct SingleReplicaHarness {
    disk: Arc<dyn Disk>,
    groups: RaftGroups,
    dir: LogDir,
}

impl SingleReplicaHarness {
    fn new() -> SingleReplicaHarness {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
        format_log_dir(disk.as_ref(), Path::new(DATA), Uuid::from_u128(7));
        SingleReplicaHarness::on(disk)
    }

    fn on(disk: Arc<dyn Disk>) -> SingleReplicaHarness {
        let dir = open_log_dir(disk.clone(), Path::new(DATA));
        let groups = RaftGroups::new(NodeId(1), dir.clone(), manual_clock(), None);
        SingleReplicaHarness { disk, groups, dir }
    }

    async fn open(&self) -> Partition {
        self.groups.open(spec()).await.unwrap()
    }

    /// Closes everything cleanly and starts again.
    async fn restart(self, partition: Partition) -> (SingleReplicaHarness, Partition) {
        self.groups.close(partition).await.unwrap();
        self.dir.close().unwrap();
        let harness = SingleReplicaHarness::on(self.disk);
        let mut spec = spec();
        spec.start = ReplicaStart::Existing;
        let partition = harness.groups.open(spec).await.unwrap();
        (harness, partition)
    }
}

const ME: ReplicaKey = ReplicaKey {
    node: NodeId(1),
    directory: Uuid::from_u128(7),
};

fn spec() -> PartitionSpec {
    PartitionSpec {
        topic: "events".into(),
        partition: 0,
        topic_id: TopicId(Uuid::from_u128(5)),
        group_id: 9,
        replicas: vec![ME],
        start: ReplicaStart::Created(vec![ME]),
        config: LogConfig {
            segment_bytes: 4096,
            ..LogConfig::default()
        },
    }
}

fn batch(records: usize) -> CheckedBatch {
    let mut builder = BatchBuilder::new(Compression::None);
    for number in 0..records {
        builder.push(number as i64, None, Some(&[7; 100]), &[]);
    }
    CheckedBatch::trusted(builder.build().unwrap())
}

fn stamped(producer_epoch: i16, base_sequence: i32) -> CheckedBatch {
    let mut builder = BatchBuilder::new(Compression::None).with_producer(ProducerStamp {
        producer_id: 4,
        producer_epoch: ProducerEpoch(producer_epoch),
        base_sequence,
        transactional: false,
    });
    builder.push(0, None, Some(b"v"), &[]);
    CheckedBatch::trusted(builder.build().unwrap())
}

async fn append(partition: &Partition, batch: CheckedBatch) -> Result<i64, AppendError> {
    let ticket = partition.propose(batch, None);
    ticket.await.map(|appended| appended.base_offset.0)
}

/// Base offsets of all batches from `offset` on; several reads, as each ends with its segment.
fn read_offsets(partition: &Partition, mut offset: i64) -> Vec<i64> {
    let mut found = Vec::new();
    loop {
        let read = partition.read(
            Offset(offset),
            1 << 20,
            true,
            FetchIsolation::ReadUncommitted,
        );
        let records = read.unwrap().records;
        if records.slices.is_empty() {
            return found;
        }
        offset = records.next_offset.0;
        for batch in Batches(records.slices.concat().into()) {
            let batch = batch.unwrap();
            batch.verify_crc().unwrap();
            found.push(batch.header.base_offset.0);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn records_get_consecutive_offsets_and_are_readable_once_acknowledged() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    assert!(partition.is_leader());
    assert_eq!(partition.leader(), Some(NodeId(1)));
    let tickets: Vec<_> = (0..50).map(|_| partition.propose(batch(2), None)).collect();
    for (number, ticket) in tickets.into_iter().enumerate() {
        assert_eq!(ticket.await.unwrap().base_offset, Offset(number as i64 * 2));
    }
    let marks = partition.watermarks();
    assert_eq!(
        (marks.log_start_offset, marks.high_watermark),
        (Offset(0), Offset(100))
    );
    assert_eq!(marks.last_stable_offset, Offset(100));
    let offsets = read_offsets(&partition, 33);
    assert_eq!(offsets, (16..50).map(|n| n * 2).collect::<Vec<_>>());
    assert!(read_offsets(&partition, 100).is_empty());
    let beyond = partition.read(Offset(101), 100, true, FetchIsolation::ReadUncommitted);
    assert!(matches!(beyond, Err(ReadError::OffsetOutOfRange { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_keeps_records_and_increases_the_leader_epoch() {
    let harness = SingleReplicaHarness::new();
    let mut partition = harness.open().await;
    let mut harness = harness;
    let first_epoch = partition.leader_epoch();
    for round in 0..3 {
        assert_eq!(append(&partition, batch(3)).await, Ok(round * 3));
        (harness, partition) = harness.restart(partition).await;
        assert_eq!(
            partition.watermarks().high_watermark,
            Offset((round + 1) * 3)
        );
    }
    assert!(partition.leader_epoch() >= LeaderEpoch(first_epoch.0 + 3));
    assert_eq!(read_offsets(&partition, 0), vec![0, 3, 6]);
    drop(harness);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_only_replica_leads_at_once_after_its_votes_were_lost() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    let (harness, partition) = harness.restart(partition).await;
    let epoch = partition.leader_epoch();
    harness.groups.close(partition).await.unwrap();
    harness.dir.close().unwrap();
    let journal = Path::new(DATA).join("state.journal");
    harness.disk.remove_file(&journal).unwrap();
    let harness = SingleReplicaHarness::on(harness.disk);
    let partition = harness.open().await;
    assert!(partition.leader_epoch() > epoch && !partition.log().vote_may_be_stale());
    assert_eq!(append(&partition, batch(1)).await, Ok(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn duplicates_return_the_original_offset_also_after_a_restart() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    assert_eq!(append(&partition, stamped(0, 0)).await, Ok(0));
    assert_eq!(append(&partition, stamped(0, 1)).await, Ok(1));
    assert_eq!(append(&partition, stamped(0, 0)).await, Ok(0));
    let (_rig, partition) = harness.restart(partition).await;
    assert_eq!(append(&partition, stamped(0, 1)).await, Ok(1));
    assert_eq!(append(&partition, stamped(0, 2)).await, Ok(2));
    let skipped = append(&partition, stamped(0, 5)).await;
    assert!(matches!(
        skipped,
        Err(AppendError::Rejected(Rejection::OutOfOrderSequence {
            expected: 3,
            found: 5,
            ..
        }))
    ));
    assert_eq!(append(&partition, stamped(1, 0)).await, Ok(3));
    let stale = append(&partition, stamped(0, 3)).await;
    assert!(matches!(
        stale,
        Err(AppendError::Rejected(Rejection::StaleProducerEpoch { .. }))
    ));
    assert_eq!(partition.watermarks().high_watermark, Offset(4));
}

#[tokio::test(flavor = "multi_thread")]
async fn pipelined_duplicates_are_appended_once() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    let tickets: Vec<_> = (0..3)
        .map(|_| partition.propose(stamped(0, 0), None))
        .collect();
    for ticket in tickets {
        assert_eq!(ticket.await.unwrap().base_offset, Offset(0));
    }
    assert_eq!(partition.watermarks().log_end_offset, Offset(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_condition_also_rejects_later_conditional_batches() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    let expecting = |base_offset| {
        Some(AppendCondition {
            base_offset: Some(base_offset),
            ..AppendCondition::default()
        })
    };
    let good = partition.propose(batch(1), expecting(Offset(0)));
    let wrong = partition.propose(batch(1), expecting(Offset(7)));
    let after = partition.propose(batch(1), expecting(Offset(8)));
    assert_eq!(good.await.unwrap().base_offset, Offset(0));
    for ticket in [wrong, after] {
        let failed = Err(AppendError::Rejected(Rejection::ConditionFailed));
        assert_eq!(ticket.await, failed);
    }
    assert_eq!(append(&partition, batch(1)).await, Ok(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_records_stay_deleted_and_their_space_is_purged() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    for _ in 0..100 {
        append(&partition, batch(10)).await.unwrap();
    }
    let size = partition.log().size_bytes();
    assert_eq!(
        partition.delete_records(Offset(700)).await.unwrap(),
        Offset(700)
    );
    assert_eq!(
        partition.delete_records(Offset(300)).await.unwrap(),
        Offset(700)
    );
    assert!(partition.delete_records(Offset(1001)).await.is_err());
    let below = partition.read(Offset(699), 100, true, FetchIsolation::ReadUncommitted);
    assert!(matches!(below, Err(ReadError::OffsetOutOfRange { .. })));
    assert!(partition.purge().await.unwrap());
    let mut tries = 0;
    while partition.log().size_bytes() > size / 2 {
        tries += 1;
        assert!(tries < 1000, "the purge never came");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let (_rig, partition) = harness.restart(partition).await;
    let marks = partition.watermarks();
    assert_eq!(
        (marks.log_start_offset, marks.high_watermark),
        (Offset(700), Offset(1000))
    );
    assert_eq!(read_offsets(&partition, 700)[0], 700);
    assert_eq!(append(&partition, batch(1)).await, Ok(1000));
}

#[tokio::test(flavor = "multi_thread")]
async fn offsets_continue_after_all_records_are_deleted() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    for _ in 0..5 {
        append(&partition, batch(10)).await.unwrap();
    }
    assert_eq!(
        partition.delete_records(Offset(50)).await.unwrap(),
        Offset(50)
    );
    while partition.purge().await.unwrap() {}
    let (_rig, partition) = harness.restart(partition).await;
    assert_eq!(partition.watermarks().log_start_offset, Offset(50));
    assert_eq!(append(&partition, batch(1)).await, Ok(50));
    assert_eq!(read_offsets(&partition, 50), vec![50]);
}

#[tokio::test(flavor = "multi_thread")]
async fn waiters_are_woken_by_commits() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    let waiter = PartitionWaiter::new();
    let _registration = partition.register_waiter(&waiter);
    let ticket = partition.propose(batch(1), None);
    waiter.wait_for_progress().await;
    assert_eq!(ticket.await.unwrap().base_offset, Offset(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_log_is_not_recreated() {
    let harness = SingleReplicaHarness::new();
    let mut lost = spec();
    lost.start = ReplicaStart::Existing;
    let result = harness.groups.open(lost).await;
    assert!(matches!(result, Err(OpenPartitionError::Missing)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_partition_can_be_recreated_with_the_same_name() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    append(&partition, batch(1)).await.unwrap();
    harness.groups.delete(partition).await.unwrap();
    let mut recreated = spec();
    (recreated.topic_id, recreated.group_id) = (TopicId(Uuid::from_u128(6)), 10);
    let partition = harness.groups.open(recreated).await.unwrap();
    assert_eq!(partition.watermarks().log_end_offset, Offset(0));
}

/// A partition with 200 batches of ten keys in segments of 4 KiB.
async fn small_segments(harness: &SingleReplicaHarness) -> Partition {
    let mut spec = spec();
    spec.config.compact = true;
    spec.config.min_cleanable_dirty_ratio = 0.0;
    let partition = harness.groups.open(spec).await.unwrap();
    for number in 0..200u8 {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(0, Some(&[number % 10]), Some(&[number; 100]), &[]);
        let batch = CheckedBatch::trusted(builder.build().unwrap());
        append(&partition, batch).await.unwrap();
    }
    partition
}

/// How long it takes until `bytes` are counted, on a clock that advances only while all tasks sleep.
async fn time_until(bytes: u64, counted: impl Fn() -> u64) -> Duration {
    let begun = Instant::now();
    while counted() < bytes {
        sleep(Duration::from_millis(10)).await;
    }
    begun.elapsed()
}

#[tokio::test]
async fn compaction_respects_its_rate() {
    let harness = SingleReplicaHarness::new();
    let partition = small_segments(&harness).await;
    let pace = CleanerConfig {
        threads: 1,
        backoff: Duration::from_millis(10),
        bytes_per_second: 1_000.0,
        memory_bytes: 1 << 20,
        load_factor: 0.9,
        record_bytes_max: 1 << 20,
    };
    let cleaner = harness.groups.cleaner(pace);
    let stats = cleaner.stats();
    tokio::time::pause();
    let running = tokio::spawn(cleaner.run(move || vec![partition.clone()]));
    let took = time_until(20_000, || stats.read_bytes.load(Ordering::Relaxed)).await;
    running.abort();
    assert!(took >= Duration::from_secs(20), "{took:?}");
}

#[tokio::test]
async fn scrubbing_respects_its_rate() {
    let harness = SingleReplicaHarness::new();
    let _partition = small_segments(&harness).await;
    let pace = ScrubConfig {
        interval: Duration::from_secs(1),
        bytes_per_second: 1_000,
    };
    let checked = || harness.dir.stats().checked_bytes;
    tokio::time::pause();
    let running = tokio::spawn(harness.groups.scrubber().run(pace));
    let took = time_until(20_000, checked).await;
    running.abort();
    assert!(took >= Duration::from_secs(15), "{took:?}");
    assert!(took < Duration::from_secs(30), "{took:?}");
}

#[tokio::test]
async fn openraft_learns_of_direct_appends_in_groups_and_before_its_own() {
    let harness = SingleReplicaHarness::new();
    let partition = harness.open().await;
    let untold = || {
        let known = partition.raft.metrics().borrow_watched().last_log_index;
        partition.log().state().next_index.0 - 1 - known.unwrap()
    };
    for offset in 0..300 {
        assert_eq!(append(&partition, batch(1)).await, Ok(offset));
    }
    assert_eq!(partition.watermarks().high_watermark, Offset(300));
    assert!((300 - 256..=300).contains(&untold()));
    // This entry passes through openraft, and so do the batches that are proposed meanwhile.
    let (deleted, appended) = tokio::join!(
        partition.delete_records(Offset(10)),
        append(&partition, batch(1))
    );
    assert_eq!((deleted.unwrap(), appended), (Offset(10), Ok(300)));
    assert!(partition.wait_until_replicated(1).await);
    assert_eq!(untold(), 0);
    assert_eq!(append(&partition, batch(1)).await, Ok(301));
    assert_eq!(untold(), 1);
    let (_harness, partition) = harness.restart(partition).await;
    assert_eq!(read_offsets(&partition, 10), Vec::from_iter(10..302));
}
