//! Finds out how the keys of a new function's targets were placed, so that a function that replaces another moves none.

use std::collections::BTreeMap;

use ottla_client::{Client, IsolationLevel};
use ottla_job_rules::placement::base_of_keys;

use crate::countdown::Countdown;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::scan;

/// The keys come from this many offsets at the end of this many partitions.
const OFFSETS_READ: i64 = 100;
const PARTITIONS_READ: usize = 32;

/// Returns the value of `ottla.job.placement`, or `None` if the default rule is good for all targets.
pub(super) async fn kept_placement(
    client: &Client,
    source: &str,
    targets: &[String],
) -> Option<String> {
    let admin = client.admin();
    let count_of =
        async |topic: &str| Some(admin.describe_topic(topic).await.ok()?.partitions.len());
    let (source_count, mut items) = (count_of(source).await?, Vec::new());
    for target in targets {
        let Some(count) = count_of(target).await.filter(|it| *it > 1) else {
            continue;
        };
        match newest_keys(client, target, count).await {
            Ok(keys) => {
                let base = base_of_keys(&keys, source_count, count);
                let base = base.filter(|it| *it > 0 || count == source_count);
                items.extend(base.map(|it| format!("{target}:{it}")));
            }
            Err(_) => message!(
                "warning: the keys that topic {} already has could not be read, so the function may put them into other \
                 partitions: check that the topic is available, and that you have permission to read it",
                escaped(target)
            ),
        }
    }
    (!items.is_empty()).then(|| items.join(","))
}

/// Each key comes with its partition.
async fn newest_keys(
    client: &Client,
    topic: &str,
    count: usize,
) -> Result<Vec<(Vec<u8>, usize)>, CommandError> {
    let partitions = Vec::from_iter(scan::partitions_of(topic, count as i32).take(PARTITIONS_READ));
    let mut ranges = scan::ranges(client, &partitions, IsolationLevel::ReadCommitted).await?;
    for range in ranges.values_mut() {
        range.start = range.start.max(range.end.saturating_add(-OFFSETS_READ));
    }
    let total = ranges.values().map(scan::span).sum();
    let mut countdown = Countdown::start("reading the newest keys", total);
    let mut keys = BTreeMap::new();
    scan::scan(client, ranges, &mut countdown, |batch| {
        let records = batch.records().map_err(CommandError::failed)?;
        let partition = batch.partition.partition as usize;
        keys.extend(
            records
                .iter()
                .filter_map(|it| Some((it.key.as_ref()?.to_vec(), partition))),
        );
        Ok(())
    })
    .await?;
    Ok(Vec::from_iter(keys))
}
