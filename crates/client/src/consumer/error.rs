//! Errors that end the reading of a partition.

use ottla_protocol::records::OversizedRecord;
use ottla_protocol::{ErrorCode, Offset};

use crate::error::ClientError;
use crate::partition::TopicPartition;

/// An error of one partition, which is not read any further. The other partitions are.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ConsumerError {
    /// Topic, partition or offset cannot be found.
    #[error("{partition}: {error}")]
    Lookup {
        partition: TopicPartition,
        error: ClientError,
    },
    /// The leader returned an error that is not retriable.
    #[error("{partition}: {} ({})", .code.message(), .code.name())]
    Rejected {
        partition: TopicPartition,
        code: ErrorCode,
    },
    #[error("{partition}: offset {offset} is out of range")]
    OutOfRange {
        partition: TopicPartition,
        offset: Offset,
    },
    /// The leader sent corrupt data.
    #[error("{partition} at offset {offset}: {reason}")]
    Corrupt {
        partition: TopicPartition,
        /// Where reading stopped.
        offset: Offset,
        reason: String,
    },
    /// Only readers inside a broker have this limit. The records after this one can be read.
    #[error("{partition}: {record}")]
    Oversized {
        partition: TopicPartition,
        record: Box<OversizedRecord>,
    },
    /// The consumer has no partition left to read.
    #[error("there is no partition left to read")]
    Finished,
}

impl ConsumerError {
    pub fn partition(&self) -> Option<&TopicPartition> {
        match self {
            ConsumerError::Lookup { partition, .. }
            | ConsumerError::Rejected { partition, .. }
            | ConsumerError::OutOfRange { partition, .. }
            | ConsumerError::Oversized { partition, .. }
            | ConsumerError::Corrupt { partition, .. } => Some(partition),
            ConsumerError::Finished => None,
        }
    }
}
