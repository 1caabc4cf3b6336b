//! Which records a table has. The position is a table property, so it is committed together with the files, and outlasts
//! the snapshot that has set it.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::error::TableError;
use crate::metadata::TableMetadata;
use crate::view::NewestColumns;

pub(crate) const POSITION: &str = "ottla.position";
/// In the summary of a snapshot, [`TablePosition::commits`].
pub(crate) const COMMITS: &str = "ottla.commits";
const EARLIER_TOPICS_MAX: usize = 10;

/// This is a format in the table: a field that is added needs a default, and none is renamed.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct TablePosition {
    #[serde(flatten)]
    pub source: CaptureSource,
    /// The next offset of each partition. A partition that is missing starts at 0.
    pub offsets: Vec<i64>,
    /// How many snapshots captures have added.
    pub commits: u64,
    pub error_rows: u64,
    /// How many offsets were deleted before they were captured, and the partition and the range of the last ones.
    pub missed_offsets: u64,
    pub last_missed: Option<(i32, Range<i64>)>,
    /// Files that were begun before this time may be deleted unless the table has them, so they must not be committed.
    pub swept_before_ms: i64,
    /// Why the table must not be continued until someone chooses new offsets.
    pub halted: Option<String>,
    earlier_topic_ids: Vec<String>,
    /// It rises whenever offsets begin to repeat, and orders the rows of the same partition and offset.
    #[serde(default)]
    pub generation: i32,
    /// The rows of earlier generations are from a topic that was deleted and created again.
    #[serde(default)]
    pub(crate) topic_generation: i32,
    /// How many partitions the topic had at the last commit, or 0.
    #[serde(default)]
    pub(crate) partitions: usize,
    /// How many partitions the topic had before the doublings that the capture has seen, and when it saw the last one. It is
    /// reset if the topic gets partitions in another way.
    #[serde(default)]
    pub(crate) doubled: Option<(usize, i64)>,
    #[serde(default)]
    pub newest_columns: Option<NewestColumns>,
    /// How many rows the retention of the table has deleted.
    #[serde(default)]
    pub expired_rows: u64,
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct CaptureSource {
    pub cluster_id: String,
    pub topic: String,
    pub topic_id: String,
    /// When someone has last chosen new offsets, or 0.
    pub restart_ms: i64,
}

/// What a capture has to do before it continues a table.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TableStanding {
    Current,
    /// Someone has chosen new offsets.
    Restarted,
    /// The topic was deleted and created again, so it is read from its start.
    NewTopic,
}

/// What one writer adds to a position.
#[derive(Clone, Debug, Default)]
pub struct CapturedOffsets {
    /// By partition. They include the offsets that were missed.
    pub ranges: BTreeMap<i32, Range<i64>>,
    pub missed: Vec<(i32, Range<i64>)>,
    pub error_rows: u64,
    pub begun_ms: i64,
    /// How many the topic has.
    pub partitions: usize,
    /// If the topic says so, how many it had before its doublings, and the time of the last one.
    pub doubled: Option<(usize, i64)>,
    pub newest_columns: Option<NewestColumns>,
}

impl TableMetadata {
    /// # Errors
    /// No capture has created the table.
    pub fn position(&self) -> Result<TablePosition, TableError> {
        let position = self
            .properties
            .get(POSITION)
            .and_then(|it| serde_json::from_str(it).ok());
        position.ok_or_else(|| TableError::NotCaptured(self.location.clone()))
    }

    /// For a table that is about to be created.
    pub fn set_position(&mut self, position: &TablePosition) {
        self.properties
            .insert(POSITION.to_owned(), json!(position).to_string());
    }

    /// # Errors
    /// The capture has to wait, because it could repeat or omit records.
    pub fn standing(&self, source: &CaptureSource) -> Result<TableStanding, TableError> {
        let position = self.position()?;
        let stored = &position.source;
        if stored.topic != source.topic {
            Err(TableError::OtherTopic(self.location.clone()))
        } else if source.restart_ms > stored.restart_ms {
            Ok(TableStanding::Restarted)
        } else if stored.cluster_id != source.cluster_id {
            Err(TableError::OtherCluster(stored.cluster_id.clone()))
        } else if let Some(reason) = &position.halted {
            Err(TableError::Halted(reason.clone()))
        } else if self.is_rolled_back(position.commits) {
            Err(TableError::RolledBack)
        } else if position.earlier_topic_ids.contains(&source.topic_id) {
            Err(TableError::NewerTopic)
        } else if stored.topic_id != source.topic_id {
            Ok(TableStanding::NewTopic)
        } else {
            Ok(TableStanding::Current)
        }
    }

