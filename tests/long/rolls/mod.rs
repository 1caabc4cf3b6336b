//! A busy partition with three replicas, whose segments are rolled hundreds of times while
//! retention deletes the old ones, with consumers and followers. One follower is paused for so long
//! that the data that it needs next is deleted. Consumers receive the remaining records in order;
//! at the end no broker has more open files, mappings or memory than after the first segments. Run
//! manually, not by CI.

mod readers;
mod writer;

use std::time::Duration;

use clap::Args;
use ottla_client::Client;
use ottla_tests::client::{connect_to, create_topic};
use ottla_tests::process::{OpenResources, ResourceUsage};
use ottla_tests::{BrokerProcess, BrokerSettings, ClusterProcesses, wait};
use readers::RollsReaders;
use tokio::task::block_in_place;
use tokio::time::sleep;
use writer::SegmentWriter;

#[derive(Args)]
pub(crate) struct RollsOptions {
    /// How many segments are rolled
    #[arg(long, default_value_t = 500)]
    rolls: u32,
}

const TOPIC: &str = "rolls";
const SEGMENT_BYTES: u64 = 1 << 20;
const KEPT_BYTES: u64 = 8 << 20;
const BROKERS: usize = 3;
/// The number of segments between two measurements.
const ROLLS_PER_MEASUREMENT: u32 = 50;
/// The number of segments before the first measurement: by then threads are started and buffers
/// have grown.
const FIRST_MEASUREMENT: u32 = 2 * ROLLS_PER_MEASUREMENT;
/// After this time, deleted files are closed.
const FILE_CLOSE_DELAY: Duration = Duration::from_secs(3);
const RETENTION_WITHIN: Duration = Duration::from_secs(60);
/// The tolerated difference in open files and mappings, for connections and their buffers. A leak
/// of one per segment would be several times larger.
const TOLERANCE: usize = 60;
const TOLERANCE_BYTES: u64 = 24 << 20;

/// The resources of a broker.
struct ResourceMeasurement {
    held: OpenResources,
    usage: ResourceUsage,
}

pub(crate) fn run(options: &RollsOptions) -> Result<(), String> {
    let settings = BrokerSettings::default()
        .with("default.replication.factor", "3")
        .with("log.retention.check.interval.ms", "50");
    let mut cluster = ClusterProcesses::start(BROKERS, settings)?;
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| format!("cannot start a runtime: {error}"))?;
    runtime.block_on(roll(&mut cluster, options.rolls))
}

async fn roll(cluster: &mut ClusterProcesses, rolls: u32) -> Result<(), String> {
    let client = connect_to(&cluster.bootstrap()).await;
    let configs = [
        ("segment.bytes", SEGMENT_BYTES.to_string()),
        ("retention.bytes", KEPT_BYTES.to_string()),
        ("file.delete.delay.ms", "500".to_owned()),
    ];
    let configs = configs
        .each_ref()
        .map(|(name, value)| (*name, value.as_str()));
    create_topic(&client, TOPIC, 1, &configs).await;
    let readers = RollsReaders::start(&client, TOPIC);
    let mut writer = SegmentWriter::new(&client, TOPIC);
    writer.write(FIRST_MEASUREMENT).await;
    let first = measure(cluster, FIRST_MEASUREMENT).await?;
    let mut last = Vec::new();
    let mut done = FIRST_MEASUREMENT;
    while done < rolls {
        let is_halfway = done <= rolls / 2 && rolls / 2 < done + ROLLS_PER_MEASUREMENT;
        let paused_broker = if is_halfway {
            Some(follower(&client).await?)
        } else {
            None
        };
        if let Some(index) = paused_broker {
            cluster.brokers()[index].pause();
        }
        writer.write(ROLLS_PER_MEASUREMENT).await;
        done += ROLLS_PER_MEASUREMENT;
        if let Some(index) = paused_broker {
            cluster.brokers()[index].unpause();
            println!(
                "broker {} was paused for {ROLLS_PER_MEASUREMENT} segments",
                index + 1
            );
        }
        last = measure(cluster, done).await?;
    }
    println!("{}", readers.end().await);
    Client::close(&client);
    compare(&first, &last)
}

/// The index of a broker that is not the leader.
async fn follower(client: &Client) -> Result<usize, String> {
    let topic = client.admin().describe_topic(TOPIC).await;
    let topic = topic.map_err(|error| error.to_string())?;
    let leader = topic.partitions[0].leader.ok_or("no leader")?;
    let leader = usize::try_from(leader.0).map_err(|error| error.to_string())?;
    Ok(leader % BROKERS)
}

/// Measures the resources of each broker after retention has deleted the old segments.
async fn measure(
    cluster: &mut ClusterProcesses,
    rolls: u32,
) -> Result<Vec<ResourceMeasurement>, String> {
    let most = KEPT_BYTES + 3 * SEGMENT_BYTES;
    for broker in cluster.brokers() {
        let is_deleted = || (log_bytes(broker) <= most).then_some(());
        block_in_place(|| wait::poll(RETENTION_WITHIN, is_deleted)).ok_or_else(|| {
            format!(
                "{} bytes are left, at most {most} were expected",
                log_bytes(broker)
            )
        })?;
    }
    sleep(FILE_CLOSE_DELAY).await;
    let mut measurements = Vec::new();
    for (number, broker) in (1..).zip(cluster.brokers()) {
        let measure = ResourceMeasurement {
            held: broker.open_resources()?,
            usage: broker.usage()?,
        };
        println!(
            "after {rolls} segments broker {number} has {} open files, {} mappings ({} of deleted files), {} MiB of anonymous memory",
            measure.held.files,
            measure.held.mappings,
            measure.held.mappings_of_deleted_files,
            measure.usage.anonymous_bytes >> 20
        );
        measurements.push(measure);
    }
    Ok(measurements)
}

/// The size of the partition's log files.
fn log_bytes(broker: &BrokerProcess) -> u64 {
    let files = std::fs::read_dir(broker.partition_directory(TOPIC, 0));
    let files = files.into_iter().flatten().flatten();
    let logs = files.filter(|file| file.path().extension().is_some_and(|it| it == "log"));
    logs.map(|log| log.metadata().map_or(0, |it| it.len()))
        .sum()
}

fn compare(first: &[ResourceMeasurement], last: &[ResourceMeasurement]) -> Result<(), String> {
    for (number, (first, last)) in (1..).zip(first.iter().zip(last)) {
        let grown = |what: &str| Err(format!("broker {number} uses more {what} than before"));
        if last.held.files > first.held.files + TOLERANCE {
            return grown("files");
        }
        if last.held.mappings > first.held.mappings + TOLERANCE {
            return grown("mappings");
        }
        if last.held.mappings_of_deleted_files > first.held.mappings_of_deleted_files.max(TOLERANCE)
        {
            return grown("mappings of deleted files");
        }
        if last.usage.anonymous_bytes > first.usage.anonymous_bytes + TOLERANCE_BYTES {
            return grown("memory");
        }
    }
    Ok(())
}
