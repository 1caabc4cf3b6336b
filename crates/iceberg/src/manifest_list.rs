//! Manifest lists, which list the manifests of a snapshot. Those of other programs are carried along unchanged.

use serde_json::json;

use crate::container::{self, Encoder, Fields, field, optional, record};
use crate::error::FileError;
use crate::metadata::Snapshot;

/// A commit that only appends merges the small manifests when there are this many.
const SMALL_MANIFESTS_MAX: usize = 100;
const SMALL_MANIFEST_BYTES: i64 = 256 << 10;
/// Manifests are merged into new ones of about this size.
pub const MERGED_MANIFEST_BYTES: i64 = 2 << 20;
/// The names of the counts of added, existing and deleted files. Format version 1 has those in the middle.
const COUNT_NAMES: [[&str; 3]; 3] = [
    [
        "added_files_count",
        "added_data_files_count",
        "added_rows_count",
    ],
    [
        "existing_files_count",
        "existing_data_files_count",
        "existing_rows_count",
    ],
    [
        "deleted_files_count",
        "deleted_data_files_count",
        "deleted_rows_count",
    ],
];

/// An entry of a manifest list.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ManifestFile {
    pub manifest_path: String,
    pub manifest_length: i64,
    pub partition_spec_id: i32,
    pub(crate) content: i32,
    pub(crate) sequence_number: i64,
    pub(crate) min_sequence_number: i64,
    pub(crate) added_snapshot_id: i64,
    /// Of the added, the existing and the deleted files.
    pub(crate) counts: [FileCounts; 3],
    pub(crate) partitions: Option<Vec<PartitionSummary>>,
    pub(crate) key_metadata: Option<Vec<u8>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct FileCounts {
    pub(crate) files: i32,
    pub(crate) rows: i64,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PartitionSummary {
    pub(crate) contains_null: bool,
    pub(crate) contains_nan: Option<bool>,
    pub(crate) lower_bound: Option<Vec<u8>>,
    pub(crate) upper_bound: Option<Vec<u8>>,
}

impl ManifestFile {
    pub fn live_files(&self) -> i64 {
        i64::from(self.counts[0].files) + i64::from(self.counts[1].files)
    }

    pub fn is_small(&self) -> bool {
        self.manifest_length < SMALL_MANIFEST_BYTES
    }

    fn encode(&self, to: &mut Encoder) {
        to.bytes(&self.manifest_path);
        to.long(self.manifest_length);
        to.long(self.partition_spec_id);
        to.long(self.content);
        to.long(self.sequence_number);
        to.long(self.min_sequence_number);
        to.long(self.added_snapshot_id);
        self.counts.iter().for_each(|it| to.long(it.files));
        self.counts.iter().for_each(|it| to.long(it.rows));
        to.optional(self.partitions.as_ref(), |to, all| {
            to.array(all, |to, it| {
                to.boolean(it.contains_null);
                to.optional(it.contains_nan, Encoder::boolean);
                to.optional(it.lower_bound.as_ref(), Encoder::bytes);
                to.optional(it.upper_bound.as_ref(), Encoder::bytes);
            });
        });
        to.optional(self.key_metadata.as_ref(), Encoder::bytes);
    }

    fn decode(from: Fields<'_>) -> Result<ManifestFile, FileError> {
        let [added, existing, deleted] = COUNT_NAMES.map(|[files, former, rows]| {
            Ok::<_, FileError>(FileCounts {
                files: from.number(if from.has(former) { former } else { files })?,
                rows: from.number(rows)?,
            })
        });
        let partitions = from.array("partitions", |it| {
            Ok(PartitionSummary {
                contains_null: it
                    .boolean("contains_null")
                    .ok_or(FileError::Field("contains_null"))?,
                contains_nan: it.boolean("contains_nan"),
                lower_bound: it.bytes("lower_bound"),
                upper_bound: it.bytes("upper_bound"),
            })
        })?;
        Ok(ManifestFile {
            manifest_path: from.text("manifest_path")?,
            manifest_length: from.number("manifest_length")?,
            partition_spec_id: from.number("partition_spec_id")?,
            content: from.number("content")?,
            sequence_number: from.number("sequence_number")?,
            min_sequence_number: from.number("min_sequence_number")?,
            added_snapshot_id: from.number("added_snapshot_id")?,
            counts: [added?, existing?, deleted?],
            partitions: from.has("partitions").then_some(partitions),
            key_metadata: from.bytes("key_metadata"),
        })
    }
}

/// Removes and returns the manifests that a commit should merge while it appends. `is_own` says which it may merge.
pub fn take_mergeable(
    manifests: &mut Vec<ManifestFile>,
    is_own: impl Fn(&ManifestFile) -> bool,
) -> Vec<ManifestFile> {
    let is_mergeable = |it: &ManifestFile| it.is_small() && is_own(it);
    if manifests.iter().filter(|it| is_mergeable(it)).count() < SMALL_MANIFESTS_MAX {
        return Vec::new();
    }
    let mut room = 2 * MERGED_MANIFEST_BYTES;
    let fits = |it: &mut ManifestFile| {
        let fits = is_mergeable(it) && room > 0;
        room -= if fits { it.manifest_length } else { 0 };
        fits
    };
    manifests.extract_if(.., fits).collect()
}

pub fn write_list(snapshot: &Snapshot, manifests: &[ManifestFile]) -> Vec<u8> {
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
        &record("manifest_file", fields),
        &properties,
        manifests,
        |to, it| it.encode(to),
    )
}

/// # Errors
/// The file is not a manifest list of format version 2.
pub fn read_list(file: &[u8]) -> Result<Vec<ManifestFile>, FileError> {
    container::read(file, ManifestFile::decode)
}
