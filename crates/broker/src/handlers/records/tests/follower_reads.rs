//! Reading from a follower in the consumer's rack (KIP-392), in a cluster with three racks.

use std::time::Duration;

use ottla_network::metrics::exposition::parse;
use ottla_protocol::Offset;
use ottla_protocol::messages::FetchResponse;
use ottla_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use ottla_protocol::messages::{DeleteRecordsRequest, FetchRequest};
use tokio::time::{Instant, sleep, timeout};

use super::fetching::{NO_ID, fetch_request, fetch_topic, offsets, partitions};
use crate::node::test_cluster::{
    create_replicated, leader, produce, replica, start_three, start_three_with, topic, wait_until,
};
use crate::node::testing::{TEST_TIMEOUT, TestNode, error_name, text, topic_name};

const RACK_AWARE: &str =
    "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// Three nodes in racks of their own, and a topic with one record that is replicated to all.
async fn three_racks() -> Vec<TestNode> {
    let nodes =
        start_three_with(|id| vec![format!("broker.rack=r{id}"), RACK_AWARE.to_owned()]).await;
    create_replicated(&nodes[0], "t").await;
    assert_eq!(produce(&nodes, "t", "a").await, 0);
    wait_for_high_watermark(&nodes, 1).await;
    nodes
}

/// Waits until all nodes have this high watermark and are in sync.
async fn wait_for_high_watermark(nodes: &[TestNode], high_watermark: i64) {
    for node in nodes {
        let replica = replica(node, "t").await;
        wait_until("a commit is known", async || {
            replica.watermarks().high_watermark >= Offset(high_watermark)
        })
        .await;
    }
    let (at, _) = leader(nodes, "t").await;
    let topic = topic(&nodes[at], "t").await;
    let broker = nodes[at].broker();
    wait_until("all are in sync", async || {
        ottla_broker_state::leader::find_leader(broker, &topic, 0)
            .is_some_and(|it| it.in_sync.len() == nodes.len())
    })
    .await;
}

fn from_rack(rack: &str, offset: i64) -> FetchRequest {
    fetch_request(vec![fetch_topic("t", NO_ID, 0, offset)]).with_rack_id(text(rack))
}

async fn ask(node: &TestNode, version: i16, request: FetchRequest) -> FetchResponse {
    node.client().await.request(version, &request).await
}

/// The error, the preferred read replica, and the base offsets of the returned batches.
fn summary(response: &FetchResponse) -> (&'static str, i32, Vec<i64>) {
    let partition = partitions(response)[0];
    (
        error_name(partition.error_code),
        partition.preferred_read_replica.0,
        offsets(partition),
    )
}

