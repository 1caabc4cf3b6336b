//! Incremental fetch sessions (KIP-227): the broker remembers the partitions of a consumer's last
//! request, so that requests and responses contain only what has changed.
//!
//! Pure: the clock, randomness and the topics' names are arguments. In reading order:
//!
//! - [`session`]: the partitions of one session and what its consumer last received;
//! - [`cache`]: the bounded set of sessions, and how a request starts and ends in it;
//! - [`shards`]: several such sets, each behind a lock.

mod cache;
mod session;
mod shards;

pub use cache::{
    FetchContext, FetchSessionCache, FetchSessionRequest, FetchSessionResponse, StartedFetch,
};
pub use session::{FetchPartitionKey, FetchPosition, FetchTarget, FetchTopicKey, PartitionStatus};
pub use shards::FetchSessions;
