//! Cordoned brokers (KIP-1066).

use ottla_protocol::NodeId;
use ottla_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use ottla_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use ottla_protocol::messages::{
    AlterPartitionReassignmentsRequest, IncrementalAlterConfigsRequest,
};

use super::test_cluster::{start_three_with, topic, wait_until};
use super::testing::{TestNode, create_request, error_name, new_topic, text, topic_name};

async fn cordon(node: &TestNode, resource: &str, value: &str) -> &'static str {
    let config = AlterableConfig::default()
        .with_name(text("cordoned.log.dirs"))
        .with_value(Some(text(value)));
    let resource = AlterConfigsResource::default()
        .with_resource_type(4)
        .with_resource_name(text(resource))
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    error_name(node.client().await.request(1, &request).await.responses[0].error_code)
}

async fn reassign(node: &TestNode, replicas: &[i32]) -> &'static str {
    let partition = ReassignablePartition::default()
        .with_replicas(Some(replicas.iter().map(|it| (*it).into()).collect()));
    let topic = ReassignableTopic::default()
        .with_name(topic_name("t"))
        .with_partitions(vec![partition]);
    let request = AlterPartitionReassignmentsRequest::default()
        .with_timeout_ms(20_000)
        .with_topics(vec![topic]);
    error_name(node.client().await.request(0, &request).await.responses[0].partitions[0].error_code)
}

#[tokio::test]
async fn a_cordoned_broker_keeps_its_replicas_and_gets_no_new_ones() {
    let nodes =
        start_three_with(|id| Vec::from_iter((id == 3).then(|| "cordoned.log.dirs=*".to_owned())))
            .await;
    let (first, third) = (&nodes[0], &nodes[2]);
    wait_until("all are registered", async || {
        first.broker().metadata_cache.current().brokers().count() == 3
    })
    .await;
    let request = create_request(vec![
        new_topic("t", 6, 2, &[]),
        new_topic("wide", 1, 3, &[]),
    ]);
    let created = first.client().await.request(7, &request).await.topics;
    assert_eq!(created[0].error_code, 0);
    let message = created[1].error_message.as_deref().unwrap();
    assert!(
        message.ends_with("or some brokers have all their log directories cordoned."),
        "{message}"
    );
    assert!(
        topic(first, "t")
            .await
            .partitions
            .iter()
            .all(|it| !it.replicas.contains(&NodeId(3)))
    );
    assert_eq!(reassign(first, &[1, 3]).await, "INVALID_REPLICA_ASSIGNMENT");

    // The dynamic value overrides the static one.
    assert_eq!(cordon(third, "3", "").await, "NONE");
    assert_eq!(reassign(first, &[1, 3]).await, "NONE");
    let path = third.broker().config.data_dir.display();
    assert_eq!(cordon(third, "3", &format!(" {path}/")).await, "NONE");
    assert!(
        third
            .broker()
            .metadata_cache
            .current()
            .is_cordoned(NodeId(3))
    );
    assert_eq!(reassign(first, &[3, 1]).await, "NONE");
}

#[tokio::test]
async fn only_the_brokers_own_directory_can_be_cordoned() {
    let node = TestNode::start(&[]).await;
    let id = node.id().to_string();
    for (resource, value) in [(&*id, "/elsewhere"), (&id, "*,*"), ("", "*")] {
        assert_eq!(
            cordon(&node, resource, value).await,
            "INVALID_REQUEST",
            "{value}"
        );
    }
}
