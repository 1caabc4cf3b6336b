//! What a cluster has before a restore: nothing, empty topics, or the beginning of the same restore.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::records::Record;

use super::contents::BackupContents;
use super::source::RestoreSource;
use crate::commands::backup::manifest::BackupManifest;
use crate::countdown::Countdown;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::own_tenants::OwnedNames;
use crate::quantities::counted;
use crate::scan::{self, OffsetRanges, ScannedBatch};
use crate::topic_configs::{ConfigValues, read_topics};

/// What an earlier run has done.
#[derive(Debug, Default)]
pub(super) struct RestoreProgress {
    /// The topics that exist, with their configs.
    pub(super) topics: BTreeMap<String, ConfigValues>,
    /// The offsets of their partitions.
    pub(super) ranges: OffsetRanges,
    /// The number of records that were written to each of those.
    pub(super) records: BTreeMap<TopicPartition, i64>,
    /// How many of those records have been deleted since.
    pub(super) records_deleted: i64,
}

impl RestoreProgress {
    pub(super) fn records_left(&self, contents: &BackupContents) -> u64 {
        let total: i64 = contents.partitions.values().map(|it| it.records).sum();
        (total - self.records.values().sum::<i64>()) as u64
    }

    pub(super) fn end_of(&self, partition: &TopicPartition) -> i64 {
        self.ranges.get(partition).map_or(0, |it| it.end.0)
    }
}

/// With `is_whole` the user may own no topics or groups at all. Otherwise, a topic of the manifest may exist only
/// if it can be filled: it has the same partitions, and has never had a record.
pub(super) async fn require_empty(
    client: &Client,
    manifest: &BackupManifest,
    is_whole: bool,
) -> Result<(), CommandError> {
    let topics = client.admin().list_topics().await?;
    let owned = OwnedNames::read(client).await?;
    let mut names: Vec<String> = Vec::new();
    for topic in topics.iter().filter(|it| !it.is_internal) {
        let is_in_the_way = (is_whole && owned.has_topic(&topic.name))
            || match manifest.topics.iter().find(|it| *it.name == *topic.name) {
                Some(wanted)
                    if manifest.has_data
                        && topic.partitions.len() as i64 == i64::from(wanted.partitions) =>
                {
                    let all: Vec<_> =
                        scan::partitions_of(&wanted.name, wanted.partitions).collect();
                    let isolation = IsolationLevel::ReadUncommitted;
                    let ends = scan::offsets(client, &all, OffsetSpec::Latest, isolation).await?;
                    ends.values().any(|end| end.0 > 0)
                }
                wanted => wanted.is_some(),
            };
        if is_in_the_way {
            names.push(format!("topic {}", topic.name));
        }
    }
    if is_whole {
        let groups = client.admin().list_groups(&[]).await?;
        let groups = groups.iter().filter(|it| owned.has_group(&it.id));
        names.extend(groups.map(|it| format!("group {}", it.id)));
    }
    if names.is_empty() {
        Ok(())
    } else {
        let other = if is_whole {
            "--topic to restore only topics that are missing or empty"
        } else {
            "--as to restore a topic under another name"
        };
        Err(CommandError::rejected(&[
            format!("the cluster is not empty: it has {}", some_of(&names)),
            format!("use --resume to continue an interrupted restore, or {other}"),
        ]))
    }
}

/// Finds how far the topics have come, and rejects those whose last record is not the backup's at that place.
pub(super) async fn progress(
    client: &Client,
    source: RestoreSource<'_>,
    manifest: &BackupManifest,
    contents: &BackupContents,
) -> Result<RestoreProgress, CommandError> {
    let foreign = |what: String| {
        CommandError::rejected(&[format!(
            "cannot resume the restore: {what}. The topic was not created by this restore or has been modified \
             since. To restore it under another name, use --topic with --as; to skip it, list the other topics \
             with --topic. If the restore began with --renumber or with an older release, add --renumber"
        )])
    };
    let wanted: BTreeSet<&str> = manifest.topics.iter().map(|it| it.name.as_str()).collect();
    let mut existing = read_topics(client, |name| wanted.contains(name)).await?;
    let (mut progress, mut partitions) = (RestoreProgress::default(), Vec::new());
    for topic in &manifest.topics {
        let Some(found) = existing.remove(&topic.name) else {
            continue;
        };
        if found.partitions != topic.partitions {
            return Err(foreign(format!(
                "topic {} has {}, but the backup has {}",
                topic.name,
                counted(found.partitions, "partition"),
                topic.partitions
            )));
        }
        progress.topics.insert(topic.name.clone(), found.configs);
        partitions.extend(scan::partitions_of(&topic.name, topic.partitions));
    }
    progress.ranges = scan::ranges(client, &partitions, IsolationLevel::ReadUncommitted).await?;
    for (partition, range) in &progress.ranges {
        let (end, wanted) = (range.end, contents.end_of(partition));
        if end.0 > wanted {
            return Err(foreign(format!(
                "{partition} ends at offset {end}, but the backup ends at offset {wanted} there"
            )));
        }
    }
    let expected = count_written(source, contents, &mut progress)?;
    let mut tails = progress.ranges.clone();
    for (partition, last) in &expected {
        tails
            .entry(partition.clone())
            .and_modify(|it| it.start = it.start.max(last.offset));
    }
    let summary = |it: &Record| (it.offset, it.timestamp, it.key.clone(), it.value.clone());
    for (partition, last) in last_records(client, tails).await? {
        if expected.get(&partition).map(summary) != Some(summary(&last)) {
            return Err(foreign(format!(
                "{partition} differs from the backup at offset {}",
                last.offset
            )));
        }
    }
    Ok(progress)
}

/// Counts the records that belong before the end of each partition, and returns the last of them with its offset there.
fn count_written(
    source: RestoreSource<'_>,
    contents: &BackupContents,
    progress: &mut RestoreProgress,
) -> Result<BTreeMap<TopicPartition, Record>, CommandError> {
    let (mut left, mut last) = (progress.ranges.clone(), BTreeMap::new());
    left.retain(|partition, range| range.end.0 > 0 && contents.records_of(partition) > 0);
    if left.is_empty() {
        return Ok(last);
    }
    let mut reader = source.batches()?;
    let mut countdown = Countdown::start("comparing", source.size_bytes().unwrap_or(0));
    while !left.is_empty()
        && let Some(scanned) = reader.next_batch()?
    {
        countdown.set(reader.position);
        let Some(range) = left.get(&scanned.partition).cloned() else {
            continue;
        };
        let count = progress
            .records
            .entry(scanned.partition.clone())
            .or_default();
        let (mut newest, mut is_past) = (None, false);
        for record in scanned.records() {
            let mut record = record.map_err(|error| reader.damaged(error.to_string()))?;
            if !contents.keeps_offsets {
                record.offset = Offset(*count);
            }
            is_past = record.offset >= range.end;
            if !is_past {
                *count += 1;
                progress.records_deleted += i64::from(record.offset < range.start);
                newest = Some(record);
            }
        }
        if is_past || *count == contents.records_of(&scanned.partition) {
            left.remove(&scanned.partition);
        }
        last.extend(newest.map(|it| (scanned.partition, it)));
    }
    Ok(last)
}

/// Retention may have deleted those of a topic that was complete.
async fn last_records(
    client: &Client,
    ranges: OffsetRanges,
) -> Result<BTreeMap<TopicPartition, Record>, CommandError> {
    let mut last = BTreeMap::new();
    let visit = |scanned: ScannedBatch| {
        let record = scanned
            .records()
            .last()
            .transpose()
            .map_err(CommandError::failed)?;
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
