//! `ottla consume`. In reading order:
//!
//! - [`run`]: the command;
//! - [`start`]: where reading starts, and `stages`: which partitions come first;
//! - [`ranges`]: the offsets to read in each partition, and `end_offsets`: whether their ends have been reached;
//! - [`last`]: the last records of topics;
//! - [`groups`]: reading as a member of a consumer group or a share group;
//! - [`printer`]: decoding and filtering, and `format`: formatting.

mod end_offsets;
mod format;
mod groups;
mod last;
pub(super) mod printer;
mod ranges;
mod run;
mod stages;
pub(super) mod start;

pub(crate) use run::ConsumeArgs;
