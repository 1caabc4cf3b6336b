//! What a cluster has before a restore: nothing, or the beginning of the same restore.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::records::Record;

use super::contents::BackupContents;
use crate::commands::backup::file::BackupReader;
use crate::commands::backup::manifest::BackupManifest;
use crate::countdown::Countdown;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::scan::{self, OffsetRanges, ScannedBatch};

/// What an earlier run has done.
#[derive(Debug, Default)]
pub(super) struct RestoreProgress {
    pub(super) topics: BTreeSet<String>,
    /// The number of records in each of their partitions.
    pub(super) records: BTreeMap<TopicPartition, i64>,
}

/// With `is_whole` the cluster may have no topics or groups at all; else only none of the manifest's topics.
pub(super) async fn require_empty(
    client: &Client,
    manifest: &BackupManifest,
    is_whole: bool,
) -> Result<(), CommandError> {
    let topics = client.admin().list_topics().await?;
    let is_in_the_way = |name: &str| is_whole || manifest.topics.iter().any(|it| it.name == name);
    let topics = topics
        .iter()
        .filter(|it| !it.is_internal && is_in_the_way(&it.name));
    let mut names: Vec<String> = topics.map(|it| format!("topic {}", it.name)).collect();
    if is_whole {
        let groups = client.admin().list_groups(&[]).await?;
        names.extend(groups.iter().map(|it| format!("group {}", it.id)));
    }
    if names.is_empty() {
        Ok(())
    } else {
        Err(CommandError::rejected(&[
            format!("the cluster is not empty: it has {}", some_of(&names)),
            "use --resume to continue an interrupted restore, or --topic to restore only \
             topics that do not exist in the cluster"
                .to_owned(),
        ]))
    }
}

/// Finds how far the topics have come, and rejects those whose last record is not the backup's at that place.
pub(super) async fn progress(
    client: &Client,
    path: &Path,
    manifest: &BackupManifest,
    contents: &BackupContents,
) -> Result<RestoreProgress, CommandError> {
    let foreign = |what: String| {
        CommandError::rejected(&[format!(
            "{what}, so the topic was not created by this restore or has been modified \
             since: delete the topic, and run the command again with --resume"
        )])
    };
    let existing = client.admin().list_topics().await?;
    let existing: BTreeMap<&str, usize> = existing
        .iter()
        .map(|it| (&*it.name, it.partitions.len()))
        .collect();
    let (mut progress, mut partitions) = (RestoreProgress::default(), Vec::new());
    for topic in &manifest.topics {
        match existing.get(topic.name.as_str()) {
            None => continue,
            Some(&count) if count as i64 == i64::from(topic.partitions) => {
                progress.topics.insert(topic.name.clone())
            }
            Some(count) => {
                return Err(foreign(format!(
                    "topic {} has {count} partitions, but the backup has {}",
                    topic.name, topic.partitions
                )));
            }
        };
        partitions.extend(scan::partitions_of(&topic.name, topic.partitions));
    }
    let starts = scan::offsets(
        client,
        &partitions,
        OffsetSpec::Earliest,
        IsolationLevel::ReadUncommitted,
    )
    .await?;
    let ends = scan::offsets(
        client,
        &partitions,
        OffsetSpec::Latest,
        IsolationLevel::ReadUncommitted,
    )
    .await?;
    let mut last = OffsetRanges::new();
    for (partition, end) in ends {
        let wanted = contents.records_of(&partition);
        if end.0 > wanted {
            return Err(foreign(format!(
                "{partition} ends at offset {end}, but the backup has only {wanted} records \
                 for that partition"
            )));
        }
        last.insert(partition.clone(), (end - 1).max(starts[&partition])..end);
        progress.records.insert(partition, end.0);
    }
    let mut unmatched = last_records(client, last).await?;
    let (mut reader, _) = BackupReader::open(path)?;
    let mut countdown = Countdown::start("comparing", path.metadata().map_or(0, |it| it.len()));
    let mut counts: BTreeMap<TopicPartition, i64> = BTreeMap::new();
    while !unmatched.is_empty()
        && let Some(scanned) = reader.next_batch()?
    {
        countdown.set(reader.position);
        let Some(last) = unmatched.get(&scanned.partition) else {
            continue;
        };
        let records = scanned.records().map_err(|error| reader.damaged(error))?;
        let count = counts.entry(scanned.partition.clone()).or_default();
        if let Some(record) = usize::try_from(last.offset.0 - *count)
            .ok()
            .and_then(|index| records.get(index))
        {
            if (record.timestamp, &record.key, &record.value)
                != (last.timestamp, &last.key, &last.value)
            {
                return Err(foreign(format!(
                    "{} differs from the backup at offset {}",
                    scanned.partition, last.offset
                )));
            }
            unmatched.remove(&scanned.partition);
        }
        *count += records.len() as i64;
    }
    Ok(progress)
}

/// Retention may have deleted those of a topic that was complete.
async fn last_records(
    client: &Client,
    ranges: OffsetRanges,
) -> Result<BTreeMap<TopicPartition, Record>, CommandError> {
    let mut last = BTreeMap::new();
    let visit = |scanned: ScannedBatch| {
        let record = scanned.records().map_err(CommandError::Failed)?.pop();
        last.extend(record.map(|record| (scanned.partition, record)));
        Ok(())
    };
    let mut countdown = Countdown::start(
        "reading the last records",
        ranges.values().map(scan::span).sum(),
    );
    scan::scan(client, ranges, &mut countdown, visit).await?;
    Ok(last)
}
