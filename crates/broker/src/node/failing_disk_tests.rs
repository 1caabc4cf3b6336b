//! Disk failures: the broker and the partitions that it led.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use ottla_platform::disk::Disk;
use ottla_platform::sim::SimDisk;
use ottla_protocol::extensions::disk_report::DISK_RESERVE_BYTES;
use tokio::time::timeout;

use super::controlled_shutdown::LEADERSHIP_TRANSFER_TIMEOUT;
use super::test_cluster::{create_replicated, leader, move_leader, ports, produce, wait_until};
use super::testing::{TestNode, batch};

/// Three brokers, the first one on a disk that can be made to fail.
async fn three_on(disk: &SimDisk) -> Vec<TestNode> {
    let ports = ports(3).await;
    let on = Arc::new(disk.clone());
    let starting: [BoxFuture<'_, TestNode>; 3] = [
        TestNode::start_in_cluster_on_disk(on, 1, ports[0], &ports, &[]).boxed(),
        TestNode::start_in_cluster(2, ports[1], &ports).boxed(),
        TestNode::start_in_cluster(3, ports[2], &ports).boxed(),
    ];
    join_all(starting).await
}

/// A transfer of leadership would need a vote of the broker, which it cannot write.
#[tokio::test(flavor = "multi_thread")]
async fn a_broker_with_a_failed_disk_stops_without_a_handover_and_others_are_elected() {
    let disk = SimDisk::new(1);
    let mut nodes = three_on(&disk).await;
    create_replicated(&nodes[1], "orders").await;
    while leader(&nodes, "orders").await.0 != 0 {
        move_leader(&nodes, "orders").await;
    }
    let first = produce(&nodes, "orders", "before").await;

    disk.set_faults(|faults| faults.sync_fails_after = Some(0));
    let failing = nodes.remove(0);
    let mut client = failing.client().await;
    tokio::spawn(async move { client.produce("orders", 0, batch(&["lost"])).await });
    failing.node.failed().await;
    let stopping = timeout(LEADERSHIP_TRANSFER_TIMEOUT, failing.node.shutdown());
    let stopped = stopping.await.expect("it waits for no successor");
    assert!(stopped.is_err(), "its logs cannot be closed in order");
    assert!(produce(&nodes, "orders", "after").await > first);
}

/// Deletions have to be recorded in the metadata, which may use half of the reserve for that.
#[tokio::test(flavor = "multi_thread")]
async fn a_topic_can_be_deleted_on_a_full_disk() {
    let disk = SimDisk::new(1);
    let on = Arc::new(disk.clone());
    let settings = &["log.segment.delete.delay.ms=0"];
    let port = ports(1).await[0];
    let node = TestNode::start_in_cluster_on_disk(on, 1, port, &[], settings).await;
    let mut client = node.client().await;
    client.create("old", 1, &[]).await;
    let capacity_bytes = disk.used_bytes() + DISK_RESERVE_BYTES * 3 / 4;
    disk.set_faults(|faults| faults.capacity_bytes = Some(capacity_bytes));
    wait_until("the disk is known to be full", async || {
        let answer = node.client().await.produce("old", 0, batch(&["a"])).await;
        answer.error_code != 0
    })
    .await;
    client.delete("old").await;
    let directory = &node.broker().config.data_dir;
    wait_until("its files are removed", async || {
        let entries = disk.read_dir(directory).unwrap();
        entries.iter().all(|entry| !entry.name.starts_with("old-0"))
    })
    .await;
}
