//! The writer, the reader, and the commands of the operator.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ottla_broker::node::recover_majority;
use ottla_client::admin::NewTopic;
use ottla_client::{
    Client, Consumer, ConsumerConfig, Producer, ProducerConfig, ProducerRecord, StartFrom,
    TopicPartition,
};
use ottla_config::Config;
use ottla_platform::sim::SimClock;
use ottla_protocol::NodeId;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use crate::history::RecordValue;
use crate::recovery_history::RecoveryHistory;
use crate::world::shared::TOPIC;
use crate::world::workload::{RETRY_DELAY, client_config, random_duration, value_of};

/// The text before the number of a record.
pub(super) const VALUE_PREFIX: &str = "record ";
pub(super) const PARTITIONS: usize = 2;
const DELIVERY_MAX: Duration = Duration::from_secs(2);
const PAUSE_MS_MAX: u64 = 150;

pub(super) type Observed = Arc<Mutex<Observations>>;

#[derive(Default)]
pub(super) struct Observations {
    pub(super) history: RecoveryHistory,
    /// The hosts that clients connect to.
    pub(super) bootstrap: Vec<String>,
    pub(super) next_value: RecordValue,
    /// The last record that each partition has acknowledged.
    newest: [Option<RecordValue>; PARTITIONS],
}

impl Observations {
    pub(super) fn has_progressed_since(&self, value: RecordValue) -> bool {
        self.newest.iter().all(|it| *it >= Some(value))
    }
}

