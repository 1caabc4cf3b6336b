//! Ottla's own client, connected to a broker of a test.

use std::collections::BTreeMap;

use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource, NewTopic};
use ottla_client::{
    Address, Client, ClientConfig, Consumer, ConsumerConfig, IsolationLevel, OffsetSpec, StartFrom,
    TopicPartition,
};
use ottla_protocol::records::Record;

use crate::broker::BrokerProcess;

/// A client that is connected to this broker.
pub async fn connect(broker: &BrokerProcess) -> Client {
    let address = Address::new("127.0.0.1", broker.port());
    Client::connect(ClientConfig::new(vec![address]))
        .await
        .unwrap_or_else(|error| panic!("cannot connect to {}: {error}", broker.bootstrap()))
}

/// A client that is connected to these brokers, given as a list with commas.
pub async fn connect_to(bootstrap: &str) -> Client {
    let addresses = Address::parse_list(bootstrap).expect("they are addresses");
    Client::connect(ClientConfig::new(addresses))
        .await
        .unwrap_or_else(|error| panic!("cannot connect to {bootstrap}: {error}"))
}

/// Creates a topic with these settings; fails the test if that fails.
pub async fn create_topic(client: &Client, name: &str, partitions: i32, configs: &[(&str, &str)]) {
    let text = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: Some(partitions),
        configs: configs.iter().map(text).collect(),
        ..NewTopic::default()
    };
    client
        .admin()
        .create_topics(&[topic], false)
        .await
        .and_then(|mut outcomes| outcomes.remove(0))
        .unwrap_or_else(|error| panic!("cannot create {name}: {error}"));
}

pub async fn end_offsets(client: &Client, topic: &str, partitions: i32) -> Vec<i64> {
    let requests: BTreeMap<TopicPartition, OffsetSpec> = (0..partitions)
        .map(|partition| (TopicPartition::new(topic, partition), OffsetSpec::Latest))
        .collect();
    let responses = client
        .admin()
        .list_offsets(requests, IsolationLevel::ReadUncommitted)
        .await;
    let offset = |(partition, response)| match response {
        Ok(ottla_client::admin::ListedOffset { offset, .. }) => offset.0,
        Err(error) => panic!("no end offset of {partition}: {error}"),
    };
    responses.into_iter().map(offset).collect()
}

/// Sets settings of a group; fails the test if that fails.
pub async fn configure_group(client: &Client, group: &str, configs: &[(&str, &str)]) {
    let change = |(name, value): &(&str, &str)| AlterConfigOp {
        name: (*name).to_owned(),
        operation: ConfigOperation::Set((*value).to_owned()),
    };
    let changes: Vec<_> = configs.iter().map(change).collect();
    let resource = ConfigResource::Group(group.to_owned());
    let altered = client
        .admin()
        .alter_configs(&resource, &changes, false)
        .await;
    altered.unwrap_or_else(|error| panic!("cannot configure {group}: {error}"));
}

/// The records of each partition from these offsets to its present end.
pub async fn read_from(client: &Client, topic: &str, starts: &[i64]) -> Vec<Vec<Record>> {
    let count = i32::try_from(starts.len()).expect("there are few partitions");
    let mut all = Vec::new();
    for (number, (start, end)) in
        (0..).zip(starts.iter().zip(end_offsets(client, topic, count).await))
    {
        let from = (TopicPartition::new(topic, number), StartFrom::Earliest);
        let mut consumer = Consumer::new(client, ConsumerConfig::default(), [from]);
        let (mut records, mut next) = (Vec::new(), *start);
        while next < end {
            let fetched = consumer
                .next()
                .await
                .unwrap_or_else(|error| panic!("{topic}: {error}"));
            let read = fetched
                .records()
                .map(|it| it.expect("the records are intact"));
            records.extend(read.filter(|it| it.offset.0 >= *start));
            next = fetched.next_offset.0;
        }
        all.push(records);
    }
    all
}
