//! A leader that is killed or paused, until a write is acknowledged again.

use std::time::{Duration, Instant};

use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_tests::client::connect_to;
use tokio::time::sleep;

use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, lower_is_better};
use crate::latencies::Latencies;
use crate::load::topics::{TOPIC, create, wait_until};

const KILLED: Figure = lower_is_better("time from kill -9 to the next acknowledged write, s");
const PAUSED: Figure = lower_is_better("time from SIGSTOP to a new leader, s");

const KILLS: usize = 3;
const PAUSES: usize = 2;
/// The pause between two faults.
const FAULT_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) async fn measure(brokers: &mut ContenderBrokers) -> Result<MeasuredFigures, String> {
    let client = brokers.connect().await;
    create(&client, TOPIC, 1, &[]).await;
    let all = brokers.all().len();
    let is_fully_replicated = move |topic: &TopicMetadata| topic.partitions[0].in_sync.len() == all;
    let config = ProducerConfig {
        linger: Duration::ZERO,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(&client, config);
    let (mut killed, mut paused) = (Latencies::default(), Latencies::default());
    for _ in 0..KILLS {
        write(&producer).await;
        sleep(FAULT_INTERVAL).await;
        let leader = leader(&client).await?;
        let begun = Instant::now();
        brokers.by_id(leader).kill();
        write(&producer).await;
        killed.add(begun.elapsed());
        tokio::task::block_in_place(|| brokers.by_id(leader).start_again())?;
        wait_until(&client, TOPIC, is_fully_replicated).await;
    }
    for _ in 0..PAUSES {
        sleep(FAULT_INTERVAL).await;
        let leader = leader(&client).await?;
        let others = brokers.by_id(leader % 3 + 1).bootstrap();
        let metadata_client = connect_to(&others).await;
        let begun = Instant::now();
        brokers.by_id(leader).pause();
        let is_new = |topic: &TopicMetadata| {
            let now = topic.partitions[0].leader;
            now.is_some_and(|now| now.0 != leader)
        };
        wait_until(&metadata_client, TOPIC, is_new).await;
        paused.add(begun.elapsed());
        brokers.by_id(leader).unpause();
        wait_until(&metadata_client, TOPIC, is_fully_replicated).await;
        Client::close(&metadata_client);
    }
    Client::close(&client);
    let mut turn = MeasuredFigures::new();
    for (figure, times) in [(KILLED, &mut killed), (PAUSED, &mut paused)] {
        let median = times.at_permille(500);
        turn.extend(median.map(|it| (figure, it / 1_000.0)));
    }
    Ok(turn)
}

async fn leader(client: &Client) -> Result<i32, String> {
    let topic = client.admin().describe_topic(TOPIC).await;
    let topic = topic.map_err(|error| error.to_string())?;
    let leader = topic.partitions[0].leader.ok_or("no leader")?;
    Ok(leader.0)
}

/// Writes one record, however long it takes.
async fn write(producer: &Producer) {
    let record = ProducerRecord {
        topic: TOPIC,
        partition: Some(0),
        value: Some(b"a record"),
        ..ProducerRecord::default()
    };
    let outcome = async { producer.send(record).await?.wait().await };
    if let Err(error) = outcome.await {
        panic!("{TOPIC}: {error}");
    }
}
