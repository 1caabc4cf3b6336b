//! Transactions as clients see them; the coordinator's logic itself is tested in the transactions crate.

mod both_versions;
mod describing;
mod fencing;
mod offsets;
pub(crate) mod support;