fn metric(node: &TestNode, series: &str) -> f64 {
    let samples = parse(&node.metrics());
    samples
        .into_iter()
        .find(|(name, _)| name == series)
        .unwrap()
        .1
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_is_redirected_to_the_follower_in_its_rack() {
    let nodes = three_racks().await;
    let (at, _) = leader(&nodes, "t").await;
    let (leading_node, near) = (&nodes[at], &nodes[(at + 1) % 3]);
    let rack = format!("r{}", near.id().0);
    for version in [11, 12] {
        let response = ask(leading_node, version, from_rack(&rack, 0)).await;
        assert_eq!(
            summary(&response),
            ("NONE", near.id().0, vec![]),
            "{version}"
        );
        assert_eq!(partitions(&response)[0].high_watermark, 1);
        let read = ask(near, version, from_rack(&rack, 0)).await;
        assert_eq!(summary(&read), ("NONE", -1, vec![0]), "{version}");
        assert_eq!(partitions(&read)[0].high_watermark, 1);
    }
    assert!(metric(near, "ottla_fetched_bytes_total{from=\"follower\"}") > 0.0);
    assert_eq!(
        metric(near, "ottla_fetched_bytes_total{from=\"leader\"}"),
        0.0
    );
    assert_eq!(
        metric(
            leading_node,
            "ottla_fetch_preferred_replica_redirects_total"
        ),
        2.0
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_follower_in_its_rack_a_consumer_reads_from_the_leader() {
    let nodes = three_racks().await;
    let (at, _) = leader(&nodes, "t").await;
    let own_rack = format!("r{}", nodes[at].id().0);
    let near = nodes[(at + 1) % 3].id().0;
    let elsewhere = format!("r{near}");
    for (version, rack, offset, expected) in [
        (12, own_rack.as_str(), 0, ("NONE", -1, vec![0])),
        (12, "nowhere", 0, ("NONE", -1, vec![0])),
        (12, "", 0, ("NONE", -1, vec![0])),
        (10, "", 0, ("NONE", -1, vec![0])),
        (12, &elsewhere, 0, ("NONE", near, vec![])),
        // No follower has more records than the leader.
        (12, &elsewhere, 7, ("OFFSET_OUT_OF_RANGE", -1, vec![])),
        (12, &elsewhere, -1, ("OFFSET_OUT_OF_RANGE", -1, vec![])),
    ] {
        let response = ask(&nodes[at], version, from_rack(rack, offset)).await;
        assert_eq!(summary(&response), expected, "{version} {rack:?} {offset}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn racks_are_ignored_without_a_rack_aware_selector() {
    let nodes = start_three().await;
    create_replicated(&nodes[0], "t").await;
    produce(&nodes, "t", "a").await;
    let (at, _) = leader(&nodes, "t").await;
    let response = ask(&nodes[at], 12, from_rack("r1", 0)).await;
    assert_eq!(summary(&response), ("NONE", -1, vec![0]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_is_not_redirected_to_a_stopped_follower() {
    let mut nodes = three_racks().await;
    let (at, _) = leader(&nodes, "t").await;
    let gone = nodes.remove((at + 1) % 3);
    let rack = format!("r{}", gone.id().0);
    let (at, _) = leader(&nodes, "t").await;
    let sent = ask(&nodes[at], 12, from_rack(&rack, 0)).await;
    assert_eq!(summary(&sent).1, gone.id().0);
    timeout(TEST_TIMEOUT, gone.node.shutdown())
        .await
        .unwrap()
        .unwrap();
    wait_until("the leader gives the records itself", async || {
        let response = ask(&nodes[at], 12, from_rack(&rack, 0)).await;
        summary(&response) == ("NONE", -1, vec![0])
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_rejects_older_consumers_and_offsets_that_it_does_not_have() {
    let nodes = three_racks().await;
    let (at, epoch) = leader(&nodes, "t").await;
    assert_eq!(produce(&nodes, "t", "b").await, 1);
    wait_for_high_watermark(&nodes, 2).await;
    let topic = DeleteRecordsTopic::default()
        .with_name(topic_name("t"))
        .with_partitions(vec![DeleteRecordsPartition::default().with_offset(1)]);
    let request = DeleteRecordsRequest::default()
        .with_timeout_ms(20_000)
        .with_topics(vec![topic]);
    let deleted = nodes[at].client().await.request(2, &request).await;
    assert_eq!(deleted.topics[0].partitions[0].error_code, 0);
    let near = &nodes[(at + 1) % 3];
    let follower = replica(near, "t").await;
    wait_until("the follower knows the log start", async || {
        follower.watermarks().log_start_offset == Offset(1)
    })
    .await;
    for (version, offset, believed, expected) in [
        (10, 1, -1, "NOT_LEADER_OR_FOLLOWER"),
        (11, 1, -1, "NONE"),
        (12, 0, -1, "OFFSET_OUT_OF_RANGE"),
        (12, 1, epoch, "NONE"),
        (12, 2, epoch, "NONE"),
        (12, 3, epoch, "OFFSET_OUT_OF_RANGE"),
        (12, 1, epoch - 1, "FENCED_LEADER_EPOCH"),
        (12, 1, epoch + 1, "UNKNOWN_LEADER_EPOCH"),
    ] {
        let mut request = from_rack("", offset);
        request.topics[0].partitions[0].current_leader_epoch = believed;
        let response = ask(near, version, request).await;
        assert_eq!(
            summary(&response).0,
            expected,
            "{version} {offset} {believed}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_waiting_fetch_at_a_follower_is_completed_by_a_commit() {
    let nodes = three_racks().await;
    let (at, _) = leader(&nodes, "t").await;
    let near = &nodes[(at + 1) % 3];
    let request = from_rack("", 1).with_max_wait_ms(60_000);
    let waiting = async {
        let response = timeout(TEST_TIMEOUT, ask(near, 12, request)).await;
        assert_eq!(
            summary(&response.expect("woken, not late")),
            ("NONE", -1, vec![1])
        );
    };
    let producing = async {
        wait_until("the fetch waits", async || {
            near.broker().fetches.purgatory.waiting_count() == 1
        })
        .await;
        assert_eq!(produce(&nodes, "t", "b").await, 1);
    };
    tokio::join!(waiting, producing);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_without_a_leader_rejects_its_consumers() {
    let mut nodes = three_racks().await;
    let (at, _) = leader(&nodes, "t").await;
    let remaining = nodes.remove((at + 1) % 3);
    for node in nodes {
        timeout(TEST_TIMEOUT, node.node.shutdown())
            .await
            .unwrap()
            .unwrap();
    }
    let began = Instant::now();
    loop {
        let request = from_rack("", 1).with_max_wait_ms(500);
        let response = timeout(TEST_TIMEOUT, ask(&remaining, 12, request)).await;
        if summary(&response.expect("in time")).0 == "NOT_LEADER_OR_FOLLOWER" {
            break;
        }
        assert!(
            began.elapsed() < TEST_TIMEOUT,
            "it still responds as a follower with a leader"
        );
        sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_gets_the_preferred_replica_in_each_response() {
    let nodes = three_racks().await;
    let (at, _) = leader(&nodes, "t").await;
    let near = nodes[(at + 1) % 3].id().0;
    let rack = format!("r{near}");
    let mut client = nodes[at].client().await;
    let begin = from_rack(&rack, 0).with_session_epoch(0);
    let begun = client.request(12, &begin).await;
    assert_eq!(summary(&begun), ("NONE", near, vec![]));
    for epoch in 1..3 {
        let again = fetch_request(Vec::new())
            .with_rack_id(text(&rack))
            .with_session_id(begun.session_id)
            .with_session_epoch(epoch);
        let response = client.request(12, &again).await;
        assert_eq!(summary(&response), ("NONE", near, vec![]), "{epoch}");
    }
}
