use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::config::TopicConfigDefaults;
use ottla_metadata::image::Configs;
use ottla_metadata::reconcile::{self, ReconcileAction, ReplicaId};
use ottla_platform::clock::SystemClock;
use ottla_platform::disk::Disk;
use ottla_platform::sim::SimDisk;
use ottla_protocol::records::{BatchBuilder, CheckedBatch, Compression};
use ottla_protocol::{NodeId, Offset, TopicId};
use ottla_replication::RaftGroups;
use ottla_storage::{DirectoryMeta, IoDriver, LogDir, LogDirOptions, WalOptions};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use uuid::Uuid;

use super::{OpenReplica, PartitionId, ReplicaManager, ReplicaUnavailable};
use crate::topic_settings::TopicSettings;

const ME: NodeId = NodeId(1);
const DIRECTORY: Uuid = Uuid::from_u128(7);
const ORDERS: PartitionId = (TopicId(Uuid::from_u128(5)), 0);

fn partitions(disk: &SimDisk) -> ReplicaManager {
    let (disk, path): (Arc<dyn Disk>, _) = (Arc::new(disk.clone()), Path::new("/data"));
    let meta = DirectoryMeta {
        format: DirectoryMeta::FIRST_FORMAT,
        starts: 1,
        directory_id: DIRECTORY,
        cluster_id: "test".to_owned(),
        node_id: ME.0,
        bootstrap: None,
    };
    meta.write(disk.as_ref(), path).unwrap();
    let clock = Arc::new(SystemClock::default());
    let options = LogDirOptions {
        clock: clock.clone(),
        io_driver: IoDriver::Workers,
        writers: 1,
        open_files_max: 100,
        mapped_files_max: 100,
        reserve_bytes: 0,
        memory: Default::default(),
        wal: WalOptions::default(),
        on_failure: Box::new(|error| panic!("{error}")),
    };
    let directory = LogDir::open(disk, path, options).unwrap();
    let groups = RaftGroups::new(ME, directory, clock, None);
    let settings = |configs: &Configs| {
        let config = TopicConfigDefaults::default().resolve(configs);
        TopicSettings::new(config, Duration::from_secs(60))
    };
    ReplicaManager::new(groups, Box::new(settings), None)
}

fn orders() -> reconcile::LocalReplica {
    reconcile::LocalReplica {
        topic_origin: None,
        paced: Vec::new(),
        id: ReplicaId {
            topic_id: ORDERS.0,
            partition: ORDERS.1,
            topic: "orders".into(),
        },
        group_id: 9,
        target_members: vec![(ME, DIRECTORY)],
        directory: DIRECTORY,
        origin: reconcile::ReplicaOrigin::Created(vec![(ME, DIRECTORY)]),
        configs: Arc::new(Configs::default()),
    }
}

fn find(partitions: &ReplicaManager) -> Result<OpenReplica, ReplicaUnavailable> {
    partitions.find(ORDERS.0, ORDERS.1)
}

fn record() -> CheckedBatch {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(0, None, Some(b"value"), &[]);
    CheckedBatch::trusted(builder.build().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_offline_for_a_full_disk_is_opened_when_there_is_space() {
    let disk = SimDisk::new(1);
    let partitions = partitions(&disk);
    let used = disk.used_bytes();
    disk.set_faults(|faults| faults.capacity_bytes = Some(used + 10));
    partitions.apply(ReconcileAction::Open(orders())).await;
    assert_eq!(find(&partitions).err(), Some(ReplicaUnavailable::Offline));
    assert_eq!(partitions.repair(None).await, Some(ORDERS));
    assert_eq!(find(&partitions).err(), Some(ReplicaUnavailable::Offline));

    disk.set_faults(|faults| faults.capacity_bytes = None);
    assert_eq!(partitions.repair(Some(ORDERS)).await, None);
    let replica = find(&partitions).ok().unwrap();
    assert!(replica.partition.is_leader());
    replica.partition.propose(record(), None).await.unwrap();
}

/// The log is closed under the replica, as happens when a full disk leaves it half changed.
#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_replica_is_reopened_with_all_its_records() {
    let partitions = partitions(&SimDisk::new(1));
    partitions.apply(ReconcileAction::Open(orders())).await;
    let replica = find(&partitions).ok().unwrap();
    replica.partition.propose(record(), None).await.unwrap();
    assert_eq!(partitions.repair(None).await, None);
    assert!(
        find(&partitions)
            .ok()
            .unwrap()
            .partition
            .is_same_instance(&replica.partition)
    );

    replica.partition.log().close().unwrap();
    let lost = replica.partition.propose(record(), None);
    while replica.partition.stop_reason().is_none() {
        tokio::task::yield_now().await;
    }
    drop(replica);
    partitions.repair(None).await;
    assert!(lost.await.is_err());
    assert_eq!(find(&partitions).err(), Some(ReplicaUnavailable::Offline));
    assert_eq!(partitions.repair(None).await, None);
    let replica = find(&partitions).ok().unwrap();
    assert!(replica.partition.is_leader());
    assert_eq!(replica.partition.watermarks().high_watermark, Offset(1));
    let appended = replica.partition.propose(record(), None).await.unwrap();
    assert_eq!(appended.base_offset, Offset(1));
}

/// Changes made while it was offline apply when it is opened.
#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_partition_is_not_opened_again() {
    let disk = SimDisk::new(1);
    let partitions = partitions(&disk);
    let used = disk.used_bytes();
    disk.set_faults(|faults| faults.capacity_bytes = Some(used));
    partitions.apply(ReconcileAction::Open(orders())).await;
    partitions.apply(ReconcileAction::Delete(orders().id)).await;
    disk.set_faults(|faults| faults.capacity_bytes = None);
    assert_eq!(partitions.repair(None).await, None);
    assert_eq!(find(&partitions).err(), Some(ReplicaUnavailable::NotHosted));
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_waits_for_a_partition_that_was_deleted_before_it_was_open() {
    let partitions = partitions(&SimDisk::new(1));
    let (images, published) = watch::channel(Offset(0));
    let wanted = Mutex::new(vec![ORDERS]);
    let far = Instant::now() + Duration::from_secs(3600);
    let opened = partitions.wait_for_current(|| wanted.lock().clone(), published, far);
    let deleted = async {
        tokio::task::yield_now().await;
        wanted.lock().clear();
        images.send_replace(Offset(1));
    };
    let (opened, ()) = tokio::join!(opened, deleted);
    assert!(opened);
}
