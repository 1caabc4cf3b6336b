//! Tests of brokers whose metadata log is shortened.

use std::path::Path;

use futures::future::join_all;
use ottla_platform::disk::{self, DirEntry, OpenMode};
use ottla_protocol::{NodeId, Offset};
use ottla_storage::DirectoryMeta;

use super::recovery::recover_majority;
use super::test_cluster::{create_replicated, ports, produce, start_three_with, topic, wait_until};
use super::testing::TestNode;

/// Each change soon causes a snapshot, and the log before it is deleted.
const EAGER: [&str; 2] = [
    "metadata.log.max.snapshot.interval.ms=1",
    "metadata.max.retention.ms=0",
];

fn log_start(node: &TestNode) -> Offset {
    node.node.storage.metadata.log().state().log_start_offset
}

fn data(node: &TestNode) -> &Path {
    &node.broker().config.data_dir
}

fn format(node: &TestNode) -> u32 {
    let meta = DirectoryMeta::read(&*disk::system(), data(node));
    meta.unwrap().unwrap().format
}

/// Whether any file of the metadata log contains this text.
fn has_on_disk(node: &TestNode, text: &str) -> bool {
    let (disk, directory) = (disk::system(), data(node).join("__cluster_metadata-0"));
    // A file can be deleted before it is read.
    let read = |entry: &DirEntry| {
        let file = disk
            .open(&directory.join(&entry.name), OpenMode::Read)
            .ok()?;
        let mut bytes = vec![0; usize::try_from(file.len().ok()?).unwrap()];
        file.read_exact_at(&mut bytes, 0).ok().map(|()| bytes)
    };
    let entries = disk.read_dir(&directory).unwrap();
    let mut contents = entries.iter().filter_map(read);
    contents.any(|bytes| String::from_utf8_lossy(&bytes).contains(text))
}

async fn wait_for_same_image(nodes: &[TestNode]) {
    let image = |node: &TestNode| node.broker().metadata_cache.current();
    wait_until("all brokers have the same image", async || {
        nodes.iter().all(|node| image(node) == image(&nodes[0]))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_alone_does_not_shorten_the_log() {
    let node = TestNode::start(&EAGER[..1]).await;
    node.client().await.create("t", 1, &[]).await;
    let snapshot = |node: &TestNode| node.broker().metadata_cache.current().last_snapshot();
    wait_until("there is a snapshot", async || snapshot(&node).is_some()).await;
    let epoch = node.broker().metadata.broker_epoch();
    let node = node.restart().await;
    assert!(node.broker().metadata.broker_epoch() > epoch);
    assert!(node.broker().metadata_cache.current().topic("t").is_some());
    assert_eq!(log_start(&node), Offset::ZERO);
    let metrics = node.metrics();
    assert!(metrics.contains("\nottla_metadata_log_start_offset 0\n"));
    assert!(!metrics.contains("\nottla_metadata_snapshot_age_seconds -1\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn brokers_return_to_a_shortened_log_join_it_and_recover_from_it() {
    let mut nodes = start_three_with(|_| EAGER.map(str::to_owned).into()).await;
    for name in ["kept", "forgotten"] {
        create_replicated(&nodes[0], name).await;
    }
    assert_eq!(produce(&nodes, "kept", "first").await, 0);
    topic(&nodes[2], "forgotten").await;
    assert!(has_on_disk(&nodes[2], "forgotten"));

    let behind = nodes.pop().unwrap();
    let behind = behind.restart_when(async || {
        wait_until("there is a controller", async || {
            nodes.iter().any(|it| it.broker().metadata.is_controller())
        })
        .await;
        nodes[0].client().await.delete("forgotten").await;
        wait_until("the deleted topic has left the disks", async || {
            !nodes.iter().any(|it| has_on_disk(it, "forgotten"))
        })
        .await;
    });
    let behind = behind.await;
    nodes.push(behind);

    let seed = nodes[0].broker().config.peers.listen.port;
    let port = ports(1).await[0];
    nodes.push(TestNode::start_in_cluster_with(4, port, &[seed], &EAGER).await);
    wait_for_same_image(&nodes).await;
    for node in &nodes {
        assert!(log_start(node) > Offset::ZERO && !has_on_disk(node, "forgotten"));
        assert_eq!(format(node), DirectoryMeta::FORMAT);
    }

    // The survivors are one voter and the new broker, which does not vote.
    let lost: Vec<NodeId> = nodes[..2].iter().map(TestNode::id).collect();
    join_all(nodes.drain(..2).map(TestNode::stop)).await;
    let config = &nodes[0].broker().config;
    wait_until("the majority is recovered", async || {
        recover_majority(config, lost.clone(), true).await.is_ok()
    })
    .await;
    assert_eq!(produce(&nodes, "kept", "second").await, 1);
    let end = nodes[0].broker().metadata_cache.end_offset();
    nodes[1].client().await.create("later", 1, &[]).await;
    wait_until("the log is shortened again", async || {
        nodes.iter().all(|it| log_start(it) > end)
    })
    .await;
    wait_for_same_image(&nodes).await;
}
