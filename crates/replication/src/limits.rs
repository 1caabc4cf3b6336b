//! Limits and times that several modules share. Those of a single module are in that module.

use std::time::Duration;

/// The leader lease: a leader serves for this long after a majority last acknowledged it, and followers
/// vote for nobody else for this long after they last heard from it.
///
/// It is a promise between brokers, which no message states and no file records. So it must be the same in all releases,
/// and must not follow the measured delay.
pub(crate) const LEASE: Duration = Duration::from_millis(LEASE_MS);
/// The same in milliseconds, for openraft.
pub(crate) const LEASE_MS: u64 = 450;
