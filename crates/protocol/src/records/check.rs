//! Validates the records of produce requests before they are appended.
//!
//! The checks and their order are those of Kafka's `ProduceRequest.validateRecords`,
//! `UnifiedLog.analyzeAndValidateRecords` and `LogValidator`. One difference: offsets inside a batch that are
//! not 0, 1, 2… are always corrected. Kafka leaves them in uncompressed batches, and its consumers miss
//! records. As in Kafka, an epoch or a sequence without a producer id is ignored.
//!
//! Compressed data is decompressed as a stream and only scanned, so memory use does not depend on the
//! decompressed size. Sequences are not checked here: that needs the partition's producer state.

use std::io::{BufRead, Read};

use bytes::Bytes;

use super::commands::CommandKinds;
use super::compression::CompressionError;
use super::record::{codec_of, scan_record};
use super::rewrite::BatchRewriter;
use super::varint::read_varint;
use super::{Batch, BatchError, Batches, Compression, HEADER_LEN, TimestampType};
use crate::types::Offset;

/// The requirements of a topic.
#[derive(Debug, Clone)]
pub struct CheckRules {
    /// `max.message.bytes`: the maximum size of a batch, header included.
    pub max_message_bytes: usize,
    /// `max.decompressed.message.bytes`: the maximum size of a record in a compressed batch.
    pub max_decompressed_bytes: usize,
    /// The same for a whole batch. It is at most [`DECOMPRESSED_BYTES_MAX`].
    pub decompressed_batch_bytes_max: usize,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// The current time, in ms since the epoch.
    pub now_ms: i64,
    /// The cleanup policy contains `compact`, so each record needs a key.
    pub compacted: bool,
    /// The codec and level of `compression.type`; `None` for `producer`, which keeps the producer's codec.
    pub recompress: Option<(Compression, Option<i32>)>,
    /// Zstd is allowed (Produce from version 7 on).
    pub zstd_allowed: bool,
    /// The command headers that the topic accepts.
    pub commands: CommandKinds,
}

/// A batch that passed [`check`]: structure, CRC and records are valid. The log stores it as it is, except
/// for base offset, leader epoch and, with log append time, the timestamp.
#[derive(Debug, Clone)]
pub struct CheckedBatch(Batch);

/// A rejected record (KIP-467).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordError {
    /// The record's index in the batch, from 0.
    pub batch_index: i32,
    pub message: String,
}

/// Why records are rejected.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// Not exactly one batch of the current format: an invalid request.
    #[error("{0}")]
    NotOneBatch(&'static str),
    /// The batch header is invalid, for example with a wrong record count or the control bit.
    #[error("{0}")]
    InvalidRecord(&'static str),
    #[error("the record batch is {size_bytes} bytes, more than max.message.bytes={limit_bytes}")]
    TooLarge {
        size_bytes: usize,
        limit_bytes: usize,
    },
    #[error(
        "a decompressed record exceeds the limit of {limit_bytes} bytes, which is set by max.decompressed.message.bytes, or \
         by ottla.reader.record.bytes.max if the topic has a key index, delays, expected offsets or schema validation"
    )]
    DecompressedTooLarge { limit_bytes: usize },
    #[error(
        "the batch exceeds the limit of {limit_bytes} bytes when it is decompressed: lower the producer's batch.size"
    )]
    DecompressedBatchTooLarge { limit_bytes: usize },
    /// Invalid CRC or length.
    #[error(transparent)]
    Corrupt(BatchError),
    /// Zstd in an old request version.
    #[error("zstd requires produce requests of version 7 or newer")]
    ZstdTooEarly,
    /// An unknown codec.
    #[error("{0}")]
    UnsupportedCompression(String),
    /// The compressed data or a record is corrupt.
    #[error("{0}")]
    CorruptRecords(String),
    /// A record has an expected offset, and an earlier record of its batch is newer than that.
    #[error(
        "an earlier record in the same batch conflicts with the expected offset of record {batch_index}, so no record of \
         the batch was appended: try again after a random pause"
    )]
    ConflictInBatch { batch_index: i32 },
    /// Some records were rejected, at least one of them for its timestamp.
    #[error("one or more records have been rejected due to invalid timestamp{}", first_reason(.0))]
    InvalidTimestamps(Vec<RecordError>),
    /// Some records were rejected for other reasons.
    #[error("{} of the batch's records have been rejected{}", .0.len(), first_reason(.0))]
    InvalidRecords(Vec<RecordError>),
}

/// Most clients show only the message of the whole batch.
fn first_reason(errors: &[RecordError]) -> String {
    errors
        .first()
        .map(|it| format!(": {}", it.message))
        .unwrap_or_default()
}

/// The maximum decompressed size of a batch, which is more than a client can handle. A small batch that
/// decompresses for minutes is malicious or corrupt.
pub const DECOMPRESSED_BYTES_MAX: usize = 1 << 31;
/// The maximum number of rejected records in a response.
pub const RECORD_ERRORS_MAX: usize = 100;

