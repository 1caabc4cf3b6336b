//! Snapshots in the log of a single replica: what a start reads, and what an interrupted snapshot means.

use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::image::MetadataImage;
use ottla_metadata::machine::{MetadataInput, MetadataReply, MetadataStateMachine};
use ottla_metadata::operations::{BootstrapCluster, ImageAtOffset, RegisterBroker, SnapshotStep};
use ottla_metadata::record::{RECORD_LEVEL, SnapshotRecord};
use ottla_metadata::snapshot::{SnapshotSettings, snapshot_records};
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::{NodeId, Offset};
use ottla_replication::{Partition, PartitionSpec, RaftGroups};
use ottla_statemachine::RunnerLimits;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::{METADATA_GROUP_ID, METADATA_TOPIC_ID, Snapshotter, stored_snapshots};
use crate::metadata_cache::MetadataCache;
use crate::shard::tests::{log_dir, registration, spec};
use crate::shard::{
    Shard, ShardHandle, ShardLogError, ShardOptions, StateObserver, read_local_state, request_queue,
};

struct CachePublisher(Arc<MetadataCache>);

impl StateObserver<MetadataStateMachine> for CachePublisher {
    type Snapshot = MetadataImage;

    fn snapshot(&self, image: &MetadataImage) -> MetadataImage {
        image.clone()
    }

    async fn on_commit(&self, image: MetadataImage, end: Offset) {
        self.0.publish(Arc::new(image), end);
    }
}

struct SoleController {
    partition: Partition,
    shard: ShardHandle<MetadataStateMachine>,
    cache: Arc<MetadataCache>,
    _running: (RaftGroups, oneshot::Sender<()>),
}

impl SoleController {
    async fn start() -> SoleController {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
        let groups = RaftGroups::new(NodeId(1), log_dir(1), Arc::clone(&clock), None);
        let opening = groups.open(PartitionSpec {
            topic_id: METADATA_TOPIC_ID,
            group_id: METADATA_GROUP_ID,
            ..spec(&[1])
        });
        let partition = opening.await.unwrap();
        let ((shard, requests), cache) = (request_queue(16), Arc::default());
        let options = ShardOptions {
            partition: partition.clone(),
            initial_state: MetadataImage::default(),
            observer: CachePublisher(Arc::clone(&cache)),
            clock,
            feed: None,
            limits: RunnerLimits::default(),
        };
        let task = Shard::new(options, requests);
        let (loaded, (stop, stopped)) = (task.load().await.unwrap(), oneshot::channel());
        tokio::spawn(task.run(loaded, stopped));
        let found = shard.submit(MetadataInput::BootstrapCluster(BootstrapCluster {
            cluster_id: "test".to_owned(),
            features: Vec::new(),
            user: None,
            copied_from: None,
        }));
        found.await.unwrap();
        let controller = SoleController {
            partition,
            shard,
            cache,
            _running: (groups, stop),
        };
        controller.register(1).await;
        controller
    }

    async fn register(&self, broker: i32) {
        let MetadataInput::RegisterBroker(old) = registration(broker) else {
            unreachable!("it is a registration");
        };
        let reply = self
            .shard
            .submit(MetadataInput::RegisterBroker(RegisterBroker {
                record_level: RECORD_LEVEL,
                // So snapshots have several parts, and need several reads.
                rack: Some("r".repeat(400_000)),
                ..old
            }));
        assert!(matches!(
            reply.await,
            Ok(MetadataReply::RegisterBroker(Ok(_)))
        ));
    }

    async fn append(&self, record: SnapshotRecord) -> ImageAtOffset {
        let input = MetadataInput::Snapshot(SnapshotStep::Append(record));
        match self.shard.submit(input).await {
            Ok(MetadataReply::Snapshot(Ok(before))) => before,
            other => panic!("{other:?}"),
        }
    }

