//! What `__share_group_state` keeps, and what it forgets.

use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_protocol::Offset;
use ottla_protocol::messages::DeleteRecordsRequest;
use ottla_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use ottla_share::partition::AcknowledgeType::{Accept, Release};

use super::support::TestQueue;
use crate::node::test_cluster::{replica, wait_until};
use crate::node::testing::topic_name;

#[tokio::test]
async fn the_state_is_whole_after_its_log_was_pruned() {
    let settings = [
        "share.coordinator.snapshot.update.records.per.snapshot=3",
        "share.coordinator.state.topic.prune.interval.ms=100",
    ];
    let mut queue = TestQueue::start(&settings, &[]).await;
    queue.produce(&["job"; 20]).await;
    let mut worker = queue.worker("a").await;
    assert_eq!(worker.fetch().await.len(), 20);
    worker.acknowledge(&[1], Release).await;
    for offset in (0..19).filter(|it| *it != 1) {
        worker.acknowledge(&[offset], Accept).await;
    }
    let state = replica(&queue.node, SHARE_GROUP_STATE).await;
    wait_until("it is pruned", async || {
        state.watermarks().log_start_offset > Offset(10)
    })
    .await;
    drop(state);

    let queue = queue.restart().await;
    // The delivery that was under way does not count.
    assert_eq!(queue.worker("a").await.fetch().await, [(1, 2), (19, 1)]);
}

#[tokio::test]
async fn a_new_consumer_starts_where_the_offset_was_set_to() {
    let mut queue = TestQueue::start(&[], &[]).await;
    queue.produce(&["a", "b"]).await;
    for member in ["before", "after"] {
        let mut worker = queue.worker(member).await;
        assert_eq!(worker.fetch().await, [(0, 1), (1, 1)]);
        worker.acknowledge(&[0, 1], Accept).await;
        queue.reset().await;
    }
}

#[tokio::test]
async fn the_group_passes_over_deleted_records() {
    let mut queue = TestQueue::start(&[], &[]).await;
    queue.produce(&["a", "b", "c"]).await;
    let mut worker = queue.worker("a").await;
    assert_eq!(worker.fetch().await.len(), 3);
    worker.acknowledge(&[0, 1, 2], Release).await;
    let topic = DeleteRecordsTopic::default()
        .with_name(topic_name("t"))
        .with_partitions(vec![DeleteRecordsPartition::default().with_offset(2)]);
    let request = DeleteRecordsRequest::default()
        .with_timeout_ms(20_000)
        .with_topics(vec![topic]);
    assert_eq!(
        queue.admin.request(2, &request).await.topics[0].partitions[0].error_code,
        0
    );
    assert_eq!(worker.fetch().await, [(2, 2)]);
    queue.wait_for_progress((2, 1)).await;
}

#[tokio::test]
async fn a_deleted_topic_ends_its_locks_and_leaves_nothing_in_memory() {
    let mut queue = TestQueue::start(&[], &[]).await;
    queue.produce(&["a"]).await;
    let mut worker = queue.worker("a").await;
    assert_eq!(worker.fetch().await, [(0, 1)]);
    queue.admin.delete("t").await;
    assert_eq!(
        worker.try_acknowledge(&[0], Accept).await,
        "UNKNOWN_TOPIC_ID"
    );
    queue
        .wait_for_metric("ottla_share_partitions", |it| it == 0.0)
        .await;
}
