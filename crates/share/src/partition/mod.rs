//! A share partition on the leader of its partition: which records are locked, by whom, and which wait.
//!
//! - `settings`: the group's;
//! - `runs`: the records that are not finished;
//! - `failure`: how their deliveries ended;
//! - `deliveries`: the share partition, how records fail and finish, and what has to be saved;
//! - `acquire`, `acknowledge`: what consumers do;
//! - `key_order`: records that wait for an earlier one of their key;
//! - `breaker`: the circuit breaker.
//!
//! Nothing is rolled back. A change is made at once and saved later, as often as that takes; whoever
//! confirms it to a consumer waits for that. Locks are not saved: a new leader has none, and does not
//! count the deliveries that were under way.

mod acknowledge;
mod acquire;
mod breaker;
mod deliveries;
mod failure;
mod key_order;
mod runs;
mod settings;
#[cfg(test)]
mod tests;

pub use acknowledge::{AcknowledgeError, AcknowledgeType, Acknowledgements};
pub use acquire::{AcquireMode, AcquiredRange, Acquisition, LogBatch, Openings};
pub use breaker::BreakerState;
pub use deliveries::{DeadRecords, DeliveryCounts, SharePartition, ShareStatistics, StateVersion};
pub use failure::LockHolder;
pub use key_order::KeyHash;
pub use settings::ShareSettings;
