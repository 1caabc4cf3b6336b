//! Compaction of a topic with about ten records for each key.

use std::time::{Duration, Instant};

use ottla_client::Client;
use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource};
use tokio::time::sleep;

use super::common_figures::mib;
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::load::bulk::BulkLoad;
use crate::load::topics::{TOPIC, WARM_UP, create};

const SPEED: Figure = higher_is_better("compact, MiB/s");
const CPU: Figure = lower_is_better("compact, CPU s/GiB");
const LEFT: Figure = lower_is_better("remaining data, %");

const CONFIGS: &[(&str, &str)] = &[
    ("segment.bytes", "67108864"),
    ("min.cleanable.dirty.ratio", "0.01"),
];
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A topic counts as compacted when its files have not changed for this long. Cleaning one segment
/// takes less.
const UNCHANGED_FOR: Duration = Duration::from_secs(3);
const COMPACTION_MAX: Duration = Duration::from_secs(300);

pub(crate) async fn measure(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let load = BulkLoad {
        partitions: 1,
        keys: Some(100_000),
        ..BulkLoad::of_gib(1.0)
    };
    let client = brokers.connect().await;
    clean(brokers, &client, WARM_UP, load.fraction(0.5)).await?;
    let turn = clean(brokers, &client, TOPIC, load).await;
    Client::close(&client);
    turn
}

async fn clean(
    brokers: &ContenderBrokers,
    client: &Client,
    topic: &str,
    load: BulkLoad,
) -> Result<MeasuredFigures, String> {
    create(client, topic, load.partitions, CONFIGS).await;
    load.send(client, topic).await;
    let log_bytes = || brokers.log_bytes(topic, load.partitions);
    let (size_before, begun, before) = (log_bytes(), Instant::now(), brokers.usage()?);
    let compacted = AlterConfigOp {
        name: "cleanup.policy".to_owned(),
        operation: ConfigOperation::Set("compact".to_owned()),
    };
    let resource = ConfigResource::Topic(topic.to_owned());
    let (admin, changes) = (client.admin(), [compacted]);
    let changed = admin.alter_configs(&resource, &changes, false).await;
    changed.map_err(|error| error.to_string())?;
    let (mut size_now, mut changed, mut after) = (size_before, begun, before);
    while size_now == size_before || changed.elapsed() < UNCHANGED_FOR {
        if changed.elapsed() > COMPACTION_MAX {
            return Err(format!("{topic} is not compacted after {COMPACTION_MAX:?}"));
        }
        sleep(POLL_INTERVAL).await;
        let now = log_bytes();
        if now != size_now {
            (size_now, changed, after) = (now, Instant::now(), brokers.usage()?);
        }
    }
    let took = changed.duration_since(begun).as_secs_f64();
    let cpu = after.cpu.saturating_sub(before.cpu).as_secs_f64();
    Ok(vec![
        (SPEED, mib(size_before) / took),
        (CPU, cpu / (mib(size_before) / 1024.0)),
        (LEFT, 100.0 * mib(size_now) / mib(size_before)),
    ])
}
