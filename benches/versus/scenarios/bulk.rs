//! The maximum throughput of producing and consuming.

use std::time::{Duration, Instant};

use ottla_benches::durable_floor::{DurableMode, TOTAL_BYTES};
use ottla_benches::memory::touch_free_memory;
use ottla_benches::served_floor;
use ottla_client::Client;
use ottla_protocol::records::Compression;

use super::common_figures::{add_latencies, mib};
use crate::brokers::{ContenderBrokers, MeasuredUsage};
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::load::bulk::{BulkLoad, BulkResult};
use crate::load::reading::read_all;
use crate::load::small_batches::SmallBatchProducer;
use crate::load::topics::{TOPIC, WARM_UP, create};

pub(crate) const LZ4: Compression = Compression::Lz4;
pub(crate) const ZSTD: Compression = Compression::Zstd;

pub(super) const PRODUCE_SPEED: Figure = higher_is_better("produce, MiB/s");
pub(super) const FLOOR_SPEED: Figure = higher_is_better("a minimal server, MiB/s");
pub(super) const PART_OF_FLOOR: Figure = higher_is_better("produce, times the speed of the floor");
const LIGHT_PART_OF_FLOOR: Figure = higher_is_better("the same with a minimal client");
const SERVED_PART_OF_FLOOR: Figure = higher_is_better("the same for a minimal client and server");
pub(super) const PRODUCE_RECORDS: Figure = higher_is_better("produce, records/s");
pub(super) const PRODUCE_CPU: Figure = lower_is_better("produce, CPU s/GiB");
const RECORD_CPU: Figure = lower_is_better("produce, CPU s per million records");
const CONSUME_SPEED: Figure = higher_is_better("consume, MiB/s");
const CONSUME_CPU: Figure = lower_is_better("consume, CPU s/GiB");
const LOADED: Figure = lower_is_better("memory afterward, MiB");
const LOADED_ANONYMOUS: Figure = lower_is_better("anonymous memory afterward, MiB");

/// The part of the load that each step of the warm-up sends.
const WARM_UP_PART: f64 = 0.2;
const NO_CONFIGS: &[(&str, &str)] = &[];

/// Records of 1 KiB.
pub(crate) async fn kibibytes(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let load = BulkLoad::of_gib(2.0);
    let client = brokers.connect().await;
    let mut turn = MeasuredFigures::new();
    let (sent, watched) = warmed_up(brokers, &client, load, NO_CONFIGS).await?;
    turn.push((PRODUCE_SPEED, mib(sent.bytes) / sent.elapsed.as_secs_f64()));
    turn.push((PRODUCE_CPU, cpu_per_gib(&watched, sent.bytes)));
    consume(brokers, &client, load, &mut turn).await?;
    let after = brokers.usage()?;
    turn.push((LOADED, mib(after.resident_bytes)));
    turn.push((LOADED_ANONYMOUS, mib(after.anonymous_bytes)));
    Client::close(&client);
    Ok(turn)
}

/// The same, and how close producing comes to the fastest way to make as much durable. The floor has no client, so
/// that is also measured with requests that take little time to make, and with a minimal server instead of the broker. The broker writes the floor's amount each time, because a
/// virtual machine becomes slower when a run needs much new memory.
pub(crate) async fn beside_floor(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let mut turn = kibibytes(brokers).await?;
    let client = brokers.connect().await;
    let load = BulkLoad::of_gib(mib(TOTAL_BYTES as u64) / 1024.0);
    touch_free_memory(TOTAL_BYTES as u64);
    let sent = load.send(&client, TOPIC).await;
    let speed = mib(sent.bytes) / sent.elapsed.as_secs_f64();
    let mut light = SmallBatchProducer::start(&client, TOPIC, load.partitions).await?;
    touch_free_memory(TOTAL_BYTES as u64);
    let begun = Instant::now();
    let records = light.send_full_batches(load.records).await?;
    let light_speed = mib(records * load.record_bytes as u64) / begun.elapsed().as_secs_f64();
    client.close();
    let served = brokers.measure_floor(served_floor::fastest)?;
    let floor = brokers.measure_floor(DurableMode::best)?;
    turn.insert(1, (PART_OF_FLOOR, speed / floor));
    turn.insert(2, (LIGHT_PART_OF_FLOOR, light_speed / floor));
    turn.insert(3, (SERVED_PART_OF_FLOOR, served / floor));
    Ok(turn)
}

/// Records of 1 KiB that another process has written: Ottla verifies their checksums.
pub(crate) async fn after_restart(
    brokers: &mut ContenderBrokers,
) -> Result<MeasuredFigures, String> {
    let load = BulkLoad::of_gib(1.0);
    let client = brokers.connect().await;
    warmed_up(brokers, &client, load, NO_CONFIGS).await?;
    Client::close(&client);
    brokers.by_id(1).restart()?;
    let client = brokers.connect().await;
    let read = async || Ok(read_all(&client, WARM_UP, load.partitions).await);
    brokers.warm_up(read).await?;
    let mut turn = MeasuredFigures::new();
    consume(brokers, &client, load, &mut turn).await?;
    turn.push((LOADED, mib(brokers.usage()?.resident_bytes)));
    Client::close(&client);
    Ok(turn)
}

/// Records of 100 B.
pub(crate) async fn tiny(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let load = BulkLoad {
        record_bytes: 100,
        records: 6_000_000,
        ..BulkLoad::of_gib(0.0)
    };
    let client = brokers.connect().await;
    let mut turn = MeasuredFigures::new();
    let (sent, watched) = warmed_up(brokers, &client, load, NO_CONFIGS).await?;
    add_record_figures(&mut turn, &sent, &watched);
    consume(brokers, &client, load, &mut turn).await?;
    Client::close(&client);
    Ok(turn)
}

