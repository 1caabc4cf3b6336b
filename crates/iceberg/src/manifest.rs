//! Manifests, which list data files, and manifest lists, which list the manifests of a snapshot.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::container;
use crate::metadata::{Snapshot, TableMetadata};

const EXISTING: i32 = 0;
const ADDED: i32 = 1;
/// Small manifests are merged when there are this many.
const SMALL_MANIFESTS_MAX: usize = 100;
const SMALL_MANIFEST_BYTES: i64 = 256 << 10;

/// Bytes are in base64.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct DataFile {
    content: i32,
    pub file_path: String,
    file_format: String,
    /// It has one member, or none if the table is not partitioned.
    partition: BTreeMap<String, Option<i32>>,
    pub record_count: i64,
    pub file_size_in_bytes: i64,
    value_counts: Vec<ColumnEntry<i64>>,
    null_value_counts: Vec<ColumnEntry<i64>>,
    nan_value_counts: Vec<ColumnEntry<i64>>,
    lower_bounds: Vec<ColumnEntry<String>>,
    upper_bounds: Vec<ColumnEntry<String>>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
struct ColumnEntry<T> {
    key: i32,
    value: T,
}

/// A number that is `None` is that of the manifest.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct ManifestEntry {
    status: i32,
    snapshot_id: Option<i64>,
    sequence_number: Option<i64>,
    file_sequence_number: Option<i64>,
    pub data_file: DataFile,
}

/// An entry of a manifest list.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct ManifestFile {
    pub manifest_path: String,
    manifest_length: i64,
    partition_spec_id: i32,
    content: i32,
    sequence_number: i64,
    min_sequence_number: i64,
    added_snapshot_id: i64,
    #[serde(alias = "added_data_files_count")]
    added_files_count: i32,
    #[serde(alias = "existing_data_files_count")]
    existing_files_count: i32,
    #[serde(alias = "deleted_data_files_count")]
    deleted_files_count: i32,
    added_rows_count: i64,
    existing_rows_count: i64,
    deleted_rows_count: i64,
    partitions: Option<Vec<PartitionSummary>>,
    key_metadata: Option<String>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
struct PartitionSummary {
    contains_null: bool,
    contains_nan: Option<bool>,
    lower_bound: Option<String>,
    upper_bound: Option<String>,
}

impl DataFile {
    pub(crate) fn new(
        file_path: String,
        partition: Option<i32>,
        record_count: i64,
        file_size_in_bytes: i64,
    ) -> DataFile {
        let partition = [(String::new(), partition)].into();
        DataFile {
            file_path,
            file_format: "PARQUET".to_owned(),
            partition,
            record_count,
            file_size_in_bytes,
            ..DataFile::default()
        }
    }

    pub(crate) fn add_column(
        &mut self,
        key: i32,
        (nulls, nans): (i64, Option<i64>),
        bounds: Option<[Vec<u8>; 2]>,
    ) {
        self.value_counts.push(ColumnEntry {
            key,
            value: self.record_count,
        });
        self.null_value_counts
            .push(ColumnEntry { key, value: nulls });
        self.nan_value_counts
            .extend(nans.map(|value| ColumnEntry { key, value }));
        if let Some([lower, upper]) = bounds.map(|it| {
            it.map(|bytes| ColumnEntry {
                key,
                value: BASE64_STANDARD.encode(bytes),
            })
        }) {
            self.lower_bounds.push(lower);
            self.upper_bounds.push(upper);
        }
    }

    fn partition(&self) -> Option<i32> {
        *self.partition.values().next()?
    }
}

impl ManifestEntry {
    pub fn added(data_file: DataFile) -> ManifestEntry {
        ManifestEntry {
            status: ADDED,
            snapshot_id: None,
            sequence_number: None,
            file_sequence_number: None,
            data_file,
        }
    }
}

