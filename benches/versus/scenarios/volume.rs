//! Default producers on a [cloud volume](ottla_benches::volume). The floors are one sync, and the volume's bandwidth.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ottla_benches::minimal_broker::{FloorSync, MinimalBroker};
use ottla_benches::volume::VOLUME_MIB_PER_SECOND;
use ottla_client::admin::CommittedOffset;
use ottla_client::transaction::TransactionalProducer;
use ottla_client::{Address, Client, ClientConfig, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchBuilder, Compression};

use super::bulk::{FLOOR_SPEED, PART_OF_FLOOR, PRODUCE_SPEED};
use super::common_figures::{add_latencies, add_paced_latencies, mib};
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::latencies::Latencies;
use crate::load::bulk::BulkLoad;
use crate::load::keyed::KeyedClients;
use crate::load::paced::PacedLoad;
use crate::load::paced_requests::PacedRequests;
use crate::load::small_batches::{SmallBatchProducer, text};
use crate::load::topics::{TOPIC, create};
use crate::machine::disk_writes;

const SYNCS: Figure = lower_is_better("p50, times one sync");
const SHARE: Figure = higher_is_better("share of the volume's bandwidth");
const WRITTEN: Figure = lower_is_better("bytes written for each byte");
const REQUESTS: Figure = lower_is_better("write requests/s");
const OFFSET_COMMIT: Figure = lower_is_better("committing offsets, times one sync");
const TRANSACTION_COMMIT: Figure = lower_is_better("committing a transaction, times one sync");
const TRANSACTION: Figure = lower_is_better("a whole transaction, times one sync");

const WARM_UP_STEP: Duration = Duration::from_secs(1);
const MEASURED: Duration = Duration::from_secs(5);

/// Creates the topic. Ottla creates its write-ahead log only when it has had many small writes, so those come first.
async fn prepare(brokers: &ContenderBrokers, partitions: i32) -> Client {
    let client = brokers.connect().await;
    create(&client, TOPIC, partitions, &[]).await;
    let small = BulkLoad {
        partitions: 50,
        batch_bytes: 1,
        ..BulkLoad::of_gib(0.01)
    };
    create(&client, "small", small.partitions, &[]).await;
    small.send(&client, "small").await;
    // Filling its files with zeros takes the volume a second.
    tokio::time::sleep(3 * WARM_UP_STEP).await;
    client
}

/// The median of these latencies, divided by the time of one sync.
fn in_syncs(brokers: &ContenderBrokers, latencies: &mut Latencies) -> Result<f64, String> {
    Ok(latencies.at_permille(500).unwrap_or_default()
        / brokers.volume()?.sync_millis().map_err(text)?)
}

/// Full batches to one partition, with five requests in flight.
pub(crate) async fn one_partition(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let client = prepare(brokers, 1).await;
    let topic = client.admin().describe_topic(TOPIC).await.map_err(text)?;
    let leader = topic.partitions[0]
        .leader
        .ok_or("the partition has lost its leader")?;
    let mut producer = SmallBatchProducer::start_at(&client, leader, TOPIC, &[0]).await?;
    brokers
        .warm_up(async || producer.send_default_batches(WARM_UP_STEP).await)
        .await?;
    producer.latencies = Latencies::default();
    let (records, watched) = brokers
        .measure(producer.send_default_batches(MEASURED))
        .await?;
    client.close();
    let mut turn = vec![(
        PRODUCE_SPEED,
        mib(records << 10) / watched.elapsed.as_secs_f64(),
    )];
    add_latencies(&mut turn, &mut producer.latencies);
    turn.push((SYNCS, in_syncs(brokers, &mut producer.latencies)?));
    Ok(turn)
}

/// The time includes writing what a broker has left in the page cache, so the speed is the one that lasts.
pub(crate) async fn full_speed(
    brokers: &ContenderBrokers,
    partitions: i32,
    batch_bytes: usize,
) -> Result<MeasuredFigures, String> {
    let client = prepare(brokers, partitions).await;
    let load = BulkLoad {
        partitions,
        batch_bytes,
        ..BulkLoad::of_gib(0.75)
    };
    brokers
        .warm_up(async || Ok(load.fraction(0.1).send(&client, TOPIC).await.records))
        .await?;
    let (speed, figures) =
        with_writes(brokers, async { Ok(load.send(&client, TOPIC).await.bytes) }).await?;
    client.close();
    let share = speed / f64::from(VOLUME_MIB_PER_SECOND);
    let mut turn = [&[(PRODUCE_SPEED, speed), (SHARE, share)][..], &figures].concat();
    // The files of more partitions do not fit on the volume.
    if brokers.is_one_default_ottla() && partitions <= 12 {
        let floor = full_speed_floor(brokers, load).await?;
        turn.extend([(FLOOR_SPEED, floor), (PART_OF_FLOOR, speed / floor)]);
    }
    Ok(turn)
}

/// The MiB/s of the same producer with a minimal server on the same volume.
async fn full_speed_floor(brokers: &ContenderBrokers, load: BulkLoad) -> Result<f64, String> {
    let volume = brokers.volume()?;
    let way = (FloorSync::Gathered, volume.sync_delay());
    let server =
        MinimalBroker::start(&volume.path(), (TOPIC, load.partitions), way).map_err(text)?;
    let addresses = Address::parse_list(&server.address.to_string()).map_err(text)?;
    let client = Client::connect(ClientConfig::new(addresses))
        .await
        .map_err(text)?;
    let (speed, _) =
        with_writes(brokers, async { Ok(load.send(&client, TOPIC).await.bytes) }).await?;
    client.close();
    Ok(speed)
}