/// Compressed records of 1 KiB. Sizes are those before compression.
pub(crate) async fn packed(
    brokers: &ContenderBrokers,
    compression: Compression,
) -> Result<MeasuredFigures, String> {
    let load = BulkLoad {
        compression,
        ..BulkLoad::of_gib(1.0)
    };
    let client = brokers.connect().await;
    let mut turn = MeasuredFigures::new();
    let (sent, watched) = warmed_up(brokers, &client, load, NO_CONFIGS).await?;
    turn.push((PRODUCE_SPEED, mib(sent.bytes) / sent.elapsed.as_secs_f64()));
    turn.push((PRODUCE_CPU, cpu_per_gib(&watched, sent.bytes)));
    Client::close(&client);
    Ok(turn)
}

/// Records of 1 KiB to one partition with small segments.
pub(crate) async fn rolls(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let load = BulkLoad {
        partitions: 1,
        ..BulkLoad::of_gib(500.0 / 1024.0)
    };
    let client = brokers.connect().await;
    let configs = [("segment.bytes", "1048576"), ("retention.bytes", "8388608")];
    let (mut sent, watched) = warmed_up(brokers, &client, load, &configs).await?;
    let mut turn = MeasuredFigures::new();
    turn.push((PRODUCE_SPEED, mib(sent.bytes) / sent.elapsed.as_secs_f64()));
    turn.push((PRODUCE_CPU, cpu_per_gib(&watched, sent.bytes)));
    add_latencies(&mut turn, &mut sent.latencies);
    Client::close(&client);
    Ok(turn)
}

/// Records of 1 KiB to three brokers.
pub(crate) async fn replicated(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let load = BulkLoad::of_gib(1.0);
    let client = brokers.connect().await;
    let mut turn = MeasuredFigures::new();
    let (mut sent, watched) = warmed_up(brokers, &client, load, NO_CONFIGS).await?;
    turn.push((PRODUCE_SPEED, mib(sent.bytes) / sent.elapsed.as_secs_f64()));
    turn.push((
        PRODUCE_RECORDS,
        sent.records as f64 / sent.elapsed.as_secs_f64(),
    ));
    turn.push((PRODUCE_CPU, cpu_per_gib(&watched, sent.bytes)));
    add_latencies(&mut turn, &mut sent.latencies);
    consume(brokers, &client, load, &mut turn).await?;
    Client::close(&client);
    Ok(turn)
}

/// Records of 100 B to so many partitions that each gets only a few at a time.
pub(crate) async fn many_partitions(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let load = BulkLoad {
        partitions: 1_000,
        record_bytes: 100,
        records: 500_000,
        ..BulkLoad::of_gib(0.0)
    };
    let client = brokers.connect().await;
    let mut turn = MeasuredFigures::new();
    let (mut sent, watched) = warmed_up(brokers, &client, load, NO_CONFIGS).await?;
    add_record_figures(&mut turn, &sent, &watched);
    add_latencies(&mut turn, &mut sent.latencies);
    Client::close(&client);
    Ok(turn)
}

/// Sends the load after a warm-up, and measures until all brokers have it.
async fn warmed_up(
    brokers: &ContenderBrokers,
    client: &Client,
    load: BulkLoad,
    configs: &[(&str, &str)],
) -> Result<(BulkResult, MeasuredUsage), String> {
    for topic in [WARM_UP, TOPIC] {
        create(client, topic, load.partitions, configs).await;
    }
    let step = load.fraction(WARM_UP_PART);
    let produce = async || Ok(send(brokers, client, WARM_UP, step).await?.records);
    brokers.warm_up(produce).await?;
    if load.compression == Compression::None {
        let read = async || Ok(read_all(client, WARM_UP, load.partitions).await);
        brokers.warm_up(read).await?;
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    let replicas = brokers.all().len().max(1) as u64;
    touch_free_memory(load.records * load.record_bytes as u64 * replicas);
    brokers.measure(send(brokers, client, TOPIC, load)).await
}

async fn send(
    brokers: &ContenderBrokers,
    client: &Client,
    topic: &str,
    load: BulkLoad,
) -> Result<BulkResult, String> {
    let sent = load.send(client, topic).await;
    if brokers.all().len() > 1 {
        brokers.wait_until_replicated(topic, load.partitions, sent.bytes)?;
    }
    Ok(sent)
}

async fn consume(
    brokers: &ContenderBrokers,
    client: &Client,
    load: BulkLoad,
    turn: &mut MeasuredFigures,
) -> Result<(), String> {
    let reading = async { Ok(read_all(client, TOPIC, load.partitions).await) };
    let (bytes, watched) = brokers.measure(reading).await?;
    turn.push((CONSUME_SPEED, mib(bytes) / watched.elapsed.as_secs_f64()));
    turn.push((CONSUME_CPU, cpu_per_gib(&watched, bytes)));
    Ok(())
}

fn add_record_figures(turn: &mut MeasuredFigures, sent: &BulkResult, watched: &MeasuredUsage) {
    let records = sent.records as f64;
    turn.push((PRODUCE_RECORDS, records / sent.elapsed.as_secs_f64()));
    turn.push((RECORD_CPU, watched.cpu.as_secs_f64() * 1e6 / records));
}

pub(super) fn cpu_per_gib(watched: &MeasuredUsage, bytes: u64) -> f64 {
    watched.cpu.as_secs_f64() / (mib(bytes) / 1024.0)
}
