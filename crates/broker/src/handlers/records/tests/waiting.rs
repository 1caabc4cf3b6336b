//! Waiting fetches: completed by new records, by errors, by the stop of the node, or else by their
//! deadline.

use std::time::{Duration, Instant};

use ottla_protocol::messages::delete_topics_request::DeleteTopicState;
use ottla_protocol::messages::{DeleteTopicsRequest, FetchRequest};
use tokio::time::timeout;

use super::fetching::{NO_ID, fetch_request, fetch_topic, offsets, partitions};
use crate::node::testing::{TEST_TIMEOUT, TestNode, batch, error_name, topic_name};

/// Longer than any test may take: an earlier response means that the fetch was woken.
const FOR_EVER_MS: i32 = 600_000;

fn waiting_request(
    topics: Vec<ottla_protocol::messages::fetch_request::FetchTopic>,
) -> FetchRequest {
    fetch_request(topics).with_max_wait_ms(FOR_EVER_MS)
}

async fn until_waiting(node: &TestNode, count: usize) {
    let waiting = async {
        while node.node.fetches_waiting() != count {
            tokio::task::yield_now().await;
        }
    };
    timeout(TEST_TIMEOUT, waiting)
        .await
        .expect("fetches wait in time");
}

#[tokio::test]
async fn new_records_complete_waiting_fetches_of_their_partition() {
    let node = TestNode::start(&[]).await;
    let (mut consumer, mut producer) = (node.client().await, node.client().await);
    producer.create("t", 2, &[]).await;
    consumer
        .send(
            12,
            &waiting_request(vec![
                fetch_topic("t", NO_ID, 0, 0),
                fetch_topic("t", NO_ID, 1, 0),
            ]),
        )
        .await;
    until_waiting(&node, 1).await;
    producer.produce("t", 1, batch(&["value"])).await;
    let response = consumer.receive::<FetchRequest>(12).await;
    let got: Vec<_> = partitions(&response)
        .into_iter()
        .map(|one| (one.partition_index, offsets(one)))
        .collect();
    assert_eq!(got, [(0, vec![]), (1, vec![0])]);
    assert_eq!(node.node.fetches_waiting(), 0);
}

#[tokio::test]
async fn a_fetch_waits_for_its_min_bytes() {
    let node = TestNode::start(&[]).await;
    let (mut consumer, mut producer) = (node.client().await, node.client().await);
    producer.create("t", 1, &[]).await;
    let size = i32::try_from(batch(&["value"]).len()).unwrap();
    let request = waiting_request(vec![fetch_topic("t", NO_ID, 0, 0)]).with_min_bytes(3 * size);
    consumer.send(12, &request).await;
    for _ in 0..3 {
        until_waiting(&node, 1).await;
        producer.produce("t", 0, batch(&["value"])).await;
    }
    let response = consumer.receive::<FetchRequest>(12).await;
    assert_eq!(offsets(partitions(&response)[0]), [0, 1, 2]);
}

#[tokio::test]
async fn records_of_a_partition_that_did_not_change_during_the_wait_are_returned_too() {
    let node = TestNode::start(&[]).await;
    let (mut consumer, mut producer) = (node.client().await, node.client().await);
    producer.create("t", 3, &[]).await;
    producer.produce("t", 0, batch(&["value"])).await;
    let size = i32::try_from(batch(&["value"]).len()).unwrap();
    let topics = (0..3).map(|partition| fetch_topic("t", NO_ID, partition, 0));
    let request = waiting_request(topics.collect()).with_min_bytes(2 * size);
    consumer.send(12, &request).await;
    until_waiting(&node, 1).await;
    producer.produce("t", 2, batch(&["value"])).await;
    let response = consumer.receive::<FetchRequest>(12).await;
    let got: Vec<_> = partitions(&response).into_iter().map(offsets).collect();
    assert_eq!(got, [vec![0], vec![], vec![0]]);
}

#[tokio::test]
async fn a_fetch_completes_at_its_deadline() {
    let node = TestNode::start(&[]).await;
    let mut consumer = node.client().await;
    consumer.create("t", 1, &[]).await;
    let begun = Instant::now();
    let unknown = fetch_topic("nope", NO_ID, 0, 0);
    let request = fetch_request(vec![unknown, fetch_topic("t", NO_ID, 0, 0)]).with_max_wait_ms(50);
    let response = consumer.request(12, &request).await;
    assert!(begun.elapsed() >= Duration::from_millis(50));
    // Partitions that were rejected beforehand do not complete the fetch early.
    let codes: Vec<_> = partitions(&response)
        .into_iter()
        .map(|one| error_name(one.error_code))
        .collect();
    assert_eq!(codes, ["NONE", "UNKNOWN_TOPIC_OR_PARTITION"]);
}

#[tokio::test]
async fn fetches_that_cannot_wait_complete_at_once() {
    let node = TestNode::start(&[]).await;
    let mut consumer = node.client().await;
    consumer.create("t", 1, &[]).await;
    for request in [
        waiting_request(Vec::new()),
        waiting_request(vec![fetch_topic("nope", NO_ID, 0, 0)]),
        waiting_request(vec![
            fetch_topic("t", NO_ID, 0, 99),
            fetch_topic("t", NO_ID, 0, 99),
        ]),
        waiting_request(vec![fetch_topic("t", NO_ID, 0, 0)]).with_min_bytes(0),
    ] {
        consumer.request(12, &request).await;
    }
}

#[tokio::test]
async fn the_deletion_of_a_topic_completes_its_waiting_fetches() {
    let node = TestNode::start(&[]).await;
    let (mut consumer, mut admin) = (node.client().await, node.client().await);
    admin.create("t", 1, &[]).await;
    consumer
        .send(12, &waiting_request(vec![fetch_topic("t", NO_ID, 0, 0)]))
        .await;
    until_waiting(&node, 1).await;
    let deleted = DeleteTopicState::default().with_name(Some(topic_name("t")));
    let request = DeleteTopicsRequest::default()
        .with_timeout_ms(20_000)
        .with_topics(vec![deleted]);
    admin.request(6, &request).await;
    let response = consumer.receive::<FetchRequest>(12).await;
    assert_eq!(
        error_name(partitions(&response)[0].error_code),
        "UNKNOWN_TOPIC_OR_PARTITION"
    );
}

#[tokio::test]
async fn a_node_completes_waiting_fetches_when_it_stops() {
    let node = TestNode::start(&[]).await;
    let mut consumer = node.client().await;
    consumer.create("t", 1, &[]).await;
    consumer
        .send(12, &waiting_request(vec![fetch_topic("t", NO_ID, 0, 0)]))
        .await;
    until_waiting(&node, 1).await;
    let stopping = tokio::spawn(node.node.shutdown());
    let response = consumer.receive::<FetchRequest>(12).await;
    assert_eq!(error_name(partitions(&response)[0].error_code), "NONE");
    timeout(TEST_TIMEOUT, stopping)
        .await
        .expect("a stop in time")
        .unwrap()
        .unwrap();
}

#[tokio::test]
async fn a_waiting_fetch_is_discarded_when_its_consumer_disconnects() {
    let node = TestNode::start(&[]).await;
    let mut consumer = node.client().await;
    consumer.create("t", 1, &[]).await;
    let request = fetch_request(vec![fetch_topic("t", NO_ID, 0, 0)]).with_max_wait_ms(100);
    consumer.send(12, &request).await;
    until_waiting(&node, 1).await;
    drop(consumer);
    until_waiting(&node, 0).await;
}
