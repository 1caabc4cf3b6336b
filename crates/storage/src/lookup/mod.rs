//! Finds the records of a key, as a consumer with `read_committed` would find them by reading the whole log.
//!
//! - [`search`] finds their offsets in the [runs](crate::runs), and in the [`recent`] keys after the last run.
//! - [`page`] reads the records, compares their keys, and decides whether the answer is certain.
//! - [`unstable`] finds the records that a lookup has to wait for.

mod page;
mod recent;
mod search;
mod unstable;

pub use page::{KeyAnswer, KeyPage};
pub(crate) use recent::RecentKeys;
pub use search::{KeyQuery, KeySearchError};
pub use unstable::UnstableKey;
