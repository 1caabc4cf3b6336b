//! The records of the internal topics as JSON: [`topic`] decodes them, with [`modern_groups`] and [`share_state`].

mod modern_groups;
mod share_state;
mod topic;

pub use topic::InternalTopic;
