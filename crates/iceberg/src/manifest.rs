//! Manifests, which list data files.

use std::fmt::Write as _;

use serde_json::{Value, json};

use crate::container::{self, Encoder, Fields, field, optional, record};
use crate::error::{FileError, TableError};
use crate::manifest_list::{FileCounts, ManifestFile, PartitionSummary};
use crate::metadata::{Partitioning, Snapshot, TableMetadata};

/// By column ID.
type ByColumn<T> = Vec<(i32, T)>;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct DataFile {
    pub file_path: String,
    /// It is `None` for rows without a timestamp, and if the table is not partitioned.
    pub partition: Option<i32>,
    pub record_count: i64,
    pub file_size_in_bytes: i64,
    pub(crate) column_sizes: ByColumn<i64>,
    value_counts: ByColumn<i64>,
    pub(crate) null_value_counts: ByColumn<i64>,
    nan_value_counts: ByColumn<i64>,
    pub(crate) lower_bounds: ByColumn<Vec<u8>>,
    pub(crate) upper_bounds: ByColumn<Vec<u8>>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum EntryStatus {
    Existing = 0,
    Added = 1,
    Deleted = 2,
}

/// A number that is `None` is that of the snapshot that adds the manifest.
#[derive(Clone, Debug, PartialEq)]
pub struct ManifestEntry {
    status: EntryStatus,
    pub(crate) snapshot_id: Option<i64>,
    pub(crate) sequence_number: Option<i64>,
    file_sequence_number: Option<i64>,
    pub data_file: DataFile,
    /// Release 0.2.0 has written it, in a form that some readers cannot use.
    pub is_outdated: bool,
}

impl DataFile {
    pub(crate) fn new(
        file_path: String,
        partition: Option<i32>,
        record_count: i64,
        file_size_in_bytes: i64,
    ) -> DataFile {
        DataFile {
            file_path,
            partition,
            record_count,
            file_size_in_bytes,
            ..DataFile::default()
        }
    }

    pub(crate) fn add_column(
        &mut self,
        id: i32,
        (nulls, nans): (i64, Option<i64>),
        bounds: Option<[Vec<u8>; 2]>,
    ) {
        self.value_counts.push((id, self.record_count));
        self.null_value_counts.push((id, nulls));
        self.nan_value_counts.extend(nans.map(|it| (id, it)));
        if let Some([lower, upper]) = bounds {
            self.lower_bounds.push((id, lower));
            self.upper_bounds.push((id, upper));
        }
    }
}

impl ManifestEntry {
    pub fn added(data_file: DataFile) -> ManifestEntry {
        ManifestEntry {
            status: EntryStatus::Added,
            snapshot_id: None,
            sequence_number: None,
            file_sequence_number: None,
            data_file,
            is_outdated: false,
        }
    }

    /// The entry for the snapshot that removes the file.
    pub fn deleted(self) -> ManifestEntry {
        ManifestEntry {
            status: EntryStatus::Deleted,
            snapshot_id: None,
            ..self
        }
    }

    fn encode(&self, to: &mut Encoder, snapshot: &Snapshot, is_partitioned: bool) {
        let file = &self.data_file;
        to.long(self.status as i64);
        let snapshot_id = self.snapshot_id.or(Some(snapshot.snapshot_id));
        for number in [snapshot_id, self.sequence_number, self.file_sequence_number] {
            to.optional(number, Encoder::long);
        }
        // The content is data.
        to.long(0);
        to.bytes(&file.file_path);
        to.bytes("PARQUET");
        if is_partitioned {
            to.optional(file.partition, Encoder::long);
        }
        to.long(file.record_count);
        to.long(file.file_size_in_bytes);
        for counts in [
            &file.column_sizes,
            &file.value_counts,
            &file.null_value_counts,
            &file.nan_value_counts,
        ] {
            encode_by_column(to, counts, |to, it| to.long(*it));
        }
        for bounds in [&file.lower_bounds, &file.upper_bounds] {
            encode_by_column(to, bounds, |to, it| to.bytes(it));
        }
    }
}

fn encode_by_column<T>(to: &mut Encoder, all: &ByColumn<T>, encode: impl Fn(&mut Encoder, &T)) {
    to.optional(Some(all), |to, all| {
        to.array(all, |to, (id, value)| {
            to.long(*id);
            encode(to, value);
        });
    });
}

fn decode_data_file(file: Fields<'_>) -> Result<DataFile, FileError> {
    let counts = |name| file.array(name, |it| Ok((it.number("key")?, it.number("value")?)));
    let bounds = |name| {
        file.array(name, |it| {
            Ok((
                it.number("key")?,
                it.bytes("value").ok_or(FileError::Field(name))?,
            ))
        })
    };
    let partition = file.record("partition")?;
    Ok(DataFile {
        file_path: file.text("file_path")?,
        partition: partition
            .first_name()
            .and_then(|it| partition.optional_number(it)),
        record_count: file.number("record_count")?,
        file_size_in_bytes: file.number("file_size_in_bytes")?,
        column_sizes: counts("column_sizes")?,
        value_counts: counts("value_counts")?,
        null_value_counts: counts("null_value_counts")?,
        nan_value_counts: counts("nan_value_counts")?,
        lower_bounds: bounds("lower_bounds")?,
        upper_bounds: bounds("upper_bounds")?,
    })
}

impl ManifestFile {
    /// Returns the entries of the live files, as a manifest that replaces this one has them.
    ///
    /// # Errors
    /// The file is not a manifest that a capture has written.
    pub fn read_entries(&self, file: &[u8]) -> Result<Vec<ManifestEntry>, FileError> {
        let entries = container::read(file, |entry| {
            if entry.number::<i64>("status")? == EntryStatus::Deleted as i64 {
                return Ok(None);
            }
            let (file, number) = (entry.record("data_file")?, |name, inherited| {
                entry.optional_number(name).or(Some(inherited))
            });
            Ok(Some(ManifestEntry {
                status: EntryStatus::Existing,
                snapshot_id: number("snapshot_id", self.added_snapshot_id),
                sequence_number: number("sequence_number", self.sequence_number),
                file_sequence_number: number("file_sequence_number", self.sequence_number),
                data_file: decode_data_file(file)?,
                is_outdated: !file.has("column_sizes"),
            }))
        })?;
        let entries = Vec::from_iter(entries.into_iter().flatten());
        if entries.len() as i64 != self.live_files() {
            return Err(FileError::Count);
        }
        Ok(entries)
    }
}

/// Returns a manifest that `snapshot` adds, and its entry for the list.
///
/// # Errors
/// The table has no schema that a capture can write.
pub fn write_manifest(
    (table, spec): (&TableMetadata, &Partitioning),
    snapshot: &Snapshot,
    path: String,
    entries: &[ManifestEntry],
) -> Result<(Vec<u8>, ManifestFile), TableError> {
    let schema = table.current_schema()?;
    let partition = spec.field.as_ref().map(|it| {
        let avro_type = if it.transform == "day" {
            json!({"type": "int", "logicalType": "date"})
        } else {
            json!("int")
        };
        optional(it.field_id, &avro_name(&it.name), avro_type)
    });
    let properties = [
        ("schema", json!(schema).to_string()),
        ("schema-id", schema.schema_id.to_string()),
        ("partition-spec", json!(spec.field.as_slice()).to_string()),
        ("partition-spec-id", spec.id.to_string()),
        ("format-version", "2".to_owned()),
        ("content", "data".to_owned()),
    ];
    let file = container::write(&entry_schema(partition), &properties, entries, |to, it| {
        it.encode(to, snapshot, spec.field.is_some());
    });
    let counts = |status| {
        let all = entries.iter().filter(|it| it.status == status);
        FileCounts {
            files: all.clone().count() as i32,
            rows: all
                .map(|it| it.data_file.record_count)
                .fold(0, i64::saturating_add),
        }
    };
    let (values, encoded) = (
        || entries.iter().map(|it| it.data_file.partition),
        |it: i32| it.to_le_bytes().into(),
    );
    let summary = PartitionSummary {
        contains_null: values().any(|it| it.is_none()),
        contains_nan: Some(false),
        lower_bound: values().flatten().min().map(encoded),
        upper_bound: values().flatten().max().map(encoded),
    };
    let live = entries
        .iter()
        .filter(|it| it.status != EntryStatus::Deleted);
    let listed = ManifestFile {
        manifest_path: path,
        manifest_length: file.len() as i64,
        partition_spec_id: spec.id,
        sequence_number: snapshot.sequence_number,
        min_sequence_number: live
            .filter_map(|it| it.sequence_number)
            .min()
            .unwrap_or(snapshot.sequence_number),
        added_snapshot_id: snapshot.snapshot_id,
        counts: [
            EntryStatus::Added,
            EntryStatus::Existing,
            EntryStatus::Deleted,
        ]
        .map(counts),
        partitions: Some(Vec::from_iter(spec.field.as_ref().map(|_| summary))),
        ..ManifestFile::default()
    };
    Ok((file, listed))
}

/// Another program can give the partition field any name. Iceberg's libraries escape it in this way.
fn avro_name(name: &str) -> String {
    let mut escaped = String::new();
    for character in name.chars() {
        match character {
            '0'..='9' if escaped.is_empty() => escaped.extend(['_', character]),
            '0'..='9' | 'A'..='Z' | 'a'..='z' | '_' => escaped.push(character),
            _ => _ = write!(escaped, "_x{:X}", u32::from(character)),
        }
    }
    escaped
}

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
        by_column(108, "column_sizes", (117, "long")),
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
