//! The client of a cluster. In reading order:
//!
//! - `handle`: the client itself: choosing a broker and sending requests;
//! - `metadata`: the cached cluster metadata and its refresh;
//! - `advertised`: notices advertised addresses that cannot be reached, or lead to another cluster;
//! - `by_leader`: requests about many partitions;
//! - `retry`: retries;
//! - `pool`: the connections.

mod advertised;
mod by_leader;
mod handle;
mod metadata;
mod pool;
mod retry;

#[cfg(test)]
mod tests;

pub(crate) use by_leader::LeaderResponse;
pub use by_leader::PerPartition;
pub use handle::Client;
pub use metadata::IfMissing;
