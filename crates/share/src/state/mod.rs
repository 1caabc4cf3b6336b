//! The share coordinator: the stored state of share partitions, as a replicated state machine.
//!
//! - `record`: the records of `__share_group_state`;
//! - `machine`: the state that they result in, and the state machine;
//! - `operations`: what it is asked, and its decisions.
//!
//! The log is not compacted. A share partition is a snapshot and the updates after it, and snapshots are
//! written again so that the beginning of the log can be deleted.

mod machine;
mod operations;
mod record;
#[cfg(test)]
mod tests;

pub use machine::{
    ShareCoordinatorConfig, ShareCoordinatorState, ShareStateInput, ShareStateMachine,
    ShareStateReply,
};
pub use operations::{ShareStateError, ShareStateOperation, StateWrite};
pub use record::{
    ShareProgress, ShareRecordDecodeError, ShareSnapshot, ShareStateChange, ShareStateRecord,
    decode, encode,
};
