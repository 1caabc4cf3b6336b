//! What several group types have in common.
//!
//! - [`topics`]: the cluster's topics, as far as groups depend on them;
//! - [`assignment`]: what is assigned to members: partitions, or tasks.

pub mod assignment;
pub mod topics;
