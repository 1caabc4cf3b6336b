//! Lag of groups in the metrics.

use std::time::Duration;

use ottla_network::metrics::exposition::parse;
use ottla_protocol::messages::FindCoordinatorRequest;

use super::offsets::commit;
use crate::node::test_cluster::{
    create_replicated, leader, move_leader, produce, start_three_with, topic,
};
use crate::node::testing::{TestNode, batch, text};

/// The value of one series, if there is one.
fn value(node: &TestNode, series: &str) -> Option<f64> {
    let samples = parse(&node.metrics());
    let found = samples.iter().find(|(name, _)| name == series)?;
    Some(found.1)
}

pub(super) async fn until(node: &TestNode, series: &str, expected: Option<f64>) {
    let deadline = tokio::time::Instant::now() + Duration::from_secs(20);
    while value(node, series) != expected {
        assert!(tokio::time::Instant::now() < deadline, "{}", node.metrics());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn the_metrics_have_a_limited_number_of_group_lags() {
    let settings = [
        "offsets.topic.num.partitions=2",
        "ottla.group.lag.interval.ms=100",
        "ottla.group.lag.listed.max=2",
    ];
    let node = TestNode::start(&settings).await;
    let mut client = node.client().await;
    let request = FindCoordinatorRequest::default().with_key(text("g"));
    assert_eq!(client.request(3, &request).await.error_code, 0);
    let id = client.create("t", 3, &[]).await;
    for (partition, values) in [&["a", "b", "c"][..], &["a", "b"], &["a"]]
        .iter()
        .enumerate()
    {
        let partition = i32::try_from(partition).unwrap();
        client.produce("t", partition, batch(values)).await;
        let committed = client.request(9, &commit("t", id, partition, 1)).await;
        assert_eq!(committed.topics[0].partitions[0].error_code, 0);
    }
    let of = |name: &str, partition: i32| {
        format!("ottla_group_lag_{name}{{group=\"g\",topic=\"t\",partition=\"{partition}\"}}")
    };
    until(&node, &of("records", 0), Some(2.0)).await;
    until(&node, &of("records", 1), Some(1.0)).await;
    // The smallest lag (0) is the one that is not listed.
    until(&node, "ottla_group_lag_omitted_partitions", Some(1.0)).await;
    assert_eq!(value(&node, &of("records", 2)), None);
    assert!(value(&node, &of("seconds", 0)).unwrap() < 3600.0);
    client.request(9, &commit("t", id, 0, 3)).await;
    until(&node, &of("records", 0), Some(0.0)).await;
    assert_eq!(value(&node, &of("seconds", 0)), Some(0.0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_coordinator_reports_the_lag_in_partitions_that_others_lead() {
    let settings = |_| vec!["ottla.group.lag.interval.ms=100".to_owned()];
    let nodes = start_three_with(settings).await;
    create_replicated(&nodes[0], "t").await;
    produce(&nodes, "t", "a").await;
    let id = topic(&nodes[0], "t").await.id.0;
    let request = FindCoordinatorRequest::default().with_key(text("g"));
    let coordinator = loop {
        let found = nodes[0].client().await.request(3, &request).await;
        let node = nodes.iter().find(|node| node.id().0 == found.node_id.0);
        if let Some(node) = node {
            let request = commit("t", id, 0, 1);
            let committed = node.client().await.request(9, &request).await;
            if committed.topics[0].partitions[0].error_code == 0 {
                break node;
            }
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    while nodes[leader(&nodes, "t").await.0].id() == coordinator.id() {
        move_leader(&nodes, "t").await;
    }
    produce(&nodes, "t", "b").await;
    let series = "ottla_group_lag_records{group=\"g\",topic=\"t\",partition=\"0\"}";
    until(coordinator, series, Some(1.0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_coordinator_reports_partitions_that_it_does_not_host_and_those_without_a_commit() {
    let settings = |_| {
        vec![
            "ottla.group.lag.interval.ms=100".to_owned(),
            "default.replication.factor=1".to_owned(),
        ]
    };
    let nodes = start_three_with(settings).await;
    let id = nodes[0].client().await.create("t", 6, &[]).await;
    let request = FindCoordinatorRequest::default().with_key(text("g"));
    nodes[0].client().await.request(3, &request).await;
    // Only the leader accepts the records, and only the coordinator accepts the offset.
    let mut coordinator = &nodes[0];
    for partition in 0..6 {
        let (mut is_written, mut is_committed) = (false, partition == 5);
        for node in nodes.iter().cycle() {
            let mut client = node.client().await;
            if !is_written {
                let produced = client
                    .produce("t", partition, batch(&["a", "b", "c"]))
                    .await;
                is_written = produced.error_code == 0;
            } else if !is_committed {
                let committed = client.request(9, &commit("t", id, partition, 1)).await;
                (is_committed, coordinator) =
                    (committed.topics[0].partitions[0].error_code == 0, node);
            } else {
                break;
            }
        }
    }
    for partition in 0..5 {
        let labels = format!("{{group=\"g\",topic=\"t\",partition=\"{partition}\"}}");
        until(
            coordinator,
            &format!("ottla_group_lag_records{labels}"),
            Some(2.0),
        )
        .await;
    }
    let series = "ottla_group_uncommitted_partition_records{group=\"g\",topic=\"t\"}";
    until(coordinator, series, Some(3.0)).await;
    until(coordinator, "ottla_group_lag_unknown_partitions", Some(0.0)).await;
}
