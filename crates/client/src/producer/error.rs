//! Why a record was not delivered, or may not have been.

use std::time::Duration;

use ottla_protocol::ErrorCode;

use crate::error::ClientError;
use crate::partition::TopicPartition;

/// Why a record was not delivered. All records of a batch share the error.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProducerError {
    /// The record is larger than a request may be.
    #[error("a record of {size_bytes} bytes exceeds max.request.size ({limit_bytes} bytes)")]
    RecordTooLarge {
        size_bytes: usize,
        limit_bytes: usize,
    },
    /// The record names a partition that the topic does not have.
    #[error("partition {partition} does not exist: topic {topic} has {}", crate::text::quantities::counted(*partitions, "partition"))]
    NoSuchPartition {
        topic: String,
        partition: i32,
        partitions: usize,
    },
    #[error(transparent)]
    Topic(#[from] ClientError),
    /// The buffer stayed full for `max.block.ms`.
    #[error("timed out after {} ms waiting for space in the producer's buffer (buffer.memory, max.block.ms)", .0.as_millis())]
    BufferFull(Duration),
    #[error("compressing the records failed: {0}")]
    Compression(String),
    /// The cluster rejected the batch; it is not in the log.
    #[error("{partition}: {} ({})", .detail.as_deref().unwrap_or(.code.message()), .code.name())]
    Rejected {
        partition: TopicPartition,
        code: ErrorCode,
        /// The broker's error message.
        detail: Option<String>,
    },
    #[error("{partition}: not delivered within {} ms: {}{}", .after.as_millis(), because(.last), doubt(.is_in_doubt))]
    TimedOut {
        partition: TopicPartition,
        after: Duration,
        /// The error of the last attempt, if there was one.
        last: Option<String>,
        /// Whether it may have been appended all the same.
        is_in_doubt: bool,
    },
    #[error("the producer is closed")]
    Closed,
}

fn because(last: &Option<String>) -> &str {
    last.as_deref()
        .unwrap_or("the partition has no leader, or its leader is unreachable or too slow")
}

fn doubt(is_in_doubt: &bool) -> &'static str {
    if *is_in_doubt {
        " (the record may still have been written)"
    } else {
        ""
    }
}
