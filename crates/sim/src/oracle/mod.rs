//! The invariants that every run must satisfy. Each is a file with a `check` that returns the
//! violations.

mod acked_never_lost;
mod backups;
pub(crate) mod captures;
mod commits_stay;
mod everything;
mod everything_progresses_after_heal;
pub(crate) mod functions;
mod group_one_owner;
mod growth;
mod hw_monotone;
mod jobs;
mod judge;
mod links;
mod lookups;
mod newest_stays;
mod no_aborted_read;
mod no_duplicate;
mod no_stuck_lso;
mod nothing_damaged;
mod nothing_invented;
mod nothing_twice;
mod nothing_unseen;
mod offsets_gapless;
pub(crate) mod queue_facts;
mod queue_finished_stays;
mod queue_key_order;
mod queue_lock_exclusive;
mod queue_nothing_lost;
#[cfg(test)]
mod queue_testing;
mod raft_log_matching;
mod reads_stay;
mod recovery;
pub(crate) mod replicas_agree;
#[cfg(test)]
mod testing;
mod txn_atomic;

pub use judge::judge;
pub mod tiering;