impl ManifestFile {
    /// Returns the entries for a manifest that replaces this one.
    ///
    /// # Errors
    /// The file is not a manifest that a capture has written.
    pub fn read_entries(&self, file: &[u8]) -> Result<Vec<ManifestEntry>, String> {
        let entries = container::read::<ManifestEntry>(file)?;
        if entries.len() as i64
            != i64::from(self.added_files_count) + i64::from(self.existing_files_count)
        {
            return Err("the manifest has fewer or more entries than its list says".to_owned());
        }
        let existing = |it: ManifestEntry| ManifestEntry {
            status: EXISTING,
            snapshot_id: it.snapshot_id.or(Some(self.added_snapshot_id)),
            sequence_number: it.sequence_number.or(Some(self.sequence_number)),
            file_sequence_number: it.file_sequence_number.or(Some(self.sequence_number)),
            data_file: it.data_file,
        };
        Ok(entries.into_iter().map(existing).collect())
    }
}

/// Removes and returns the manifests that the next commit should merge.
pub fn take_mergeable(manifests: &mut Vec<ManifestFile>) -> Vec<ManifestFile> {
    let is_small = |it: &ManifestFile| it.manifest_length < SMALL_MANIFEST_BYTES;
    if manifests.iter().filter(|it| is_small(it)).count() < SMALL_MANIFESTS_MAX {
        return Vec::new();
    }
    let mut room = 16 * SMALL_MANIFEST_BYTES;
    let fits = |it: &mut ManifestFile| {
        let fits = is_small(it) && room > 0;
        room -= if fits { it.manifest_length } else { 0 };
        fits
    };
    manifests.extract_if(.., fits).collect()
}

fn field(id: i32, name: &str, avro_type: impl Into<Value>) -> Value {
    json!({"name": name, "type": avro_type.into(), "field-id": id})
}

fn optional(id: i32, name: &str, avro_type: impl Into<Value>) -> Value {
    json!({"name": name, "type": ["null", avro_type.into()], "default": null, "field-id": id})
}

fn record(name: &str, fields: impl IntoIterator<Item = Value>) -> Value {
    json!({"type": "record", "name": name, "fields": Vec::from_iter(fields)})
}

/// Returns the manifest that `snapshot` adds, and its entry for the list.
///
/// # Errors
/// The table has a partition spec or a schema that a capture cannot write.
pub fn write_manifest(
    table: &TableMetadata,
    snapshot: &Snapshot,
    path: String,
    mut entries: Vec<ManifestEntry>,
) -> Result<(Vec<u8>, ManifestFile), String> {
    let (spec, schema) = (table.partitioning()?, table.current_schema()?);
    for entry in &mut entries {
        let value = entry.data_file.partition();
        entry.data_file.partition = spec
            .field
            .iter()
            .map(|_| (PARTITION_FIELD.to_owned(), value))
            .collect();
        entry.snapshot_id.get_or_insert(snapshot.snapshot_id);
    }
    let partition = spec.field.as_ref().map(|it| {
        optional(
            it.field_id,
            PARTITION_FIELD,
            if it.transform == "day" {
                json!({"type": "int", "logicalType": "date"})
            } else {
                json!("int")
            },
        )
    });
    let properties = [
        ("schema", json!(schema).to_string()),
        ("schema-id", schema.schema_id.to_string()),
        ("partition-spec", json!(spec.field.as_slice()).to_string()),
        ("partition-spec-id", spec.id.to_string()),
        ("format-version", "2".to_owned()),
        ("content", "data".to_owned()),
    ];
    let file = container::write(&entry_schema(partition).to_string(), &properties, &entries)?;
    let totals = |status| {
        entries
            .iter()
            .filter(|it| it.status == status)
            .fold((0, 0), |all, it| {
                (all.0 + 1, all.1 + it.data_file.record_count)
            })
    };
    let (values, encoded) = (
        || entries.iter().map(|it| it.data_file.partition()),
        |it: i32| BASE64_STANDARD.encode(it.to_le_bytes()),
    );
    let summary = PartitionSummary {
        contains_null: values().any(|it| it.is_none()),
        contains_nan: Some(false),
        lower_bound: values().flatten().min().map(encoded),
        upper_bound: values().flatten().max().map(encoded),
    };
    let listed = ManifestFile {
        manifest_path: path,
        manifest_length: file.len() as i64,
        partition_spec_id: spec.id,
        sequence_number: snapshot.sequence_number,
        min_sequence_number: entries
            .iter()
            .filter_map(|it| it.sequence_number)
            .min()
            .unwrap_or(snapshot.sequence_number),
        added_snapshot_id: snapshot.snapshot_id,
        added_files_count: totals(ADDED).0,
        existing_files_count: totals(EXISTING).0,
        added_rows_count: totals(ADDED).1,
        existing_rows_count: totals(EXISTING).1,
        partitions: Some(Vec::from_iter(spec.field.map(|_| summary))),
        ..ManifestFile::default()
    };
    Ok((file, listed))
}

