//! The records of share groups (KIP-932): who has which, and which are done with. The members of these
//! groups are in `ottla-coordinator`.
//!
//! - [`key`]: a share partition is what one group has of one partition;
//! - [`batches`]: what is stored about its records;
//! - [`state`]: the state machine that stores it, one for each partition of `__share_group_state`;
//! - [`partition`]: the locks and deliveries of a share partition, on the leader of its partition;
//! - [`dead_letter`]: the headers of a record that was given up.
//!
//! Invariant: no clock, randomness, file or asynchronous runtime in here.

pub mod batches;
pub mod dead_letter;
pub mod key;
pub mod partition;
pub mod state;
