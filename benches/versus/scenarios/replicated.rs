//! Small batches to many partitions with three replicas.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use ottla_benches::replicated_floor::cpu_micros_per_record;
use ottla_client::Client;
use ottla_client::cluster::TopicMetadata;
use ottla_protocol::NodeId;

use super::bulk::PRODUCE_RECORDS;
use super::common_figures::{add_paced_latencies, has_fallen_behind};
use super::paced::{RECORD_CPU, cpu_micros};
use crate::brokers::ContenderBrokers;
use crate::figures::{FELL_BEHIND, Figure, MeasuredFigures, lower_is_better};
use crate::load::keyed::KeyedClients;
use crate::load::paced::PacedLoad;
use crate::load::small_batches::{SmallBatchProducer, text};
use crate::load::topics::{TOPIC, create, wait_until};

const TIMES_FLOOR: Figure = lower_is_better("CPU, times the floor");
const CPU_WITHOUT_ONE: Figure = lower_is_better("CPU with one broker down, times that with three");

/// The records per second, each with its figure.
const RATES: [(u32, Figure); 5] = [
    (1_000, lower_is_better("p99 at 1000 records/s, ms")),
    (5_000, lower_is_better("p99 at 5000 records/s, ms")),
    (10_000, lower_is_better("p99 at 10000 records/s, ms")),
    (20_000, lower_is_better("p99 at 20000 records/s, ms")),
    (40_000, lower_is_better("p99 at 40000 records/s, ms")),
];

const WARM_UP_STEP: Duration = Duration::from_secs(3);
const MEASURED: Duration = Duration::from_secs(10);

fn keyed_load(partitions: i32) -> PacedLoad {
    PacedLoad {
        partitions,
        record_bytes: 1_024,
        per_second: 2_000,
        duration: MEASURED,
    }
}

/// The keyed load from Ottla's producer, and its floor.
pub(crate) async fn keyed(
    brokers: &ContenderBrokers,
    partitions: i32,
) -> Result<MeasuredFigures, String> {
    let (client, load) = (brokers.connect().await, keyed_load(partitions));
    create(&client, TOPIC, partitions, &[]).await;
    let (cpu, mut turn) = warmed_up(brokers, &mut KeyedClients::own(&client), load).await?;
    client.close();
    let floor = brokers.measure_floor(cpu_micros_per_record)?;
    turn.insert(1, (TIMES_FLOOR, cpu / floor));
    Ok(turn)
}

/// The keyed load from Kafka's Java producer to a consumer group.
pub(crate) async fn keyed_with_java(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let (client, load) = (brokers.connect().await, keyed_load(100));
    create(&client, TOPIC, load.partitions, &[]).await;
    client.close();
    let mut clients = KeyedClients::java(&brokers.all()[0].bootstrap(), load)?;
    Ok(warmed_up(brokers, &mut clients, load).await?.1)
}

/// The time from Kafka's Java producer to a consumer group, at each of several rates.
pub(crate) async fn rates(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let at_rate = |per_second| PacedLoad {
        per_second,
        duration: MEASURED / 2,
        ..keyed_load(16)
    };
    let (client, step) = (brokers.connect().await, at_rate(10_000).warm_up_step());
    create(&client, TOPIC, step.partitions, &[]).await;
    client.close();
    let mut clients = KeyedClients::java(&brokers.all()[0].bootstrap(), step)?;
    brokers
        .warm_up(async || clients.send(step).await.map(|_| step.records()))
        .await?;
    let mut turn = MeasuredFigures::new();
    for (rate, figure) in RATES {
        let (mut latencies, watched) = brokers.measure(clients.send(at_rate(rate))).await?;
        let p99 = latencies
            .at_permille(990)
            .filter(|_| !has_fallen_behind(at_rate(rate), &watched));
        turn.push((figure, p99.unwrap_or(FELL_BEHIND)));
    }
    Ok(turn)
}

/// The keyed load before and after one broker has stopped.
pub(crate) async fn keyed_without_one(
    brokers: &mut ContenderBrokers,
) -> Result<MeasuredFigures, String> {
    const STOPPED: NodeId = NodeId(3);
    let (client, load) = (brokers.connect().await, keyed_load(100));
    create(&client, TOPIC, load.partitions, &[]).await;
    let mut clients = KeyedClients::own(&client);
    let (with_all, _) = warmed_up(brokers, &mut clients, load).await?;
    tokio::task::block_in_place(|| brokers.by_id(STOPPED.0).terminate())?;
    let has_moved = |topic: &TopicMetadata| {
        let mut leaders = topic.partitions.iter().map(|it| it.leader);
        leaders.all(|it| it.is_some_and(|it| it != STOPPED))
    };
    wait_until(&client, TOPIC, has_moved).await;
    let (cpu, mut turn) = warmed_up(brokers, &mut clients, load).await?;
    client.close();
    turn.insert(1, (CPU_WITHOUT_ONE, cpu / with_all));
    Ok(turn)
}

/// Returns the CPU microseconds for each record, and the figures, which begin with that.
async fn warmed_up(
    brokers: &ContenderBrokers,
    clients: &mut KeyedClients,
    load: PacedLoad,
) -> Result<(f64, MeasuredFigures), String> {
    let step = load.warm_up_step();
    brokers
        .warm_up(async || clients.send(step).await.map(|_| step.records()))
        .await?;
    let (mut latencies, watched) = brokers.measure(clients.send(load)).await?;
    let cpu = cpu_micros(&watched, load.records());
    let mut turn = vec![(RECORD_CPU, cpu)];
    add_paced_latencies(&mut turn, &mut latencies, load, &watched);
    Ok((cpu, turn))
}

/// Each request has a batch of one record of 100 B for every partition that its broker leads.
pub(crate) async fn full(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let client = brokers.connect().await;
    create(&client, TOPIC, 1_000, &[]).await;
    let mut producers = producer_for_each_leader(&client).await?;
    let mut send_for = async |duration| {
        let sending = producers.iter_mut().map(|it| it.send_for(duration));
        Ok(try_join_all(sending).await?.into_iter().sum())
    };
    brokers
        .warm_up(async || send_for(WARM_UP_STEP).await)
        .await?;
    let (records, watched) = brokers.measure(send_for(MEASURED)).await?;
    client.close();
    Ok(vec![
        (
            PRODUCE_RECORDS,
            records as f64 / watched.elapsed.as_secs_f64(),
        ),
        (RECORD_CPU, cpu_micros(&watched, records)),
    ])
}

async fn producer_for_each_leader(client: &Client) -> Result<Vec<SmallBatchProducer>, String> {
    let topic = client.admin().describe_topic(TOPIC).await.map_err(text)?;
    let mut by_leader = BTreeMap::<NodeId, Vec<i32>>::new();
    for (number, partition) in (0..).zip(&topic.partitions) {
        let leader = partition.leader.ok_or("a partition has lost its leader")?;
        by_leader.entry(leader).or_default().push(number);
    }
    let starting = by_leader
        .iter()
        .map(|(leader, led)| SmallBatchProducer::start_at(client, *leader, TOPIC, led));
    try_join_all(starting).await
}
