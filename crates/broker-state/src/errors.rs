//! Maps the errors of the layers below to Kafka's error codes.
//!
//! Which code a client gets is decided here, in state machines and in handlers, nowhere else.

use ottla_protocol::records::{CheckError, RecordError};
use ottla_protocol::{ErrorCode, Offset};
use ottla_replication::{AppendError, DeleteRecordsError};
use ottla_storage::{ReadError, Rejection};

/// The response for a partition whose batch was not appended.
#[derive(Debug, Eq, PartialEq)]
pub struct PartitionProduceError {
    pub code: ErrorCode,
    /// The error message; sent where the version of the response has a field for it.
    pub message: Option<String>,
    /// The invalid records, if the error concerns single records.
    pub records: Vec<RecordError>,
    /// The log start offset, if the records are invalid; otherwise −1.
    pub log_start_offset: Offset,
}

impl From<ErrorCode> for PartitionProduceError {
    fn from(code: ErrorCode) -> Self {
        PartitionProduceError {
            code,
            message: None,
            records: Vec::new(),
            log_start_offset: Offset::NONE,
        }
    }
}

impl PartitionProduceError {
    /// The error for a batch that failed validation, for a log with this start offset.
    pub fn from_check_error(error: CheckError, log_start_offset: Offset) -> PartitionProduceError {
        let code = match &error {
            CheckError::NotOneBatch(_)
            | CheckError::InvalidRecord(_)
            | CheckError::DecompressedTooLarge { .. }
            | CheckError::DecompressedBatchTooLarge { .. }
            | CheckError::CorruptRecords(_)
            | CheckError::InvalidRecords(_) => ErrorCode::InvalidRecord,
            CheckError::TooLarge { .. } => ErrorCode::MessageTooLarge,
            CheckError::ConflictInBatch { .. } => ErrorCode::InvalidUpdateVersion,
            CheckError::Corrupt(_) => ErrorCode::CorruptMessage,
            CheckError::ZstdTooEarly | CheckError::UnsupportedCompression(_) => {
                ErrorCode::UnsupportedCompressionType
            }
            CheckError::InvalidTimestamps(_) => ErrorCode::InvalidTimestamp,
        };
        let message = Some(error.to_string());
        // Errors of the batch as a whole are found before the log is accessed.
        let log_start_offset = match &error {
            CheckError::InvalidRecord(_)
            | CheckError::DecompressedTooLarge { .. }
            | CheckError::DecompressedBatchTooLarge { .. }
            | CheckError::CorruptRecords(_)
            | CheckError::ConflictInBatch { .. }
            | CheckError::InvalidTimestamps(_)
            | CheckError::InvalidRecords(_)
            | CheckError::UnsupportedCompression(_) => log_start_offset,
            CheckError::NotOneBatch(_)
            | CheckError::TooLarge { .. }
            | CheckError::Corrupt(_)
            | CheckError::ZstdTooEarly => Offset::NONE,
        };
        let records = match error {
            CheckError::InvalidTimestamps(records) | CheckError::InvalidRecords(records) => records,
            _ => Vec::new(),
        };
        PartitionProduceError {
            code,
            message,
            records,
            log_start_offset,
        }
    }
}

/// The error code of an append that failed.
pub fn append_error(error: &AppendError) -> ErrorCode {
    match error {
        AppendError::NotLeader => ErrorCode::NotLeaderOrFollower,
        AppendError::Rejected(rejection) => match rejection {
            Rejection::StaleProducerEpoch { .. } => ErrorCode::InvalidProducerEpoch,
            Rejection::OutOfOrderSequence { .. } => ErrorCode::OutOfOrderSequenceNumber,
            // librdkafka and Java abort and raise the epoch. OUT_OF_ORDER_SEQUENCE_NUMBER is fatal in librdkafka.
            Rejection::SequenceOfEndedTransaction { .. } => ErrorCode::UnknownProducerId,
            Rejection::TransactionOpen { .. } => ErrorCode::InvalidTxnState,
            Rejection::StaleCoordinatorEpoch { .. } => ErrorCode::TransactionCoordinatorFenced,
            Rejection::UnexpectedOffset { .. } => ErrorCode::InvalidUpdateVersion,
            // The log end offset moved before a conditional append: clients should retry.
            Rejection::ConditionFailed | Rejection::Mirror => ErrorCode::NotLeaderOrFollower,
        },
        // Retriable: the condition clears by itself.
        AppendError::NoRoom(_) | AppendError::Busy => ErrorCode::NotEnoughReplicas,
        // The batch may have been appended: retriable, and safe for an idempotent producer either way.
        AppendError::OutcomeUnknown => ErrorCode::NotLeaderOrFollower,
    }
}

pub fn read_error(error: &ReadError) -> ErrorCode {
    match error {
        ReadError::OffsetOutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        ReadError::Io(_) | ReadError::Remote => ErrorCode::KafkaStorageError,
    }
}

pub fn delete_records_error(error: &DeleteRecordsError) -> ErrorCode {
    match error {
        DeleteRecordsError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        DeleteRecordsError::Append(error) => append_error(error),
    }
}
