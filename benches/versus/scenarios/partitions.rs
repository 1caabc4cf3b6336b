//! The same small writes to one, a hundred and a thousand partitions.

use std::time::{Duration, Instant};

use ottla_tests::client::end_offsets;

use super::bulk::PRODUCE_RECORDS;
use super::common_figures::{add_latencies, add_paced_latencies, mib};
use super::paced::{REQUEST_CPU, cpu_micros};
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::latencies::Latencies;
use crate::load::group::BenchGroup;
use crate::load::paced::PacedLoad;
use crate::load::paced_requests::PacedRequests;
use crate::load::small_batches::{BATCH_BYTES, SmallBatchProducer};
use crate::load::topics::{TOPIC, create};
use crate::machine::disk_writes;

const PRODUCE_CPU: Figure = lower_is_better("produce, CPU µs/record");
const DISK: Figure = lower_is_better("written to the disk, bytes/record");
const CONSUME_RECORDS: Figure = higher_is_better("consume, records/s");
const CONSUME_CPU: Figure = lower_is_better("consume, CPU µs/record");
const MEMORY: Figure = lower_is_better("anonymous memory after producing, MiB");

const WARM_UP_STEP: Duration = Duration::from_secs(3);
const MEASURED: Duration = Duration::from_secs(15);
const GROUP_MEMBERS: usize = 4;

/// 5,000 requests a second, each with one record of 1 KiB.
pub(crate) async fn paced(
    brokers: &ContenderBrokers,
    partitions: i32,
) -> Result<MeasuredFigures, String> {
    let pace = PacedLoad {
        partitions,
        record_bytes: 1_024,
        per_second: 5_000,
        duration: MEASURED,
    };
    let client = brokers.connect().await;
    create(&client, TOPIC, partitions, &[]).await;
    let mut requests = PacedRequests::start(&client, TOPIC, partitions).await?;
    let step = pace.warm_up_step();
    brokers
        .warm_up(async || requests.send(step).map(|_| step.records()))
        .await?;
    let load = async { requests.send(pace) };
    let (mut latencies, watched) = brokers.measure(load).await?;
    client.close();
    let mut turn = vec![(REQUEST_CPU, cpu_micros(&watched, pace.records()))];
    add_paced_latencies(&mut turn, &mut latencies, pace, &watched);
    Ok(turn)
}

/// Batches of one record of 100 B at full speed, and a consumer group that reads them.
pub(crate) async fn small_batches(
    brokers: &ContenderBrokers,
    partitions: i32,
) -> Result<MeasuredFigures, String> {
    let client = brokers.connect().await;
    create(&client, TOPIC, partitions, &[]).await;
    let mut producer = SmallBatchProducer::start(&client, TOPIC, partitions).await?;
    brokers
        .warm_up(async || producer.send_for(WARM_UP_STEP).await)
        .await?;
    // Work that a broker has put off until after the acknowledgement counts, too.
    let wait_for_segments =
        |records: u64| brokers.wait_until_replicated(TOPIC, partitions, records * BATCH_BYTES);
    wait_for_segments(producer.records())?;
    let directory = brokers.all()[0].data_directory();
    let starts = end_offsets(&client, TOPIC, partitions).await;
    let written_before = disk_writes(&directory);
    producer.latencies = Latencies::default();
    let producing = async {
        let begun = Instant::now();
        let sent = (producer.send_for(MEASURED).await?, begun.elapsed());
        wait_for_segments(producer.records())?;
        Ok(sent)
    };
    let ((sent, elapsed), watched) = brokers.measure(producing).await?;
    let written = disk_writes(&directory).zip(written_before);
    let records = sent as f64;
    let mut turn = vec![
        (PRODUCE_RECORDS, records / elapsed.as_secs_f64()),
        (PRODUCE_CPU, cpu_micros(&watched, sent)),
    ];
    add_latencies(&mut turn, &mut producer.latencies);
    turn.extend(
        written.map(|(after, before)| (DISK, (after.bytes - before.bytes) as f64 / records)),
    );
    turn.push((MEMORY, mib(watched.after.anonymous_bytes)));

    let ends = end_offsets(&client, TOPIC, partitions).await;
    let mut group = BenchGroup::join(brokers, TOPIC, partitions, GROUP_MEMBERS).await?;
    brokers
        .warm_up(async || group.read(&starts, &ends).await)
        .await?;
    let (read, watched) = brokers.measure(group.read(&starts, &ends)).await?;
    turn.push((CONSUME_RECORDS, read as f64 / watched.elapsed.as_secs_f64()));
    turn.push((CONSUME_CPU, cpu_micros(&watched, read)));
    client.close();
    Ok(turn)
}