impl CheckedBatch {
    /// Wraps a batch that this broker built itself.
    pub fn trusted(batch: Batch) -> CheckedBatch {
        CheckedBatch(batch)
    }

    pub fn batch(&self) -> &Batch {
        &self.0
    }

    pub fn into_batch(self) -> Batch {
        self.0
    }
}

/// Validates the `records` field of a produce request for one partition.
///
/// # Errors
/// The first problem, with all rejected records if single records are the problem.
pub fn check(records: Bytes, rules: &CheckRules) -> Result<CheckedBatch, CheckError> {
    let batch = sole_batch(records)?;
    let codec = codec_of(batch.header.attributes)
        .map_err(|error| CheckError::UnsupportedCompression(error.to_string()))?;
    if codec == Compression::Zstd && !rules.zstd_allowed {
        return Err(CheckError::ZstdTooEarly);
    }
    if batch.size_bytes() > rules.max_message_bytes {
        return Err(too_large(&batch, rules));
    }
    batch.verify_crc().map_err(CheckError::Corrupt)?;
    check_header(&batch)?;
    let summary = check_records(&batch, codec, rules)?;
    normalize(batch, codec, &summary, rules).map(CheckedBatch)
}

pub(super) fn too_large(batch: &Batch, rules: &CheckRules) -> CheckError {
    CheckError::TooLarge {
        size_bytes: batch.size_bytes(),
        limit_bytes: rules.max_message_bytes,
    }
}

/// The only batch that a produce request may have per partition. An incomplete second one is ignored, as in
/// Kafka.
fn sole_batch(records: Bytes) -> Result<Batch, CheckError> {
    let mut batches = Batches(records);
    let batch = match batches.next() {
        Some(Ok(batch)) => batch,
        None | Some(Err(BatchError::Truncated { .. })) => {
            return Err(CheckError::NotOneBatch(
                "a produce request must have one complete record batch per partition",
            ));
        }
        // Kafka reports unknown formats as corrupt.
        Some(Err(BatchError::BadMagic(0..=2))) => {
            return Err(CheckError::NotOneBatch(
                "only record batches of format version 2 are accepted",
            ));
        }
        Some(Err(error)) => return Err(CheckError::Corrupt(error)),
    };
    match batches.next() {
        None | Some(Err(BatchError::Truncated { .. })) => Ok(batch),
        Some(_) => Err(CheckError::NotOneBatch(
            "a produce request may have only one record batch per partition",
        )),
    }
}

fn check_header(batch: &Batch) -> Result<(), CheckError> {
    let header = &batch.header;
    let invalid = |what| Err(CheckError::InvalidRecord(what));
    if header.base_offset != Offset::ZERO {
        return invalid("the base offset of a client's record batch must be 0");
    }
    if header.record_count <= 0 {
        return invalid("a record batch must hold at least one record");
    }
    if i64::from(header.last_offset_delta) + 1 != i64::from(header.record_count) {
        return invalid("the record count does not match the batch's last offset");
    }
    if header.attributes.is_control() {
        return invalid("clients may not write control records");
    }
    if header.has_producer() && header.base_sequence < 0 {
        return invalid("a batch with a producer ID must have a base sequence of at least 0");
    }
    if header.attributes.is_transactional() && !header.has_producer() {
        return invalid("a transactional batch must have a producer ID");
    }
    Ok(())
}

/// A summary of the records in a batch.
pub(super) struct BatchSummary {
    max_timestamp: i64,
    /// The offset delta of the last record, if each is above the one before.
    pub(super) ascends_to: Option<i32>,
    /// Whether their offset deltas are 0, 1, 2…
    has_sequential_offsets: bool,
}

pub(super) fn check_records(
    batch: &Batch,
    codec: Compression,
    rules: &CheckRules,
) -> Result<BatchSummary, CheckError> {
    if codec == Compression::None {
        return scan(&mut &batch.payload[..], usize::MAX, batch, rules);
    }
    if !codec.is_read_by_java(&batch.payload) {
        let text = format!(
            "the batch uses a variant of {} compression that Java consumers cannot read: use another \
             compression.type in the producer",
            codec.name()
        );
        return Err(CheckError::CorruptRecords(text));
    }
    let reader = codec
        .reader(&batch.payload[..])
        .map_err(|source| CheckError::CorruptRecords(codec.corrupt(source).to_string()))?;
    let limit_bytes = rules.decompressed_batch_bytes_max;
    let mut reader = Read::take(reader, limit_bytes as u64 + 1);
    let summary = scan(&mut reader, rules.max_decompressed_bytes, batch, rules);
    if reader.limit() == 0 {
        return Err(CheckError::DecompressedBatchTooLarge { limit_bytes });
    }
    summary
}

