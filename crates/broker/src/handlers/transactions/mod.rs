//! Handlers of the APIs about transactions. Decisions are made by the coordinator's state machine; the handlers check
//! authorization and the existence of partitions, and convert between the API versions.

pub mod add_offsets;
pub mod add_partitions;
pub mod describe;
pub mod end;
pub mod list;
pub(super) mod request_producer;
pub mod write_markers;

#[cfg(test)]
pub(super) mod tests;
