//! The first benchmark that a user runs: `kafka-producer-perf-test.sh` with its default settings.

use std::io;
use std::path::Path;
use std::time::Duration;

use ottla_benches::memory::touch_free_memory;
use ottla_benches::minimal_broker::{FloorSync, MinimalBroker};
use ottla_tests::compat::Toolchain;

use super::bulk::{FLOOR_SPEED, PART_OF_FLOOR, PRODUCE_CPU, PRODUCE_SPEED, cpu_per_gib};
use crate::brokers::ContenderBrokers;
use crate::figures::MeasuredFigures;
use crate::load::bulk::BulkLoad;
use crate::load::small_batches::text;
use crate::load::topics::{TOPIC, WARM_UP, create};

pub(crate) async fn measure(
    brokers: &ContenderBrokers,
    partitions: i32,
) -> Result<MeasuredFigures, String> {
    let (client, replicas) = (brokers.connect().await, brokers.all().len().max(1));
    let load = BulkLoad {
        partitions,
        batch_bytes: 16 << 10,
        ..BulkLoad::of_gib(1.5 / replicas as f64)
    };
    for topic in [WARM_UP, TOPIC] {
        create(&client, topic, partitions, &[]).await;
    }
    let step = async || Ok(load.fraction(0.1).send(&client, WARM_UP).await.records);
    brokers.warm_up(step).await?;
    client.close();
    let (bytes, bootstrap) = (
        load.records * load.record_bytes as u64,
        &brokers.client_config().bootstrap[0],
    );
    touch_free_memory(bytes * replicas as u64);
    let running = async { tokio::task::block_in_place(|| run_tool(&bootstrap.to_string(), load)) };
    let (speed, watched) = brokers.measure(running).await?;
    let mut turn = vec![
        (PRODUCE_SPEED, speed),
        (PRODUCE_CPU, cpu_per_gib(&watched, bytes)),
    ];
    if brokers.is_one_default_ottla() {
        let floor = brokers.measure_floor(|directory| floor(directory, load))?;
        turn.extend([(FLOOR_SPEED, floor), (PART_OF_FLOOR, speed / floor)]);
    }
    Ok(turn)
}

/// The MiB/s of the same tool with a minimal server. On a disk with bandwidth to spare, a WAL is the fastest way.
fn floor(directory: &Path, load: BulkLoad) -> io::Result<f64> {
    let way = (FloorSync::Wal, Duration::ZERO);
    let server = MinimalBroker::start(directory, (TOPIC, load.partitions), way)?;
    touch_free_memory(load.records * load.record_bytes as u64);
    run_tool(&server.address.to_string(), load).map_err(io::Error::other)
}

/// Returns the MiB/s that the tool reports. Blocks.
fn run_tool(bootstrap: &str, load: BulkLoad) -> Result<f64, String> {
    // These are the options of Kafka's script.
    let options = [
        "-Xmx512M",
        "-XX:+UseG1GC",
        "-XX:MaxGCPauseMillis=20",
        "-XX:InitiatingHeapOccupancyPercent=35",
    ];
    let toolchain = Toolchain::find()?;
    let output = toolchain
        .java(
            toolchain.tools_classpath(),
            &options,
            "org.apache.kafka.tools.ProducerPerformance",
        )
        .args([
            "--bootstrap-server",
            bootstrap,
            "--topic",
            TOPIC,
            "--throughput",
            "-1",
        ])
        .args(["--num-records", &load.records.to_string()])
        .args(["--record-size", &load.record_bytes.to_string()])
        .output()
        .map_err(text)?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let total = printed
        .lines()
        .rfind(|it| it.starts_with(&format!("{} records sent", load.records)));
    let speed = total.and_then(|it| it.split_once('(')?.1.split_once(" MB/sec")?.0.parse().ok());
    speed.ok_or_else(|| {
        format!(
            "ProducerPerformance has failed: {printed}{}",
            String::from_utf8_lossy(&output.stderr)
        )
    })
}