fn scan(
    from: &mut impl BufRead,
    record_bytes_max: usize,
    batch: &Batch,
    rules: &CheckRules,
) -> Result<BatchSummary, CheckError> {
    let broken =
        |error: std::io::Error| CheckError::CorruptRecords(format!("corrupt record: {error}"));
    let mut summary = BatchSummary {
        max_timestamp: -1,
        ascends_to: Some(-1),
        has_sequential_offsets: true,
    };
    let mut rejected = Vec::new();
    let mut any_invalid_timestamp = false;
    for index in 0..batch.header.record_count {
        let length = read_varint(from).map_err(broken)?;
        if usize::try_from(length).is_ok_and(|length| length > record_bytes_max) {
            return Err(CheckError::DecompressedTooLarge {
                limit_bytes: record_bytes_max,
            });
        }
        let record = scan_record(from, length).map_err(broken)?;
        summary.has_sequential_offsets &= record.offset_delta == index;
        summary.ascends_to = summary
            .ascends_to
            .filter(|it| *it < record.offset_delta)
            .map(|_| record.offset_delta);
        let timestamp = batch
            .header
            .base_timestamp
            .saturating_add(record.timestamp_delta);
        summary.max_timestamp = summary.max_timestamp.max(timestamp);
        if rules.compacted && !record.has_key {
            add_error(&mut rejected, index, || {
                "a compacted topic cannot accept a record without a key".to_owned()
            });
            continue;
        }
        if let Some(why) = rules.commands.rejection(record.commands) {
            add_error(&mut rejected, index, || why.to_owned());
            continue;
        }
        if let Some(why) = timestamp_error(timestamp, index, batch, rules) {
            any_invalid_timestamp = true;
            add_error(&mut rejected, index, || why);
        }
    }
    if !from.fill_buf().map_err(broken)?.is_empty() {
        return Err(CheckError::CorruptRecords(
            "there are extra bytes after the last record".to_owned(),
        ));
    }
    if any_invalid_timestamp {
        return Err(CheckError::InvalidTimestamps(rejected));
    }
    if !rejected.is_empty() {
        return Err(CheckError::InvalidRecords(rejected));
    }
    Ok(summary)
}

fn add_error(errors: &mut Vec<RecordError>, batch_index: i32, message: impl FnOnce() -> String) {
    if errors.len() < RECORD_ERRORS_MAX {
        errors.push(RecordError {
            batch_index,
            message: message(),
        });
    }
}

/// Checks a record's timestamp (KIP-937). Records without one (−1) are valid.
///
/// A batch with log append time has one timestamp for all its records. Only brokers set it, but if the topic
/// uses create time, Kafka accepts it as such, and so does this.
fn timestamp_error(
    timestamp: i64,
    index: i32,
    batch: &Batch,
    rules: &CheckRules,
) -> Option<String> {
    let claims_append_time = claims_append_time(batch);
    let timestamp = if claims_append_time {
        batch.header.max_timestamp
    } else {
        timestamp
    };
    if rules.timestamp_type == TimestampType::LogAppendTime || timestamp == -1 {
        let why = "producers may not set the timestamp type LogAppendTime";
        return claims_append_time.then(|| why.to_owned());
    }
    let is_allowed = rules.now_ms.saturating_sub(timestamp) <= rules.timestamp_before_max_ms
        && timestamp.saturating_sub(rules.now_ms) <= rules.timestamp_after_max_ms;
    (!is_allowed).then(|| out_of_range(timestamp, index, rules))
}

fn claims_append_time(batch: &Batch) -> bool {
    batch.header.attributes.timestamp_type() == TimestampType::LogAppendTime
}

fn out_of_range(timestamp: i64, index: i32, rules: &CheckRules) -> String {
    let (from, to) = (
        rules.now_ms.saturating_sub(rules.timestamp_before_max_ms),
        rules.now_ms.saturating_add(rules.timestamp_after_max_ms),
    );
    format!("timestamp {timestamp} of record {index} is not within [{from}, {to}]")
}

/// Converts a valid batch to the form that the log stores.
fn normalize(
    mut batch: Batch,
    codec: Compression,
    summary: &BatchSummary,
    rules: &CheckRules,
) -> Result<Batch, CheckError> {
    let (wanted, level) = rules.recompress.unwrap_or((codec, None));
    if wanted != codec || !summary.has_sequential_offsets {
        let rewrite = BatchRewriter {
            codec: wanted,
            level,
            renumber: !summary.has_sequential_offsets,
            payload_bytes_max: rules.max_message_bytes,
        };
        batch = rewrite.rewrite(&batch).map_err(|error| match error {
            CompressionError::TooLarge { limit_bytes } => CheckError::TooLarge {
                size_bytes: limit_bytes.saturating_add(HEADER_LEN),
                limit_bytes,
            },
            other => CheckError::CorruptRecords(other.to_string()),
        })?;
        if batch.size_bytes() > rules.max_message_bytes {
            return Err(too_large(&batch, rules));
        }
    }
    let max_timestamp = summary.max_timestamp;
    if batch.header.max_timestamp != max_timestamp || claims_append_time(&batch) {
        batch.header.max_timestamp = max_timestamp;
        let kind = TimestampType::CreateTime;
        batch.header.attributes = batch.header.attributes.with_timestamp_type(kind);
        batch = batch.with_length_and_crc();
    }
    Ok(batch)
}

#[cfg(test)]
mod tests;