    /// A rollback does not change the properties. It cannot be noticed if all snapshots of captures before it have expired.
    fn is_rolled_back(&self, commits: u64) -> bool {
        let by_id = BTreeMap::from_iter(self.snapshots.iter().map(|it| (it.snapshot_id, it)));
        let ancestors = std::iter::successors(self.current_snapshot(), |it| {
            by_id.get(&it.parent_snapshot_id?).copied()
        });
        match ancestors
            .take(by_id.len())
            .find_map(|it| it.summary.get(COMMITS))
        {
            Some(newest) => *newest != commits.to_string(),
            None => self.current_snapshot().is_none() && commits > 0,
        }
    }
}

impl TablePosition {
    pub fn offset(&self, partition: i32) -> i64 {
        self.offsets.get(partition as usize).copied().unwrap_or(0)
    }

    pub fn doubled_ms(&self) -> Option<i64> {
        self.doubled.map(|it| it.1)
    }

    /// Continues with other offsets, and perhaps with another cluster or topic ID.
    pub fn restart(&mut self, source: &CaptureSource, offsets: Vec<i64>) {
        let earlier = std::mem::replace(&mut self.source, source.clone());
        let next = offsets.iter().chain(std::iter::repeat(&0));
        let is_other_topic = !earlier.topic_id.is_empty() && earlier.topic_id != source.topic_id;
        if is_other_topic
            || self
                .offsets
                .iter()
                .zip(next)
                .any(|(before, next)| next < before)
        {
            self.generation = self.generation.saturating_add(1);
        }
        if earlier.topic_id != source.topic_id {
            self.partitions = offsets.len();
        }
        self.source.restart_ms = source.restart_ms.max(earlier.restart_ms);
        self.earlier_topic_ids.push(earlier.topic_id);
        self.earlier_topic_ids
            .retain(|it| *it != source.topic_id && !it.is_empty());
        self.earlier_topic_ids.drain(
            ..self
                .earlier_topic_ids
                .len()
                .saturating_sub(EARLIER_TOPICS_MAX),
        );
        (self.offsets, self.halted) = (offsets, None);
    }

    /// Continues with a topic that has replaced the earlier one.
    pub fn begin_new_topic(&mut self, source: &CaptureSource) {
        self.restart(source, Vec::new());
        self.topic_generation = self.generation;
    }

    /// Whether records that were read when the position was `base` are still the next ones.
    pub fn accepts(&self, base: &TablePosition, captured: &CapturedOffsets) -> bool {
        self.source == base.source
            && captured.begun_ms >= self.swept_before_ms
            && captured
                .ranges
                .iter()
                .all(|(partition, range)| self.offset(*partition) == range.start)
    }

    pub fn add(&mut self, captured: &CapturedOffsets) {
        for (&partition, range) in &captured.ranges {
            self.offsets
                .resize(self.offsets.len().max(partition as usize + 1), 0);
            self.offsets[partition as usize] = range.end;
        }
        if captured.partitions > self.partitions {
            let factor = captured.partitions.checked_div(self.partitions);
            let is_doubling = factor.is_some_and(|it| {
                it.is_power_of_two() && it * self.partitions == captured.partitions
            });
            let first = self.doubled.map_or(self.partitions, |it| it.0);
            self.doubled = is_doubling.then_some((first, captured.begun_ms));
            self.partitions = captured.partitions;
        }
        self.doubled = captured.doubled.or(self.doubled);
        let newest = self
            .newest_columns
            .take()
            .into_iter()
            .chain(captured.newest_columns.clone());
        self.newest_columns = newest.max_by_key(|it| it.timestamp_ms);
        self.error_rows = self.error_rows.saturating_add(captured.error_rows);
        self.missed_offsets = self
            .missed_offsets
            .saturating_add(captured.missed_offsets());
        self.last_missed = captured.missed.last().cloned().or(self.last_missed.take());
    }
}

impl CapturedOffsets {
    pub fn missed_offsets(&self) -> u64 {
        self.missed
            .iter()
            .map(|it| it.1.end.abs_diff(it.1.start))
            .sum()
    }
}
