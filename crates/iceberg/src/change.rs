//! One commit to a table. It is applied to the metadata file, or sent to a REST catalog.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde_json::{Map, Value, json};

use crate::columns::TableColumns;
use crate::error::TableError;
use crate::manifest::DataFile;
use crate::metadata::{SOURCES, Snapshot, TableMetadata, TableSchema};
use crate::position::{COMMITS, POSITION, TablePosition};

/// A table without an outside catalog keeps this many metadata files besides the newest. It keeps those of the last hour, if
/// their number is in this range.
const METADATA_FILES_KEPT: RangeInclusive<usize> = 10..=100;
const METADATA_AGE_MS_MAX: i64 = 3_600_000;
const SNAPSHOTS_MAX: usize = 1000;
/// The number of the metadata file to which a capture has last written this property. Other programs copy it.
const VERSION: &str = "ottla.version";
/// It is set for good once another program has committed. Upkeep is then left to that program.
const SHARED: &str = "ottla.shared";

#[derive(Clone, Debug, Default)]
pub struct TableChange {
    /// With the last column ID.
    schema: Option<(TableSchema, i32)>,
    snapshot: Option<Snapshot>,
    properties: BTreeMap<String, String>,
}

/// What a snapshot does to the data files.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Operation {
    Append,
    /// It replaces files by others with the same rows.
    Replace,
    Delete,
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct FileTotals {
    pub files: i64,
    pub rows: i64,
    pub bytes: i64,
}

impl<'a> FromIterator<&'a DataFile> for FileTotals {
    fn from_iter<T: IntoIterator<Item = &'a DataFile>>(files: T) -> FileTotals {
        files
            .into_iter()
            .fold(FileTotals::default(), |all, it| FileTotals {
                files: all.files + 1,
                rows: all.rows.saturating_add(it.record_count),
                bytes: all.bytes.saturating_add(it.file_size_in_bytes),
            })
    }
}

impl Snapshot {
    /// Completes the summary of a snapshot of [`TableMetadata::next_snapshot`], which has the totals of its parent.
    pub fn summarize(&mut self, operation: Operation, added: FileTotals, removed: FileTotals) {
        let name = match operation {
            Operation::Append => "append",
            Operation::Replace => "replace",
            Operation::Delete => "delete",
        };
        self.summary.insert("operation".to_owned(), name.to_owned());
        for (name, verb, added, removed) in [
            ("data-files", "deleted", added.files, removed.files),
            ("records", "deleted", added.rows, removed.rows),
            ("files-size", "removed", added.bytes, removed.bytes),
        ] {
            let total = self
                .summary
                .get(&format!("total-{name}"))
                .and_then(|it| it.parse::<i64>().ok());
            let counts = [
                (
                    "total",
                    total.map(|it| it.saturating_add(added).saturating_sub(removed)),
                ),
                ("added", Some(added).filter(|it| *it > 0)),
                (verb, Some(removed).filter(|it| *it > 0)),
            ];
            let counts = counts
                .into_iter()
                .filter_map(|it| Some((format!("{}-{name}", it.0), it.1?.to_string())));
            self.summary.extend(counts);
        }
    }
}

impl TableMetadata {
    /// Whether only captures have committed to the table, given that this is the metadata file with this number.
    pub fn is_written_only_by_captures(&self, version: u64) -> bool {
        !self.properties.contains_key(SHARED)
            && self
                .properties
                .get(VERSION)
                .map_or(version == 1, |it| *it == version.to_string())
    }

    /// Returns the next snapshot, and counts it in the position. The caller must [summarize](Snapshot::summarize) it.
    pub fn next_snapshot(
        &self,
        (snapshot_id, manifest_list): (i64, String),
        position: &mut TablePosition,
        now_ms: i64,
    ) -> Snapshot {
        let parent = self.current_snapshot();
        position.commits += 1;
        let mut summary = BTreeMap::from([(COMMITS.to_owned(), position.commits.to_string())]);
        for name in [
            "total-data-files",
            "total-records",
            "total-files-size",
            "total-delete-files",
        ] {
            let before = parent.map_or(Some("0".to_owned()), |it| it.summary.get(name).cloned());
            summary.extend(before.map(|it| (name.to_owned(), it)));
        }
        Snapshot {
            snapshot_id,
            parent_snapshot_id: parent.map(|it| it.snapshot_id),
            sequence_number: self.last_sequence_number.saturating_add(1),
            timestamp_ms: now_ms.max(self.last_updated_ms),
            manifest_list,
            summary,
            other: Map::from_iter([("schema-id".to_owned(), json!(self.current_schema_id))]),
        }
    }

    /// The number of earlier metadata files that should be kept.
    pub fn earlier_versions(&self) -> usize {
        self.metadata_log.len()
    }

