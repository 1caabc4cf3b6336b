//! Encodes and decodes the requests, responses and record batches of the Kafka protocol.
//!
//! This crate uses no sockets, clock or files. The modules, in reading order:
//!
//! - [`types`] defines the identifiers that are used on the wire and throughout the code.
//! - [`address`] parses `host:port`, for listeners and for clients.
//! - [`error`] defines Kafka's error codes.
//! - [`limits`] defines all limits on the work that a peer can cause in this crate.
//! - [`frame`] splits a byte stream into frames.
//! - `unsigned_varint` reads the varints of lengths, counts and tags.
//! - [`wire`] implements the primitive encodings, with bounds checks.
//! - [`fields`] reads and writes the fields of state machine records as owned values.
//! - [`shape`] validates the counts and lengths in a message body before any memory is allocated for it.
//! - [`messages`] has the message types, including the few that the kafka-protocol crate lacks.
//! - [`api`] lists the supported APIs and versions.
//! - [`header`], [`request`] and [`response`] decode request frames and encode response frames.
//! - `response_errors` finds the error codes in a response.
//! - [`fetch`] encodes a Fetch response around slices of the log.
//! - [`client_codec`] encodes requests and decodes responses for clients.
//! - [`records`] validates record batches, and compresses and decompresses them within limits.
//! - `cleanup_policy` reads the topic config of that name.
//! - [`token_bucket`] does the arithmetic of quotas and other rate limits, for all crates that have one.
//! - [`generation`] defines what brokers exchange to detect copies of log directories.
//! - [`extensions`] defines Ottla's own administration protocol, which travels inside Kafka's.
//! - [`compatibility`] renders the list of supported APIs for the manual.

pub mod address;
pub mod api;
mod cleanup_policy;
pub mod client_codec;
pub mod compatibility;
pub mod error;
pub mod extensions;
pub mod fetch;
pub mod fields;
pub mod frame;
pub mod frame_part;
mod frame_writer;
pub mod generation;
pub mod header;
pub mod limits;
pub mod messages;
pub mod partitioner;
pub mod principals;
pub mod records;
pub mod request;
pub mod response;
mod response_errors;
pub mod shape;
pub mod token_bucket;
pub mod types;
mod unsigned_varint;
pub mod wire;
#[cfg(test)]
mod wire_vectors;

pub use cleanup_policy::CleanupPolicy;
pub use error::ErrorCode;
pub use response_errors::ErrorCodes;
pub use types::{BrokerEpoch, LeaderEpoch, NodeId, Offset, ProducerEpoch, TopicId};