async fn connect(observed: &Observed) -> Client {
    loop {
        let config = client_config(observed.lock().bootstrap.clone());
        if let Ok(client) = Client::connect(config).await {
            return client;
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Writes to all partitions for the whole run.
pub(super) async fn write(observed: Observed) -> turmoil::Result {
    join_all((0..PARTITIONS).map(|partition| write_partition(&observed, partition))).await;
    Ok(())
}

/// After a failure it starts over with a new producer, as an application that is restarted.
async fn write_partition(observed: &Observed, partition: usize) {
    loop {
        let producer = Producer::new(&connect(observed).await, producer_config());
        while let Ok(Some(value)) =
            timeout(2 * DELIVERY_MAX, deliver(observed, &producer, partition)).await
        {
            observed.lock().history.acknowledged.insert(value);
            observed.lock().newest[partition] = Some(value);
            sleep(random_duration(PAUSE_MS_MAX)).await;
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Sends one record to the first partition of another topic. Returns whether it was acknowledged.
pub(super) async fn write_once(observed: Observed, topic: &str, value_bytes: usize) -> bool {
    let config = ProducerConfig {
        idempotent: false,
        ..producer_config()
    };
    let producer = Producer::new(&connect(&observed).await, config);
    let value = vec![b'-'; value_bytes];
    let record = ProducerRecord {
        topic,
        partition: Some(0),
        value: Some(&value),
        ..ProducerRecord::default()
    };
    let delivery = async { producer.send(record).await.ok()?.wait().await.ok() };
    matches!(timeout(DELIVERY_MAX, delivery).await, Ok(Some(_)))
}

/// Reads the first partition of another topic until a value has this length.
pub(super) async fn find_record(observed: Observed, topic: &str, value_bytes: usize) {
    loop {
        let start = [(TopicPartition::new(topic, 0), StartFrom::Earliest)];
        let mut consumer =
            Consumer::new(&connect(&observed).await, ConsumerConfig::default(), start);
        while let Ok(fetched) = consumer.next().await {
            let mut values = fetched.records().flatten().filter_map(|it| it.value);
            if values.any(|it| it.len() == value_bytes) {
                return;
            }
        }
        sleep(RETRY_DELAY).await;
    }
}

pub(super) fn producer_config() -> ProducerConfig {
    ProducerConfig {
        delivery_timeout: DELIVERY_MAX,
        create_topics: false,
        clock: Arc::new(SimClock::default()),
        ..ProducerConfig::default()
    }
}

async fn deliver(
    observed: &Observed,
    producer: &Producer,
    partition: usize,
) -> Option<RecordValue> {
    let value = observed.lock().next_value;
    observed.lock().next_value += 1;
    let text = format!("{VALUE_PREFIX}{value}:");
    let record = ProducerRecord {
        topic: TOPIC,
        partition: Some(partition as i32),
        value: Some(text.as_bytes()),
        ..ProducerRecord::default()
    };
    producer.send(record).await.ok()?.wait().await.ok()?;
    Some(value)
}

/// Creates the topic with replicas on the first brokers, and different leaders.
pub(super) async fn create_topic(observed: Observed, replicas: i32) {
    let of_partition = |first: i32| {
        (0..replicas)
            .map(|it| NodeId((first + it) % replicas + 1))
            .collect()
    };
    let assignments = (0..PARTITIONS as i32).map(of_partition).collect();
    create_assigned(observed, TOPIC, assignments).await;
}

pub(super) async fn create_assigned(observed: Observed, name: &str, assignments: Vec<Vec<NodeId>>) {
    let topic = [NewTopic {
        name: name.to_owned(),
        assignments,
        ..NewTopic::default()
    }];
    let client = connect(&observed).await;
    while client.admin().describe_topic(name).await.is_err() {
        let outcome = client.admin().create_topics(&topic, false).await;
        tracing::debug!(?outcome, "The topic was requested");
        sleep(RETRY_DELAY).await;
    }
}

/// Waits until all replicas are in sync, and no reassignment of a replica or a voter is in progress.
pub(super) async fn wait_until_settled(observed: Observed, voters: usize) {
    loop {
        let client = connect(&observed).await;
        let admin = client.admin();
        let is_in_sync = admin.describe_topic(TOPIC).await.is_ok_and(|topic| {
            topic
                .partitions
                .iter()
                .all(|it| it.in_sync.len() == it.replicas.len())
        });
        let has_voters = admin
            .describe_quorum()
            .await
            .is_ok_and(|it| it.voters.len() >= voters);
        if is_in_sync && has_voters {
            return;
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Waits until each partition has a leader other than this broker.
pub(super) async fn wait_until_replaced(observed: Observed, broker: NodeId) {
    loop {
        let topic = connect(&observed).await.admin().describe_topic(TOPIC).await;
        let mut leaders = topic
            .iter()
            .flat_map(|it| &it.partitions)
            .map(|it| it.leader);
        if topic.is_ok() && leaders.all(|it| it.is_some_and(|it| it != broker)) {
            return;
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Repeats `ottla recover majority` until it succeeds.
pub(super) async fn recover(survivor: Config, lost: Vec<NodeId>) {
    while let Err(reason) = recover_majority(&survivor, lost.clone(), true).await {
        tracing::info!(reason, "Operator: the recovery has failed");
        sleep(RETRY_DELAY).await;
    }
}

/// Repeats unclean elections for all partitions until they have leaders, or until one has taken effect although its response was
/// lost. A second election would deliberately give up the records that the first leader has acknowledged.
pub(super) async fn elect_unclean(observed: Observed, has_taken_effect: fn() -> bool) {
    let mut left: Vec<(&str, i32)> = (0..PARTITIONS as i32).map(|it| (TOPIC, it)).collect();
    while !left.is_empty() && !has_taken_effect() {
        let outcomes = connect(&observed)
            .await
            .admin()
            .elect_unclean_leaders(&left)
            .await;
        tracing::info!(?outcomes, "Operator: unclean elections were requested");
        for ((_, partition), outcome) in outcomes.unwrap_or_default() {
            left.retain(|it| it.1 != partition || outcome.is_err());
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Reads at least up to the records that have been acknowledged so far.
pub(super) async fn read_all(observed: Observed) -> BTreeSet<RecordValue> {
    let (mut values, newest) = (BTreeSet::new(), observed.lock().newest);
    for (partition, newest) in (0..).zip(newest) {
        let (mut consumer, mut highest) = (None, None);
        // The records of a partition are in the order of their values, except those that have timed out.
        while highest < newest {
            if consumer.is_none() {
                let start = [(TopicPartition::new(TOPIC, partition), StartFrom::Earliest)];
                consumer = Some(Consumer::new(
                    &connect(&observed).await,
                    ConsumerConfig::default(),
                    start,
                ));
            }
            let Ok(fetched) = consumer.as_mut().expect("it was just made").next().await else {
                consumer = None;
                sleep(RETRY_DELAY).await;
                continue;
            };
            for record in fetched.records().flatten() {
                let value =
                    value_of(&record.value.as_deref().unwrap_or_default()[VALUE_PREFIX.len()..]);
                highest = highest.max(Some(value));
                values.insert(value);
            }
        }
    }
    values
}
