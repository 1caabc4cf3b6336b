//! Creates topics and waits for their leaders.

use std::time::Duration;

use ottla_client::Client;
use ottla_client::admin::NewTopic;
use ottla_client::cluster::TopicMetadata;
use ottla_protocol::ErrorCode;
use tokio::time::sleep;

/// The topic for the warm-up.
pub(crate) const WARM_UP: &str = "warm-up";
/// The topic that is measured.
pub(crate) const TOPIC: &str = "measured";

const TOPICS_PER_REQUEST: usize = 100;

/// How often the metadata is requested.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Creates a topic, and waits until all of its partitions have leaders.
pub(crate) async fn create(client: &Client, name: &str, partitions: i32, configs: &[(&str, &str)]) {
    let text = |&(key, value): &(&str, &str)| (key.to_owned(), value.to_owned());
    let create = async |replication_factor| {
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            replication_factor,
            configs: configs.iter().map(text).collect(),
            ..NewTopic::default()
        };
        client
            .admin()
            .create_topics(&[topic], false)
            .await?
            .remove(0)
    };
    let created = match create(None).await {
        // Not every peer has a default (KIP-464).
        Err(error)
            if error.code() == Some(ErrorCode::InvalidReplicationFactor)
                && client.view().brokers.len() == 1 =>
        {
            create(Some(1)).await
        }
        created => created,
    };
    created.unwrap_or_else(|error| panic!("cannot create {name}: {error}"));
    wait_until(client, name, is_led).await;
}

/// Waits until the metadata of a topic satisfies a condition, without a time limit.
pub(crate) async fn wait_until(
    client: &Client,
    name: &str,
    condition: impl Fn(&TopicMetadata) -> bool,
) {
    loop {
        let topic = client.admin().describe_topic(name).await;
        // The broker may not know the topic yet.
        if topic.is_ok_and(|topic| condition(&topic)) {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Creates topics with one partition each, and waits until all have leaders.
pub(crate) async fn create_many(client: &Client, count: usize) {
    let topics: Vec<NewTopic> = (0..count)
        .map(|number| NewTopic {
            name: format!("one-of-many-{number}"),
            partitions: Some(1),
            ..NewTopic::default()
        })
        .collect();
    for request in topics.chunks(TOPICS_PER_REQUEST) {
        let outcomes = client.admin().create_topics(request, false).await;
        for outcome in outcomes.unwrap_or_else(|error| panic!("cannot create topics: {error}")) {
            outcome.unwrap_or_else(|error| panic!("cannot create a topic: {error}"));
        }
    }
    while count_led(client).await < count {
        sleep(POLL_INTERVAL).await;
    }
}

async fn count_led(client: &Client) -> usize {
    let topics = client.admin().list_topics().await;
    let topics = topics.unwrap_or_else(|error| panic!("cannot list topics: {error}"));
    topics.iter().filter(|topic| is_led(topic)).count()
}

fn is_led(topic: &TopicMetadata) -> bool {
    let mut partitions = topic.partitions.iter();
    partitions.all(|partition| partition.leader.is_some())
}
