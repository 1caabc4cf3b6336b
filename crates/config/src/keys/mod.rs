//! The settings that this broker supports, by area. Every one of them has an effect.

mod groups;
mod jobs;
mod log;
mod metadata_log;
mod network;
mod node;
mod security;
mod share;
mod table;
mod tenants;
mod tiering;
mod topics;
mod transactions;

pub(crate) use table::is_security;
pub use table::{all, find};