/// Runs a load that returns its bytes. Returns the MiB/s until they are on the first volume, and what that has written.
async fn with_writes(
    brokers: &ContenderBrokers,
    load: impl Future<Output = Result<u64, String>>,
) -> Result<(f64, MeasuredFigures), String> {
    let path = brokers.volume()?.path();
    let writes = || disk_writes(&path).ok_or("cannot read the counters of the volume");
    let (before, begun) = (writes()?, Instant::now());
    let (bytes, after, seconds) = (load.await?, writes()?, begun.elapsed().as_secs_f64());
    let figures = vec![
        (WRITTEN, (after.bytes - before.bytes) as f64 / bytes as f64),
        (
            REQUESTS,
            (after.requests - before.requests) as f64 / seconds,
        ),
    ];
    Ok((mib(bytes) / seconds, figures))
}

/// Records with keys at 5 MiB/s.
pub(crate) async fn keyed(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let load = PacedLoad {
        partitions: 100,
        record_bytes: 1_024,
        per_second: 5_000,
        duration: 4 * MEASURED,
    };
    let client = prepare(brokers, load.partitions).await;
    let (mut clients, step) = (KeyedClients::own(&client), load.warm_up_step());
    brokers
        .warm_up(async || clients.send(step).await.map(|_| step.records()))
        .await?;
    let mut latencies = Latencies::default();
    let sending = async {
        latencies = clients.send(load).await?;
        Ok(load.records() << 10)
    };
    let (_, mut turn) = with_writes(brokers, sending).await?;
    client.close();
    add_latencies(&mut turn, &mut latencies);
    Ok(turn)
}

/// Requests of 16 KiB, for a little longer than it takes them to fill a segment.
pub(crate) async fn across_roll(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let load = PacedLoad {
        partitions: 1,
        record_bytes: 16 << 10,
        per_second: 2_500,
        duration: Duration::from_secs(27),
    };
    let client = prepare(brokers, 1).await;
    let (mut requests, step) = (
        PacedRequests::start(&client, TOPIC, 1).await?,
        PacedLoad {
            duration: WARM_UP_STEP,
            ..load
        },
    );
    brokers
        .warm_up(async || requests.send(step).map(|_| step.records()))
        .await?;
    let (mut latencies, watched) = brokers.measure(async { requests.send(load) }).await?;
    client.close();
    let mut turn = MeasuredFigures::new();
    add_paced_latencies(&mut turn, &mut latencies, load, &watched);
    Ok(turn)
}

/// More records arrive during a sync than a producer has requests in flight.
pub(crate) async fn paced(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let load = PacedLoad {
        partitions: 1,
        record_bytes: 1_024,
        per_second: 2_000,
        duration: MEASURED,
    };
    let client = prepare(brokers, 1).await;
    let send = async |it: PacedLoad| {
        it.send_in_batches(&client, TOPIC, it.schedule(), 16 << 10)
            .await
    };
    let step = PacedLoad {
        duration: WARM_UP_STEP,
        ..load
    };
    brokers
        .warm_up(async || {
            send(step).await;
            Ok(step.records())
        })
        .await?;
    let (mut latencies, watched) = brokers.measure(async { Ok(send(load).await) }).await?;
    client.close();
    let mut turn = MeasuredFigures::new();
    add_paced_latencies(&mut turn, &mut latencies, load, &watched);
    turn.push((SYNCS, in_syncs(brokers, &mut latencies)?));
    Ok(turn)
}

/// Commits offsets and transactions with one record, beside a producer that keeps syncs under way.
pub(crate) async fn commits(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let other = PacedLoad {
        partitions: 1,
        record_bytes: 1_024,
        per_second: 500,
        duration: 2 * MEASURED,
    };
    let client = prepare(brokers, 2).await;
    let partition = TopicPartition::new(TOPIC, 1);
    let offsets = BTreeMap::from([(partition.clone(), CommittedOffset::new(Offset(1)))]);
    let mut producer = TransactionalProducer::init(&client, TOPIC, TOPIC, 60_000)
        .await
        .map_err(text)?;
    let mut times: [Latencies; 3] = Default::default();
    let committing = async {
        let started = Instant::now();
        while started.elapsed() < MEASURED {
            let begun = Instant::now();
            client
                .admin()
                .commit_group_offsets(TOPIC, &offsets)
                .await
                .map_err(text)?;
            times[0].add(begun.elapsed());
        }
        while started.elapsed() < 2 * MEASURED {
            let (begun, mut batch) = (
                Instant::now(),
                BatchBuilder::new(Compression::None).with_producer(producer.stamp()),
            );
            batch.push(0, None, Some(&[b'v'; 100]), &[]);
            let batch = batch.build().map_err(text)?;
            let outcome = producer.append(&client, &partition, &batch).await;
            outcome.map_err(|failure| format!("cannot append: {failure:?}"))?;
            let appended = Instant::now();
            producer.end(&client, true).await.map_err(text)?;
            times[1].add(appended.elapsed());
            times[2].add(begun.elapsed());
        }
        Ok::<(), String>(())
    };
    let beside = brokers.connect().await;
    tokio::join!(committing, other.send(&beside, TOPIC, other.schedule())).0?;
    [client, beside].iter().for_each(Client::close);
    let figures = [OFFSET_COMMIT, TRANSACTION_COMMIT, TRANSACTION]
        .into_iter()
        .zip(&mut times);
    figures
        .map(|(figure, times)| Ok((figure, in_syncs(brokers, times)?)))
        .collect()
}
