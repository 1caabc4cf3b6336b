//! Which records a table has. The position is a table property, so it is committed together with the files, and outlasts
//! the snapshot that has set it.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::metadata::TableMetadata;

pub(crate) const POSITION: &str = "ottla.position";
/// In the summary of a snapshot, [`TablePosition::commits`].
pub(crate) const COMMITS: &str = "ottla.commits";
const EARLIER_TOPICS_MAX: usize = 10;
const ADVICE: &str = "choose where to continue with `ottla job resume --from`";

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
}

impl TableMetadata {
    /// # Errors
    /// No capture has created the table.
    pub fn position(&self) -> Result<TablePosition, String> {
        let position = self
            .properties
            .get(POSITION)
            .and_then(|it| serde_json::from_str(it).ok());
        position.ok_or_else(|| {
            format!(
                "the table at {} was not created by a capture: choose another name for the job",
                self.location
            )
        })
    }

    /// For a table that is about to be created.
    pub fn set_position(&mut self, position: &TablePosition) {
        self.properties
            .insert(POSITION.to_owned(), json!(position).to_string());
    }

    /// # Errors
    /// The capture has to wait, because it could repeat or omit records.
    pub fn standing(&self, source: &CaptureSource) -> Result<TableStanding, String> {
        let position = self.position()?;
        let stored = &position.source;
        if stored.topic != source.topic {
            Err(format!(
                "the table at {} has the records of another topic: choose another name for the job",
                self.location
            ))
        } else if source.restart_ms > stored.restart_ms {
            Ok(TableStanding::Restarted)
        } else if stored.cluster_id != source.cluster_id {
            Err(format!(
                "the table was last written by cluster {}: {ADVICE}",
                stored.cluster_id
            ))
        } else if let Some(reason) = &position.halted {
            Err(format!("{reason}: {ADVICE}"))
        } else if self.is_rolled_back(position.commits) {
            Err(format!(
                "the table was rolled back to an earlier snapshot: {ADVICE}"
            ))
        } else if position.earlier_topic_ids.contains(&source.topic_id) {
            Err(format!(
                "the table has the records of a newer topic with this name: {ADVICE}"
            ))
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

    /// Continues with other offsets, and perhaps with another cluster or topic ID.
    pub fn restart(&mut self, source: &CaptureSource, offsets: Vec<i64>) {
        let earlier = std::mem::replace(&mut self.source, source.clone());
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
