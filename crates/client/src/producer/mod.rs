//! Producing records. In reading order:
//!
//! - `handle`: the producer: sending, flushing, closing;
//! - `config`, `record`, `error`: settings, records and errors;
//! - `partitioner`: which partition a record goes to;
//! - `batch`: a batch of records, and its outcome;
//! - `queue`: the batches of one partition: order, sequences and retries. Pure;
//! - `accumulator`: the queues of all partitions, and the memory that they use;
//! - `request`: the encoding of a Produce request;
//! - `exchange`: one Produce request, and the result of each of its batches;
//! - `identity`: requesting a producer id;
//! - `retry_state`: an operation that is retried with a backoff. Pure;
//! - `sender`: the task that sends the batches.

mod accumulator;
mod batch;
mod config;
mod error;
mod exchange;
mod handle;
mod identity;
mod partitioner;
mod queue;
mod record;
mod request;
mod retry_state;
mod sender;

#[cfg(test)]
mod tests;

pub use config::{Acks, ProducerConfig};
pub use error::ProducerError;
pub use handle::Producer;
pub(crate) use identity::init_producer_id;
pub use partitioner::{murmur2, partition_for_key};
pub use record::{Delivery, ProducerRecord, RecordMetadata};
