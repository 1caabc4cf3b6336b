//! Handlers of the APIs about share groups (KIP-932).
//!
//! - `heartbeat`, `describe`: members, at the group coordinator;
//! - `fetch`, `acknowledge`: records, at the leaders of their partitions; `session`: what these two do alike;
//!   `waiting`: how a fetch gets its records;
//! - `describe_offsets`, `alter_offsets`, `delete_offsets`: start offsets, for tools;
//! - `state`: the share coordinator's own APIs.

pub mod acknowledge;
pub mod alter_offsets;
pub mod delete_offsets;
pub mod describe;
pub mod describe_offsets;
pub mod fetch;
pub mod heartbeat;
mod session;
pub mod state;
#[cfg(test)]
mod tests;
mod waiting;
