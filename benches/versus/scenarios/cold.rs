//! Reading data that is only on disk, while a producer is running that should not be affected.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_client::Client;
use rustix::fs::{Advice, fadvise};

use super::common_figures::mib;
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::load::bulk::BulkLoad;
use crate::load::paced::PacedLoad;
use crate::load::reading::read_all;
use crate::load::topics::{TOPIC, WARM_UP, create};

pub(super) const QUIET: Figure = lower_is_better("producer p99 alone, ms");
pub(super) const BESIDE: Figure = lower_is_better("producer p99 beside the other load, ms");
pub(super) const SPEED: Figure = higher_is_better("consume, MiB/s");

pub(super) const PACE: PacedLoad = PacedLoad {
    partitions: 6,
    record_bytes: 1_024,
    per_second: 2_000,
    duration: Duration::from_secs(8),
};

/// The topic that is read from disk.
const COLD: &str = "cold";

pub(crate) async fn measure(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let cold = BulkLoad::of_gib(2.0);
    let client = brokers.connect().await;
    for topic in [WARM_UP, TOPIC, COLD] {
        create(&client, topic, 6, &[]).await;
    }
    cold.send(&client, COLD).await;
    PACE.warm_up(brokers, &client, WARM_UP).await?;
    let mut alone = PACE.send(&client, TOPIC, PACE.schedule()).await;
    for partition in 0..cold.partitions.unsigned_abs() {
        drop_from_page_cache(&brokers.all()[0].partition_directory(COLD, partition))
            .map_err(|error| format!("cannot drop {COLD} from memory: {error}"))?;
    }
    // The reader has connections of its own, like another process.
    let reader = brokers.connect().await;
    let producing = PACE.send(&client, TOPIC, PACE.schedule());
    let reading = async {
        let read = async { Ok(read_all(&reader, COLD, cold.partitions).await) };
        brokers.measure(read).await
    };
    let (mut during_read, read) = tokio::join!(producing, reading);
    let (bytes, watched) = read?;
    Client::close(&client);
    Client::close(&reader);
    let mut turn = MeasuredFigures::new();
    turn.extend(alone.at_permille(990).map(|it| (QUIET, it)));
    turn.extend(during_read.at_permille(990).map(|it| (BESIDE, it)));
    turn.push((SPEED, mib(bytes) / watched.elapsed.as_secs_f64()));
    Ok(turn)
}

/// Drops a directory's files from the page cache.
pub(super) fn drop_from_page_cache(directory: &Path) -> std::io::Result<()> {
    for file in files_below(directory).iter().flat_map(File::open) {
        // Only data that is on disk can be dropped.
        file.sync_all()?;
        fadvise(&file, 0, None, Advice::DontNeed)?;
    }
    Ok(())
}

pub(super) fn files_below(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries
        .map(|it| it.path())
        .flat_map(|it| {
            if it.is_dir() {
                files_below(&it)
            } else {
                vec![it]
            }
        })
        .collect()
}