/// Readers find the field by its ID, so its name need not be that of the partition spec.
const PARTITION_FIELD: &str = "_timestamp_partition";

fn entry_schema(partition: Option<Value>) -> Value {
    let by_column = |id, name, (key_id, value_type): (i32, &str)| {
        let entry = record(
            &format!("k{key_id}_v{}", key_id + 1),
            [
                field(key_id, "key", "int"),
                field(key_id + 1, "value", value_type),
            ],
        );
        optional(
            id,
            name,
            json!({"type": "array", "logicalType": "map", "items": entry}),
        )
    };
    let data_file = [
        field(134, "content", "int"),
        field(100, "file_path", "string"),
        field(101, "file_format", "string"),
        field(102, "partition", record("r102", partition)),
        field(103, "record_count", "long"),
        field(104, "file_size_in_bytes", "long"),
        by_column(109, "value_counts", (119, "long")),
        by_column(110, "null_value_counts", (121, "long")),
        by_column(137, "nan_value_counts", (138, "long")),
        by_column(125, "lower_bounds", (126, "bytes")),
        by_column(128, "upper_bounds", (129, "bytes")),
    ];
    let entry = [
        field(0, "status", "int"),
        optional(1, "snapshot_id", "long"),
        optional(3, "sequence_number", "long"),
        optional(4, "file_sequence_number", "long"),
        field(2, "data_file", record("r2", data_file)),
    ];
    record("manifest_entry", entry)
}

/// # Errors
/// A manifest of another program does not fit the schema.
pub fn write_list(snapshot: &Snapshot, manifests: &[ManifestFile]) -> Result<Vec<u8>, String> {
    let summary = [
        field(509, "contains_null", "boolean"),
        optional(518, "contains_nan", "boolean"),
        optional(510, "lower_bound", "bytes"),
        optional(511, "upper_bound", "bytes"),
    ];
    let fields = [
        field(500, "manifest_path", "string"),
        field(501, "manifest_length", "long"),
        field(502, "partition_spec_id", "int"),
        field(517, "content", "int"),
        field(515, "sequence_number", "long"),
        field(516, "min_sequence_number", "long"),
        field(503, "added_snapshot_id", "long"),
        field(504, "added_files_count", "int"),
        field(505, "existing_files_count", "int"),
        field(506, "deleted_files_count", "int"),
        field(512, "added_rows_count", "long"),
        field(513, "existing_rows_count", "long"),
        field(514, "deleted_rows_count", "long"),
        optional(
            507,
            "partitions",
            json!({"type": "array", "element-id": 508, "items": record("r508", summary)}),
        ),
        optional(519, "key_metadata", "bytes"),
    ];
    let properties = [
        ("snapshot-id", snapshot.snapshot_id.to_string()),
        (
            "parent-snapshot-id",
            json!(snapshot.parent_snapshot_id).to_string(),
        ),
        ("sequence-number", snapshot.sequence_number.to_string()),
        ("format-version", "2".to_owned()),
    ];
    container::write(
        &record("manifest_file", fields).to_string(),
        &properties,
        manifests,
    )
}

/// # Errors
/// The file is not a manifest list of format version 2.
pub fn read_list(file: &[u8]) -> Result<Vec<ManifestFile>, String> {
    container::read(file)
}
