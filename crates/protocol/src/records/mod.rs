//! Record batches (magic 2): the unit in which records are sent, stored, replicated and fetched.
//!
//! In reading order: the batch header, a whole batch, the records inside, their reader, validation, compression, building a
//! batch, and removing records from it for compaction. Nothing here depends on requests, logs or topics.
//! Sources: KIP-98, KIP-32, `DefaultRecordBatch`, `DefaultRecord` and `LogValidator` of Apache Kafka.

mod attributes;
mod batch;
mod builder;
mod check;
pub mod commands;
mod compression;
pub mod copied;
mod header;
mod lz4_frame;
mod marker;
mod paused;
mod reader;
#[cfg(test)]
mod reader_tests;
mod record;
pub mod restored;
mod retain;
mod rewrite;
mod snappy;
mod snapshot_control;
mod varint;
mod view;
mod zstd_reader;

pub use attributes::{Attributes, TimestampType};
pub use batch::{Batch, BatchError, Batches};
pub use builder::{BatchBuilder, ProducerStamp};
pub use check::{
    CheckError, CheckRules, CheckedBatch, DECOMPRESSED_BYTES_MAX, RECORD_ERRORS_MAX, RecordError,
    check,
};
pub use compression::{Compression, CompressionError, compress, decompress};
pub use header::{BatchHeader, HEADER_LEN, MAGIC, NO_PRODUCER_ID, NO_SEQUENCE};
pub use marker::EndTransactionMarker;
pub use paused::{RecordReaders, ResumableRecords};
pub use reader::{OversizedRecord, RECORD_BYTES_ANY, RecordIter, RecordParts};
pub use record::{Record, RecordBytes, RecordHeader};
pub use snapshot_control::SnapshotControl;
pub use varint::{read_varlong, write_varlong};
pub use view::RecordView;
