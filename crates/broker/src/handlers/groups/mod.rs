//! Handlers of the APIs about consumer groups. Decisions are made by the groups' state machine; the handlers check
//! authorization and the existence of topics, and convert between the API versions.

mod commits;
pub mod consumer_describe;
pub mod consumer_heartbeat;
pub mod delete_groups;
pub mod describe_groups;
pub mod find_coordinator;
pub mod heartbeat;
pub mod join_group;
pub mod leave_group;
pub mod list_groups;
pub(super) mod modern;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod streams_describe;
pub mod streams_description_update;
pub mod streams_heartbeat;
mod streams_wire;
pub mod sync_group;
mod topics;
pub mod txn_offset_commit;

pub(crate) use commits::authorize_in_transaction;

#[cfg(test)]
mod tests;
