//! Handlers of the APIs that read and write partitions.

pub(crate) mod backlog;
mod commands;
pub mod delete_records;
pub mod describe_producers;
pub mod fetch;
mod growth;
mod hints;
pub mod init_producer_id;
mod intake;
pub mod list_offsets;
mod mirror;
pub mod offset_for_leader_epoch;
pub mod produce;
pub(super) mod replica_lookup;
mod restore;
mod state_target;
mod storage_limit;
mod transactional;
mod validation;

#[cfg(test)]
pub(crate) mod tests;
