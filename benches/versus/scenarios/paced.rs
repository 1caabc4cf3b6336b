//! Scenarios with one record per request.

use std::time::Duration;

use ottla_client::{Client, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::client::end_offsets;
use tokio::task::JoinSet;

use super::common_figures::add_paced_latencies;
use crate::brokers::{ContenderBrokers, MeasuredUsage};
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::latencies::Latencies;
use crate::load::paced::{PacedLoad, send_single_records};
use crate::load::reading::follow;
use crate::load::topics::{TOPIC, WARM_UP, create};

const REQUESTS: Figure = higher_is_better("requests/s");
pub(super) const REQUEST_CPU: Figure = lower_is_better("CPU µs/request");
pub(super) const RECORD_CPU: Figure = lower_is_better("CPU µs/record");

const DURATION: Duration = Duration::from_secs(10);

/// As fast as possible, with five requests in flight.
pub(crate) async fn single(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    const RECORDS: u64 = 100_000;
    let client = brokers.connect().await;
    for topic in [WARM_UP, TOPIC] {
        create(&client, topic, 1, &[]).await;
    }
    let value = [b'v'; 100];
    let step = async || {
        send_single_records(&client, WARM_UP, 0, RECORDS / 4, &value).await;
        Ok(RECORDS / 4)
    };
    brokers.warm_up(step).await?;
    let load = async {
        send_single_records(&client, TOPIC, 0, RECORDS, &value).await;
        Ok(())
    };
    let ((), watched) = brokers.measure(load).await?;
    Client::close(&client);
    Ok(vec![
        (REQUESTS, RECORDS as f64 / watched.elapsed.as_secs_f64()),
        (REQUEST_CPU, cpu_micros(&watched, RECORDS)),
    ])
}

/// The same from many connections, with consumers: work for all threads of a broker.
pub(crate) async fn parallel(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    const PRODUCERS: u8 = 16;
    const RECORDS_EACH: u64 = 10_000;
    let clients = connect(brokers, PRODUCERS).await;
    for topic in [WARM_UP, TOPIC] {
        create(&clients[0], topic, PRODUCERS.into(), &[]).await;
    }
    let load = async |topic: &'static str, records| {
        let mut running = JoinSet::new();
        let ends = end_offsets(&clients[0], topic, PRODUCERS.into()).await;
        for ((partition, client), end) in (0..).zip(clients.iter().cloned()).zip(ends) {
            let from = vec![(TopicPartition::new(topic, partition), Offset(end))];
            running.spawn(async move {
                let sending = send_single_records(&client, topic, partition, records, &[b'v'; 100]);
                tokio::join!(sending, follow(client.clone(), from, records, None));
            });
        }
        running.join_all().await;
        Ok(records * u64::from(PRODUCERS))
    };
    brokers
        .warm_up(async || load(WARM_UP, RECORDS_EACH / 4).await)
        .await?;
    let (records, watched) = brokers.measure(load(TOPIC, RECORDS_EACH)).await?;
    clients.iter().for_each(Client::close);
    Ok(vec![
        (REQUESTS, records as f64 / watched.elapsed.as_secs_f64()),
        (RECORD_CPU, cpu_micros(&watched, records)),
    ])
}

/// At a fixed rate.
pub(crate) async fn paced(
    brokers: &ContenderBrokers,
    per_second: u32,
) -> Result<MeasuredFigures, String> {
    let pace = PacedLoad {
        partitions: 6,
        record_bytes: 100,
        per_second,
        duration: DURATION,
    };
    let client = brokers.connect().await;
    for topic in [WARM_UP, TOPIC] {
        create(&client, topic, pace.partitions, &[]).await;
    }
    pace.warm_up(brokers, &client, WARM_UP).await?;
    let load = async { Ok(pace.send(&client, TOPIC, pace.schedule()).await) };
    let (mut latencies, watched) = brokers.measure(load).await?;
    Client::close(&client);
    let mut turn = vec![(REQUEST_CPU, cpu_micros(&watched, pace.records()))];
    add_paced_latencies(&mut turn, &mut latencies, pace, &watched);
    Ok(turn)
}

/// From the producer to the consumer.
pub(crate) async fn end_to_end(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    deliver(brokers, &connect(brokers, 1).await, 1, 1_000).await
}

/// From the producer to many consumers, most of whose partitions are idle.
pub(crate) async fn fan_out(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    deliver(brokers, &connect(brokers, 20).await, 100, 100).await
}

/// The first client writes to the first partition; each client reads all partitions.
async fn deliver(
    brokers: &ContenderBrokers,
    clients: &[Client],
    partitions: i32,
    per_second: u32,
) -> Result<MeasuredFigures, String> {
    let pace = PacedLoad {
        partitions: 1,
        record_bytes: 100,
        per_second,
        duration: DURATION,
    };
    create(&clients[0], TOPIC, partitions, &[]).await;
    let step = async || {
        produce_and_consume(clients, partitions, pace.warm_up_step()).await;
        Ok(pace.warm_up_step().records())
    };
    brokers.warm_up(step).await?;
    let load = async { Ok(produce_and_consume(clients, partitions, pace).await) };
    let (mut latencies, watched) = brokers.measure(load).await?;
    clients.iter().for_each(Client::close);
    let mut turn = vec![(RECORD_CPU, cpu_micros(&watched, pace.records()))];
    add_paced_latencies(&mut turn, &mut latencies, pace, &watched);
    Ok(turn)
}

/// Sends records at this rate, and returns their latencies up to the consumers.
async fn produce_and_consume(clients: &[Client], partitions: i32, pace: PacedLoad) -> Latencies {
    let ends = (0..).zip(end_offsets(&clients[0], TOPIC, partitions).await);
    let from = ends.map(|(number, end)| (TopicPartition::new(TOPIC, number), Offset(end)));
    let (from, schedule) = (from.collect::<Vec<_>>(), pace.schedule());
    let consume = |client| follow(client, from.clone(), pace.records(), Some(schedule));
    let consumers: JoinSet<_> = clients.iter().cloned().map(consume).collect();
    pace.send(&clients[0], TOPIC, schedule).await;
    let mut latencies = Latencies::default();
    for each in consumers.join_all().await {
        latencies.merge(each);
    }
    latencies
}

/// Clients that share no connections.
async fn connect(brokers: &ContenderBrokers, count: u8) -> Vec<Client> {
    let mut clients = Vec::new();
    for _ in 0..count {
        clients.push(brokers.connect().await);
    }
    clients
}

pub(super) fn cpu_micros(watched: &MeasuredUsage, count: u64) -> f64 {
    watched.cpu.as_secs_f64() * 1e6 / count as f64
}
