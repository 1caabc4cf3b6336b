//! The records of [snapshots](crate::snapshot), which Kafka does not have.
//!
//! `SnapshotRecord` (10011) begins with an int8 that selects its fields:
//!
//! | kind | fields |
//! |---|---|
//! | 0, begin | TimeMs int64 |
//! | 1, part | BeginOffset int64, Records array of bytes |
//! | 2, end | BeginOffset int64, TimeMs int64, Parts uvarint, SizeBytes uint64 |
//!
//! `LogShorteningRecord` (10012) has no fields.

use std::fmt;

use ottla_protocol::Offset;
use ottla_protocol::fields::{FieldReader, FieldWriter};

use super::MetadataDecodeError;
use super::frame::schema;

const BEGIN: i8 = 0;
const PART: i8 = 1;
const END: i8 = 2;

/// The most bytes that the length of a record in a part takes.
const LENGTH_BYTES_MAX: usize = 5;

/// One record of a snapshot. It is alone in a control batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotRecord {
    /// The snapshot has the image at the offset of this record.
    Begin {
        time_ms: i64,
    },
    Part(SnapshotPart),
    End(SnapshotSummary),
}

/// Some of the records that recreate an image.
#[derive(Clone, PartialEq, Eq)]
pub struct SnapshotPart {
    pub begin_offset: Offset,
    /// Encoded, because a replica that has the image does not need them.
    pub records: Vec<Vec<u8>>,
}

/// A complete snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotSummary {
    pub begin_offset: Offset,
    pub time_ms: i64,
    pub parts: u32,
    /// The size of the records in all parts.
    pub size_bytes: u64,
}

/// Allows the records before a snapshot to be deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogShorteningRecord;

schema!(SnapshotRecord, key 10_011, reads 0..=0, writes 0);
schema!(LogShorteningRecord, key 10_012, reads 0..=0, writes 0);

impl SnapshotRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        let records = match self {
            SnapshotRecord::Part(part) => &part.records[..],
            SnapshotRecord::Begin { .. } | SnapshotRecord::End(_) => &[],
        };
        let sizes = records.iter().map(|it| LENGTH_BYTES_MAX + it.len());
        40 + sizes.sum::<usize>()
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        match self {
            SnapshotRecord::Begin { time_ms } => {
                to.i8(BEGIN);
                to.i64(*time_ms);
            }
            SnapshotRecord::Part(part) => {
                to.i8(PART);
                to.i64(part.begin_offset.0);
                to.array(&part.records, |to, record| to.bytes(record));
            }
            SnapshotRecord::End(summary) => {
                to.i8(END);
                to.i64(summary.begin_offset.0);
                to.i64(summary.time_ms);
                to.uvarint(summary.parts);
                to.u64(summary.size_bytes);
            }
        }
        to.tags(&[]);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        let record = match from.i8()? {
            BEGIN => SnapshotRecord::Begin {
                time_ms: from.i64()?,
            },
            PART => SnapshotRecord::Part(SnapshotPart {
                begin_offset: Offset(from.i64()?),
                records: from.array(1, |from| from.bytes())?,
            }),
            END => SnapshotRecord::End(SnapshotSummary {
                begin_offset: Offset(from.i64()?),
                time_ms: from.i64()?,
                parts: from.uvarint()?,
                size_bytes: from.u64()?,
            }),
            _ => return Err(MetadataDecodeError::Type { key: Self::KEY }),
        };
        from.skip_tags()?;
        Ok(record)
    }
}

impl LogShorteningRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        8
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.tags(&[]);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        from.skip_tags()?;
        Ok(LogShorteningRecord)
    }
}

/// It leaves out the records, which contain secrets.
impl fmt::Debug for SnapshotPart {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("SnapshotPart")
            .field("begin_offset", &self.begin_offset)
            .finish_non_exhaustive()
    }
}
