//! Finds out whether the brokers have deleted a job's pending records before the backup could read them.
//!
//! A job keeps running, and retention may remove what it has finished. But the backup has the job's earlier position, and none
//! of its later output, so such a record would be in neither topic after a restore.

use std::collections::BTreeMap;

use ottla_client::admin::Job;
use ottla_client::{Client, TopicPartition};
use ottla_job_rules::saved::SavedPosition;
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::{ErrorCode, Offset};

use super::manifest::BackupManifest;
use crate::failure::CommandError;
use crate::scan::{self, OffsetRanges, ScannedBatch};

/// What the backup has read of one topic.
pub(super) struct ReadTopic {
    pub(super) ranges: OffsetRanges,
    records: BTreeMap<i32, u64>,
}

impl ReadTopic {
    pub(super) fn new(ranges: OffsetRanges) -> ReadTopic {
        ReadTopic {
            ranges,
            records: BTreeMap::new(),
        }
    }

    pub(super) fn count(&mut self, read: &ScannedBatch) {
        let records = self.records.entry(read.partition.partition).or_default();
        *records += u64::try_from(read.batch.header.record_count).unwrap_or(0);
    }

    /// Fails if the backup may lack a record that was pending at the job's saved position. `deleted` is the result of the scan.
    pub(super) async fn require_backlog(
        &self,
        client: &Client,
        manifest: &BackupManifest,
        job: &Job,
        deleted: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<(), CommandError> {
        // The table of a capture is not in the backup, and keeps its rows.
        if job.kind == JobKind::Capture {
            return Ok(());
        }
        let group = job.group();
        let offsets = manifest.groups.iter().find(|it| it.id == group);
        let limit = |name: &str| retention_limit(manifest, job, name);
        for (partition, range) in &self.ranges {
            let mut all = offsets.iter().flat_map(|it| &it.offsets);
            let saved =
                all.find(|it| *it.topic == *job.topic && it.partition == partition.partition);
            let saved = saved.map(|it| (Offset(it.offset), it.metadata.as_str()));
            let start = deleted.get(partition);
            let mut is_lost = start.is_some_and(|start| saved.is_none_or(|it| it.0 < *start));
            // A waiting topic has pending records below its position, and removes delivered ones from anywhere in its log.
            let records = self.records.get(&partition.partition).copied();
            if !is_lost && job.kind == JobKind::Forward && records.unwrap_or(0) < scan::span(range)
            {
                let position = saved.and_then(|it| SavedPosition::decode(it.0, it.1));
                let due_ms = position.map_or(i64::MIN, |it| it.position.delivered_before_ms());
                let age_ms = SystemClock::default().now_ms().saturating_sub(due_ms);
                if limit("retention.ms").is_some_and(|it| it < age_ms)
                    || start.is_some() && limit("retention.bytes").is_some()
                {
                    let now = client.admin().stable_offset(&group, partition).await;
                    is_lost = match now {
                        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => false,
                        now => now?.as_ref().map(|it| (it.offset, it.metadata.as_str())) != saved,
                    };
                }
            }
            if is_lost {
                return Err(CommandError::failed(format!(
                    "records of {partition} that job {} had not finished when the backup began may have been deleted before \
                     they were read: pause the job during the backup, or raise the topic's retention",
                    job.name
                )));
            }
        }
        Ok(())
    }
}

/// A retention config of the job's topic, unless it is turned off.
fn retention_limit(manifest: &BackupManifest, job: &Job, name: &str) -> Option<i64> {
    let topic = manifest.topics.iter().find(|it| *it.name == *job.topic)?;
    let value = topic
        .configs
        .get(name)
        .or_else(|| manifest.topic_defaults.get(name))?;
    value.trim().parse().ok().filter(|it| *it >= 0)
}
