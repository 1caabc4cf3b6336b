//! Estimates the size of a backup's records, so that a backup that cannot fit does not fill the disk first.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_platform::disk::{Disk, RealDisk};
use tokio::time::timeout;

use crate::failure::CommandError;
use crate::quantities::format_bytes;
use crate::scan::{self, OffsetRanges};

/// A broker that has just failed is still listed, and must not hold up the command.
const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(10);

pub(super) async fn require_room(
    client: &Client,
    ranges: &OffsetRanges,
    directory: &Path,
) -> Result<(), CommandError> {
    // Some file systems report no size. A directory that cannot be used is reported when the file is created.
    let (Ok(1..), Ok(free)) = (
        RealDisk.total_bytes(directory),
        RealDisk.free_bytes(directory),
    ) else {
        return Ok(());
    };
    let needed = estimate(client, ranges).await;
    if needed <= free as f64 {
        return Ok(());
    }
    Err(CommandError::failed(format!(
        "the records need about {}, but {} has only {} free: choose another directory, select topics with --topic, or \
         leave out the records with --data=false",
        format_bytes(needed),
        directory.display(),
        format_bytes(free as f64)
    )))
}

/// In bytes. A partition counts as empty if no broker tells this user its size.
async fn estimate(client: &Client, ranges: &OffsetRanges) -> f64 {
    let (admin, view) = (client.admin(), client.view());
    let asked = view.brokers.keys().filter(|_| !ranges.is_empty());
    let asked = asked.map(|node| timeout(RESPONSE_WAIT_MAX, admin.describe_log_dirs(*node)));
    let directories = join_all(asked).await.into_iter().flatten().flatten();
    let mut local: BTreeMap<TopicPartition, u64> = BTreeMap::new();
    for (partition, bytes) in directories.flatten().flat_map(|it| it.replica_bytes) {
        if ranges.get(&partition).is_some_and(|it| scan::span(it) > 0) {
            let largest = local.entry(partition).or_default();
            *largest = bytes.max(*largest);
        }
    }
    // The records that are only in an object store are taken to be as large as those on the disks.
    let partitions = Vec::from_iter(local.keys().cloned());
    let (spec, isolation) = (OffsetSpec::EarliestLocal, IsolationLevel::ReadUncommitted);
    let local_starts = scan::offsets(client, &partitions, spec, isolation).await;
    let local_starts = local_starts.unwrap_or_default();
    let sizes = local.iter().map(|(partition, bytes)| {
        let range = &ranges[partition];
        let start = local_starts.get(partition).filter(|it| range.contains(it));
        let on_disk = start.map_or(range.start, |it| *it)..range.end;
        *bytes as f64 * scan::span(range) as f64 / scan::span(&on_disk) as f64
    });
    sizes.sum()
}
