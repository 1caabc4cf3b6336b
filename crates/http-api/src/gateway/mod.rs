//! The REST gateway: versions 2 and 3 of the API of Confluent's REST Proxy, and CloudEvents. All that it does are Kafka requests of
//! its caller.
//!
//! - [`table`]: the paths; [`call`]: what their functions get; [`error`]: how they reject;
//! - [`service`], [`limits`]: what all requests share; [`turns`]: each user's share of the concurrent reads;
//! - [`topics`]: topics, partitions and brokers;
//! - [`produce`], with [`envelope`], [`encoder`], [`append`] and [`producers`]: writing records;
//! - [`records`], with [`page`]: reading a partition; [`consumers`]: reading as a member of a group;
//! - [`lookup`]: finding the records of a key;
//! - [`format`](mod@format), [`cloud_events`], [`json_slices`]: the forms of records in HTTP;
//! - [`v3`]: version 3, which has its own paths and JSON.

mod append;
mod call;
mod cloud_events;
mod consumers;
mod encoder;
mod envelope;
mod error;
mod format;
mod json_slices;
mod limits;
mod lookup;
mod page;
mod produce;
mod producers;
mod records;
mod service;
mod table;
mod topics;
mod turns;
mod v3;

pub(crate) use service::GatewayService;
pub(crate) use table::router;
#[cfg(test)]
pub(crate) use table::routes;