    /// Writes a snapshot, during which `broker` registers. Returns the offset of its begin.
    async fn write_snapshot(&self, time_ms: i64, broker: i32, has_end: bool) -> Offset {
        let begun = self.append(SnapshotRecord::Begin { time_ms }).await;
        self.register(broker).await;
        let mut records =
            Vec::from_iter(snapshot_records(&begun.image, begun.offset, time_ms).unwrap());
        records.truncate(records.len() - usize::from(!has_end));
        for record in records {
            self.append(record).await;
        }
        begun.offset
    }

    /// The offset from which a start replays the log. Checks that this results in the current image.
    fn replays_from(&self) -> Offset {
        let log = self.partition.log();
        let replay = read_local_state::<MetadataStateMachine>(log, MetadataImage::default());
        assert!(*replay.unwrap().state() == *self.cache.current());
        let newest = stored_snapshots::read_newest(log, log.state().log_end_offset).unwrap();
        newest.map_or(Offset::ZERO, |it| it.next_offset())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_reads_the_newest_complete_snapshot_and_the_changes_since_its_begin() {
    let controller = SoleController::start().await;
    controller.write_snapshot(0, 2, false).await;
    assert_eq!(controller.replays_from(), Offset::ZERO);
    let first = controller.write_snapshot(0, 3, true).await;
    assert_eq!(controller.replays_from(), first);
    controller.write_snapshot(0, 4, false).await;
    assert_eq!(controller.replays_from(), first);
    let second = controller.write_snapshot(0, 5, true).await;
    assert_eq!(controller.replays_from(), second);
    let image = controller.cache.current();
    assert_eq!(image.brokers().count(), 5);
    assert_eq!(image.last_snapshot().unwrap().parts, 4);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_is_shortened_only_up_to_a_snapshot_that_is_complete_and_has_expired() {
    let controller = SoleController::start().await;
    let clock = SystemClock::default();
    let expired = controller.write_snapshot(0, 2, true).await;
    controller.write_snapshot(0, 3, false).await;
    let recent = controller.write_snapshot(clock.now_ms(), 4, true).await;
    let snapshotter = Snapshotter {
        partition: controller.partition.clone(),
        shard: controller.shard.clone(),
        metadata_cache: Arc::clone(&controller.cache),
        clock: Arc::new(clock),
        settings: SnapshotSettings {
            bytes_between_max: u64::MAX,
            interval_ms: None,
            retention_ms: Some(3_600_000),
            retention_bytes: None,
        },
        is_bootstrapped: Box::new(|| true),
    };
    tokio::spawn(snapshotter.run());
    let (log, deadline) = (
        controller.partition.log(),
        Instant::now() + Duration::from_secs(30),
    );
    while log.segment_extents()[0].base_offset == Offset::ZERO {
        assert!(Instant::now() < deadline, "the log is not shortened");
        sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(log.state().log_start_offset, expired);
    assert_eq!(log.segment_extents()[0].base_offset, expired);
    assert_eq!(controller.replays_from(), recent);
}

/// A replica is in this state while it copies a shortened log from the leader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shortened_log_without_a_complete_snapshot_is_not_mistaken_for_an_empty_cluster() {
    let controller = SoleController::start().await;
    let begin = controller.write_snapshot(0, 2, false).await;
    controller.partition.delete_records(begin).await.unwrap();
    let log = controller.partition.log();
    let read = read_local_state::<MetadataStateMachine>(log, MetadataImage::default());
    assert!(matches!(read, Err(ShardLogError::NoSnapshot { start }) if start == begin));

    let options = ShardOptions {
        partition: controller.partition.clone(),
        initial_state: MetadataImage::default(),
        observer: CachePublisher(Arc::clone(&controller.cache)),
        clock: Arc::new(SystemClock::default()),
        feed: None,
        limits: RunnerLimits::default(),
    };
    let ((_shard, requests), (_stop, stopped)) = (request_queue(1), oneshot::channel());
    let restarted = Shard::new(options, requests);
    let loaded = restarted.load().await.unwrap();
    let ended = restarted.run(loaded, stopped).await;
    assert!(matches!(ended, Err(ShardLogError::NoSnapshot { .. })));
    assert_eq!(controller.cache.current().brokers().count(), 2);
}
