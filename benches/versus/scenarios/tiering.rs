//! Tiered storage with a directory as the store.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::{Duration, Instant};

use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource};
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use tokio::time::sleep;

use super::cold::{BESIDE, PACE, QUIET, SPEED, drop_from_page_cache, files_below};
use super::common_figures::mib;
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::load::bulk::BulkLoad;
use crate::load::reading::read_all;
use crate::load::topics::{TOPIC, WARM_UP, create};

const COPY_SPEED: Figure = higher_is_better("upload, MiB/s");
const COPY_CPU: Figure = lower_is_better("upload, CPU s/GiB");
const READ_CPU: Figure = lower_is_better("consume, CPU s/GiB");
const SHARE: Figure = higher_is_better("consume, % of the speed of reading the files");

/// Copied while nothing else happens, and read again.
const ALONE: &str = "copied-alone";
/// Copied beside a producer.
const BUSY: &str = "copied-beside";
const ENABLE: (&str, &str) = ("remote.storage.enable", "true");
const WAIT_MAX: Duration = Duration::from_secs(180);

pub(crate) async fn measure(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let (load, client) = (BulkLoad::of_gib(2.0), brokers.connect().await);
    let store = brokers.store().ok_or("there is no store")?;
    let failed = |error: io::Error| format!("{}: {error}", store.display());
    let copy = |topic| alter_and_wait(brokers, &client, topic, ENABLE, OffsetSpec::LatestTiered);
    let evict = |topic| {
        alter_and_wait(
            brokers,
            &client,
            topic,
            ("local.retention.bytes", "1"),
            OffsetSpec::EarliestLocal,
        )
    };
    for (topic, part) in [(WARM_UP, 0.25), (ALONE, 1.0), (BUSY, 1.0), (TOPIC, 0.0)] {
        create(
            &client,
            topic,
            load.partitions,
            &[("segment.bytes", "60000000")],
        )
        .await;
        load.fraction(part).send(&client, topic).await;
    }
    copy(WARM_UP).await?;
    evict(WARM_UP).await?;
    read_all(&client, WARM_UP, load.partitions).await;
    PACE.warm_up(brokers, &client, TOPIC).await?;
    rustix::fs::sync();
    let mut quiet = PACE.send(&client, TOPIC, PACE.schedule()).await;

    let (copied, copying) = brokers.measure(copy(ALONE)).await?;
    evict(ALONE).await?;
    drop_from_page_cache(store).map_err(failed)?;
    let plain_speed = read_files(store).map_err(failed)?;
    drop_from_page_cache(store).map_err(failed)?;
    let (read, reading) = brokers
        .measure(async { Ok(read_all(&client, ALONE, load.partitions).await) })
        .await?;
    let (mut beside, outcome) =
        tokio::join!(PACE.send(&client, TOPIC, PACE.schedule()), copy(BUSY));
    outcome?;
    client.close();

    let speed = mib(read) / reading.elapsed.as_secs_f64();
    let mut turn = vec![
        (COPY_SPEED, mib(copied) / copying.elapsed.as_secs_f64()),
        (COPY_CPU, copying.cpu.as_secs_f64() * 1024.0 / mib(copied)),
    ];
    turn.extend(quiet.at_permille(990).map(|it| (QUIET, it)));
    turn.extend(beside.at_permille(990).map(|it| (BESIDE, it)));
    turn.extend([
        (SPEED, speed),
        (SHARE, 100.0 * speed / plain_speed),
        (READ_CPU, reading.cpu.as_secs_f64() * 1024.0 / mib(read)),
    ]);
    Ok(turn)
}

/// Sets a config, and waits until an offset has reached the end of the closed segments. Returns their size.
async fn alter_and_wait(
    brokers: &ContenderBrokers,
    client: &Client,
    topic: &str,
    (name, value): (&str, &str),
    spec: OffsetSpec,
) -> Result<u64, String> {
    let (mut bytes, mut active) = (0, Vec::new());
    for partition in 0..PACE.partitions {
        let files =
            files_below(&brokers.all()[0].partition_directory(topic, partition.unsigned_abs()));
        let mut segments: Vec<(i64, u64)> = files
            .iter()
            .filter_map(|path| {
                let base_offset = path
                    .file_name()?
                    .to_str()?
                    .strip_suffix(".log")?
                    .parse()
                    .ok()?;
                Some((base_offset, path.metadata().ok()?.len()))
            })
            .collect();
        segments.sort_unstable();
        active.push((
            TopicPartition::new(topic, partition),
            segments.pop().unwrap_or_default().0,
        ));
        bytes += segments.iter().map(|it| it.1).sum::<u64>();
    }
    let (admin, begun) = (client.admin(), Instant::now());
    let change = AlterConfigOp {
        name: name.to_owned(),
        operation: ConfigOperation::Set(value.to_owned()),
    };
    admin
        .alter_configs(&ConfigResource::Topic(topic.to_owned()), &[change], false)
        .await
        .map_err(|error| error.to_string())?;
    while begun.elapsed() < WAIT_MAX {
        let asked = active.iter().map(|it| (it.0.clone(), spec)).collect();
        let found = admin
            .list_offsets(asked, IsolationLevel::ReadUncommitted)
            .await;
        if active.iter().all(|(partition, base)| {
            found[partition]
                .as_ref()
                .is_ok_and(|it| it.offset.0 + 1 >= *base)
        }) {
            return Ok(bytes);
        }
        sleep(Duration::from_millis(50)).await;
    }
    Err(format!(
        "{name}={value} has no effect on {topic}: {}",
        brokers.all()[0].log_tail()
    ))
}

/// One after the other, in MiB/s.
fn read_files(directory: &Path) -> io::Result<f64> {
    let (mut buffer, mut bytes, begun) = (vec![0; 1 << 20], 0, Instant::now());
    for mut file in files_below(directory).iter().flat_map(File::open) {
        while let read @ 1.. = file.read(&mut buffer)? {
            bytes += read as u64;
        }
    }
    Ok(mib(bytes) / begun.elapsed().as_secs_f64())
}