    /// Turns the metadata file with this number and location into the next one. A snapshot expires `history_ms` after the
    /// next one has replaced it.
    pub fn apply(
        &mut self,
        change: &TableChange,
        (version, location): (u64, &str),
        (now_ms, history_ms): (i64, i64),
    ) {
        let is_own = self.is_written_only_by_captures(version);
        self.metadata_log
            .push(json!({"timestamp-ms": self.last_updated_ms, "metadata-file": location}));
        let is_recent =
            |it: &&Value| it["timestamp-ms"].as_i64() >= Some(now_ms - METADATA_AGE_MS_MAX);
        let recent = self.metadata_log.iter().filter(is_recent).count();
        // The one before those was the newest until a moment ago.
        let kept = (recent + 1).clamp(*METADATA_FILES_KEPT.start(), *METADATA_FILES_KEPT.end());
        self.metadata_log
            .drain(..self.metadata_log.len().saturating_sub(kept));
        self.last_updated_ms = self.last_updated_ms.max(
            change
                .snapshot
                .as_ref()
                .map_or(now_ms, |it| it.timestamp_ms),
        );
        self.properties.extend(change.properties.clone());
        self.properties
            .insert(VERSION.to_owned(), (version + 1).to_string());
        if let Some((schema, last_id)) = &change.schema {
            (self.current_schema_id, self.last_column_id) = (schema.schema_id, *last_id);
            self.schemas.push(schema.clone());
        }
        if let Some(snapshot) = &change.snapshot {
            self.refs
                .insert("main".to_owned(), self.main_branch_at(snapshot));
            (self.current_snapshot_id, self.last_sequence_number) =
                (Some(snapshot.snapshot_id), snapshot.sequence_number);
            self.snapshot_log.push(
                json!({"timestamp-ms": snapshot.timestamp_ms, "snapshot-id": snapshot.snapshot_id}),
            );
            self.snapshots.push(snapshot.clone());
        }
        if is_own {
            self.expire_snapshots(now_ms - history_ms);
        } else {
            self.properties.insert(SHARED.to_owned(), "true".to_owned());
        }
    }

    /// Keeps those that were current at this time or later. The snapshots are in the order of their commits.
    fn expire_snapshots(&mut self, time_ms: i64) {
        let earlier = self
            .snapshots
            .partition_point(|it| it.timestamp_ms < time_ms);
        let expired = earlier
            .saturating_sub(1)
            .max(self.snapshots.len().saturating_sub(SNAPSHOTS_MAX));
        let ids = BTreeSet::from_iter(
            self.snapshots
                .drain(..expired)
                .map(|it| Some(it.snapshot_id)),
        );
        let logged = self
            .snapshot_log
            .iter()
            .take_while(|it| ids.contains(&it["snapshot-id"].as_i64()))
            .count();
        self.snapshot_log.drain(..logged);
    }

    /// It keeps the retention settings of the branch.
    fn main_branch_at(&self, snapshot: &Snapshot) -> Value {
        let mut branch = self
            .refs
            .get("main")
            .and_then(Value::as_object)
            .cloned()
            .unwrap_or_default();
        branch.extend([
            ("type".to_owned(), json!("branch")),
            ("snapshot-id".to_owned(), json!(snapshot.snapshot_id)),
        ]);
        branch.into()
    }
}

impl TableChange {
    /// # Errors
    /// The table has no schema.
    pub fn of_columns(
        table: &TableMetadata,
        columns: TableColumns,
    ) -> Result<TableChange, TableError> {
        let (current, properties) = (
            table.current_schema()?,
            [(SOURCES.to_owned(), columns.property())].into(),
        );
        let schema_id = table
            .schemas
            .iter()
            .map(|it| it.schema_id)
            .max()
            .unwrap_or(0)
            .saturating_add(1);
        let schema = TableSchema {
            schema_id,
            fields: columns.columns,
            other: current.other.clone(),
        };
        Ok(TableChange {
            schema: (schema.fields != current.fields).then_some((schema, columns.last_id)),
            snapshot: None,
            properties,
        })
    }

    /// With a REST catalog, only a snapshot makes concurrent changes of the position conflict.
    pub fn of_position(position: &TablePosition, snapshot: Option<Snapshot>) -> TableChange {
        TableChange {
            schema: None,
            snapshot,
            properties: [(POSITION.to_owned(), json!(position).to_string())].into(),
        }
    }

    /// The body of the request to a REST catalog. It fails if the table's snapshot or schema is no longer that of `base`.
    pub fn request(&self, base: &TableMetadata) -> Value {
        let requirements = json!([
            {"type": "assert-table-uuid", "uuid": base.table_uuid},
            {"type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": base.current_snapshot().map(|it| it.snapshot_id)},
            {"type": "assert-current-schema-id", "current-schema-id": base.current_schema_id},
            {"type": "assert-last-assigned-field-id", "last-assigned-field-id": base.last_column_id},
        ]);
        let mut updates = vec![json!({"action": "set-properties", "updates": self.properties})];
        if let Some((schema, last_id)) = &self.schema {
            updates
                .push(json!({"action": "add-schema", "schema": schema, "last-column-id": last_id}));
            updates.push(json!({"action": "set-current-schema", "schema-id": -1}));
        }
        if let Some(snapshot) = &self.snapshot {
            let mut moving = base.main_branch_at(snapshot);
            (moving["action"], moving["ref-name"]) = (json!("set-snapshot-ref"), json!("main"));
            updates.extend([
                json!({"action": "add-snapshot", "snapshot": snapshot}),
                moving,
            ]);
        }
        json!({"requirements": requirements, "updates": updates})
    }
}
