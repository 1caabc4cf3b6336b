//! DeleteRecords.

use ottla_broker_state::authorizer::{Authorizer, Operation};
use ottla_protocol::messages::DeleteRecordsRequest;
use ottla_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};

use crate::node::testing::{TestClient, TestNode, batch, error_name, topic_name};

async fn delete(
    client: &mut TestClient,
    topic: &str,
    partition: i32,
    offset: i64,
) -> (&'static str, i64) {
    let partition = DeleteRecordsPartition::default()
        .with_partition_index(partition)
        .with_offset(offset);
    let topic = DeleteRecordsTopic::default()
        .with_name(topic_name(topic))
        .with_partitions(vec![partition]);
    // An only replica waits for nobody, so it needs no time.
    let request = DeleteRecordsRequest::default()
        .with_timeout_ms(0)
        .with_topics(vec![topic]);
    let response = client.request(2, &request).await;
    let result = &response.topics[0].partitions[0];
    (error_name(result.error_code), result.low_watermark)
}

#[tokio::test]
async fn the_log_start_moves_forward_and_stays_there() {
    let node = TestNode::start(&[]).await;
    let mut client = node.client().await;
    client.create("t", 1, &[]).await;
    for _ in 0..5 {
        client.produce("t", 0, batch(&["value"])).await;
    }
    assert_eq!(delete(&mut client, "t", 0, 3).await, ("NONE", 3));
    assert_eq!(delete(&mut client, "t", 0, 1).await, ("NONE", 3));
    assert_eq!(
        delete(&mut client, "t", 0, 6).await,
        ("OFFSET_OUT_OF_RANGE", -1)
    );
    assert_eq!(
        delete(&mut client, "t", 0, -2).await,
        ("OFFSET_OUT_OF_RANGE", -1)
    );
    let node = node.restart().await;
    let mut client = node.client().await;
    assert_eq!(delete(&mut client, "t", 0, 0).await, ("NONE", 3));
    assert_eq!(delete(&mut client, "t", 0, -1).await, ("NONE", 5));
    assert_eq!(
        client
            .produce("t", 0, batch(&["value"]))
            .await
            .log_start_offset,
        5
    );
}

#[tokio::test]
async fn deletions_against_policy_or_of_unknown_partitions_are_rejected() {
    let node = TestNode::start(&[]).await;
    let mut client = node.client().await;
    client
        .create("compacted", 1, &[("cleanup.policy", "compact")])
        .await;
    client
        .create("both", 1, &[("cleanup.policy", "compact,delete")])
        .await;
    client.create("__consumer_offsets", 1, &[]).await;
    for (topic, partition, expected) in [
        ("compacted", 0, "POLICY_VIOLATION"),
        ("both", 0, "NONE"),
        ("both", 1, "UNKNOWN_TOPIC_OR_PARTITION"),
        ("nope", 0, "UNKNOWN_TOPIC_OR_PARTITION"),
        ("__consumer_offsets", 0, "INVALID_TOPIC_EXCEPTION"),
    ] {
        assert_eq!(
            delete(&mut client, topic, partition, 0).await.0,
            expected,
            "{topic}"
        );
    }
}

#[tokio::test]
async fn without_delete_access_topics_are_hidden() {
    let node =
        TestNode::start_with_authorizer(Authorizer::denying(&[Operation::Delete]), &[]).await;
    let mut client = node.client().await;
    client.create("t", 1, &[]).await;
    for topic in ["t", "nope"] {
        let rejected = delete(&mut client, topic, 0, 0).await;
        assert_eq!(rejected, ("TOPIC_AUTHORIZATION_FAILED", -1));
    }
}
