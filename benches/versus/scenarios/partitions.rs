//! The same small writes to one, a hundred and a thousand partitions.

use std::time::Duration;

use ottla_tests::client::end_offsets;

use super::bulk::PRODUCE_RECORDS;
use super::paced::{REQUEST_CPU, cpu_micros};
use super::{TOPIC, add_latencies, mib};
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::load::bulk::BulkLoad;
use crate::load::group::BenchGroup;
use crate::load::paced::PacedLoad;
use crate::load::topics::create;
use crate::machine::disk_written_bytes;

const PRODUCE_CPU: Figure = lower_is_better("produce, CPU µs/record");
const DISK: Figure = lower_is_better("written to the disk, bytes/record");
const CONSUME_RECORDS: Figure = higher_is_better("group, records/s");
const CONSUME_CPU: Figure = lower_is_better("group, CPU µs/record");
const MEMORY: Figure = lower_is_better("memory after producing, no file's, MiB");

/// The size of a batch with one record of 100 bytes.
const BATCH_BYTES: u64 = 170;
const FIRST_STEP_RECORDS: u64 = 20_000;
/// The number of records is chosen so that each step of the warm-up, and the measurement, take about this long.
const STEP_SECONDS: f64 = 2.5;
const MEASURED_SECONDS: f64 = 15.0;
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
        duration: Duration::from_secs(15),
    };
    let client = brokers.connect().await;
    create(&client, TOPIC, partitions, &[]).await;
    pace.warm_up(brokers, &client, TOPIC).await?;
    let load = async { Ok(pace.send_settled(&client, TOPIC).await) };
    let (mut latencies, watched) = brokers.measure(load).await?;
    client.close();
    let mut turn = vec![(REQUEST_CPU, cpu_micros(&watched, pace.records()))];
    add_latencies(&mut turn, &mut latencies);
    Ok(turn)
}

/// Batches of one record of 100 B at full speed, and a consumer group that reads them.
pub(crate) async fn small_batches(
    brokers: &ContenderBrokers,
    partitions: i32,
) -> Result<MeasuredFigures, String> {
    let client = brokers.connect().await;
    create(&client, TOPIC, partitions, &[]).await;
    let load = |records| BulkLoad {
        partitions,
        record_bytes: 100,
        records,
        batch_bytes: 1,
        ..BulkLoad::of_gib(0.0)
    };
    let (mut per_second, mut total) = (FIRST_STEP_RECORDS as f64 / STEP_SECONDS, 0);
    let step = async || {
        let sent = load((per_second * STEP_SECONDS) as u64)
            .send(&client, TOPIC)
            .await;
        per_second = sent.records as f64 / sent.elapsed.as_secs_f64();
        total += sent.records;
        Ok(sent.records)
    };
    brokers.warm_up(step).await?;
    // Work that a broker has put off until after the acknowledgement counts, too.
    let wait_for_segments =
        |records: u64| brokers.wait_until_replicated(TOPIC, partitions, records * BATCH_BYTES);
    wait_for_segments(total)?;
    let directory = brokers.all()[0].data_directory();
    let starts = end_offsets(&client, TOPIC, partitions).await;
    let written_before = disk_written_bytes(&directory);
    let producing = async {
        let sent = load((per_second * MEASURED_SECONDS) as u64)
            .send(&client, TOPIC)
            .await;
        wait_for_segments(total + sent.records)?;
        Ok(sent)
    };
    let (sent, watched) = brokers.measure(producing).await?;
    let written = disk_written_bytes(&directory).zip(written_before);
    let records = sent.records as f64;
    let mut turn = vec![
        (PRODUCE_RECORDS, records / sent.elapsed.as_secs_f64()),
        (PRODUCE_CPU, cpu_micros(&watched, sent.records)),
    ];
    turn.extend(written.map(|(after, before)| (DISK, (after - before) as f64 / records)));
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
