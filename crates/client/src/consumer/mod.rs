//! Consuming records of assigned partitions. In reading order:
//!
//! - `handle`: the consumer;
//! - `group`: a consumer whose partitions a group assigns;
//! - `share`: a member of a share group;
//! - `config`, `error`: settings and errors;
//! - `fetched`: the records of one partition from one fetch;
//! - `batch_filter`: which batches are visible, considering transactions. Pure;
//! - `cursor`: the read position of a partition, and how responses change it. Pure;
//! - `request`: a Fetch request and its response;
//! - `fetcher`: the task that fetches ahead;
//! - `single_fetch`: one fetch, for callers that keep the positions themselves;
//! - `lookup`, `lookup_page` and `key_scan`: the records of one key.

mod acquired;
pub(crate) mod batch_filter;
mod config;
mod cursor;
mod error;
mod fetched;
mod fetcher;
mod group;
mod handle;
mod key_scan;
mod lookup;
mod lookup_page;
mod request;
mod share;
mod single_fetch;

#[cfg(test)]
mod tests;

pub use acquired::{AcquiredItem, AcquiredPartition};
pub use config::{ConsumerConfig, OffsetResetPolicy, StartFrom};
pub use error::ConsumerError;
pub use fetched::{FetchedRecords, FetchedRecordsIter};
pub use group::{GroupConsumer, GroupConsumerError};
pub use handle::Consumer;
pub use lookup::{KeyLookup, KeyPages, KeyPlace, LookupError, Partitioner, keep_relevant};
pub use lookup_page::{KeyLayout, LookupPage, PartitionOrder};
pub use request::FetchPosition;
pub use share::{AcknowledgeType, AcquiredRecords, ShareConsumer};
pub use single_fetch::{FetchOutcome, PartitionFetch};
