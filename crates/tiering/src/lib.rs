//! Stores the segments of a partition in an object store. The remote list, which is part of the partition's log,
//! records which segments are there.
//!
//! The modules, in reading order:
//!
//! - `store` accesses the object store through one of the `providers`, whose `backoff` repeats throttled requests.
//! - `layout` defines the names of objects, and `owner` records which cluster may write to the store.
//! - `object` defines the format of an object.
//! - `leader` does the work of a partition's leader, which uploads segments (`copy`, `upload_window`), writes
//!   the `manifest`, and deletes objects that are no longer needed (`sweep`, `empty_directories`).
//! - `stored_log` finds the segments of a partition for a restore, and `definitions` lists the topics that can be
//!   restored one by one.
//! - `adoption` and `prune` do what an operator asks for with `ottla store`.
//! - `backup` keeps copies of the records that are not in tiered segments.
//! - `reader` reads remote segments through the `cache`, and `timestamps` searches them by time.

pub mod adoption;
#[cfg(not(ottla_sim))]
mod backoff;
pub mod backup;
mod cache;
mod copy;
pub mod definitions;
mod empty_directories;
pub mod layout;
mod leader;
mod manifest;
pub mod object;
pub mod owner;
#[cfg(not(ottla_sim))]
mod providers;
pub mod prune;
mod reader;
mod store;
mod stored_log;
mod sweep;
mod throttle;
mod timestamps;
mod upload_window;

pub use empty_directories::remove_empty_directories;
pub use leader::{Copier, CopierSettings, LeaderProgress, TopicCatalog, TopicStatus};
pub use manifest::read_manifest;
pub use reader::RemoteReader;
pub use store::{MultipartUpload, Store, StoreProvider, StoreResult, StoreStats};
pub use stored_log::{StoredLog, StoredPartition, UnlistedSegments};
