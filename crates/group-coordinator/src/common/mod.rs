//! What several group types have in common.
//!
//! - [`topics`]: the cluster's topics, as far as groups depend on them;
//! - [`cluster`]: these topics and the settings of groups, as the coordinator is told them;
//! - [`subscriptions`]: what members subscribe to;
//! - [`assignment`]: what is assigned to members: partitions, or tasks;
//! - [`embedded`]: how classic consumers encode these two;
//! - `sessions`: the timers after which members are removed.

pub mod assignment;
pub mod cluster;
pub mod embedded;
pub(crate) mod sessions;
pub mod subscriptions;
pub mod topics;
