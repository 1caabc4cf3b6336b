//! Compaction: keeps only the newest record of each key. These modules decide what is kept, without
//! IO.
//!
//! The rules are those of Kafka's `Cleaner` and `CleanedTransactionMetadata` (KIP-58, KIP-354,
//! KIP-534). In reading order: when a log is due, the offset map with the newest record of each
//! key, which transactions were aborted, what is retained of a batch.

mod filter;
mod need;
mod offset_map;
mod transactions;

pub(crate) use filter::{CompactionFilter, FilteredBatch};
pub use need::CompactionNeed;
pub(crate) use need::{CleanableSegment, CompactionLimits, group_segments};
pub(crate) use offset_map::{OffsetMap, SLOT_BYTES};
pub(crate) use transactions::CleanedTransactions;
