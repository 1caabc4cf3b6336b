//! Version 3 of the API of Confluent's REST Proxy.
//!
//! - [`table`]: the paths; [`resource`]: the JSON that all resources have;
//! - [`cluster`], [`topics`], [`configs`], [`groups`]: administration;
//! - [`stream`], with [`record`]: writing records.

mod cluster;
mod configs;
mod groups;
mod record;
mod resource;
mod stream;
mod table;
mod topics;

pub(super) use table::router;
#[cfg(test)]
pub(super) use table::routes;
