//! What brokers and tools agree on about links.
//!
//! A *link* copies topics from another Kafka cluster, its *source*. Each copy is a *mirror*: a read-only topic with the
//! source's offsets, timestamps and batches. A *promotion* makes a mirror an ordinary topic.
//!
//! - `settings`: the configs of a link and of a mirror;
//! - `request`: what a command asks of the controller;
//! - `status`: what brokers report about them;
//! - `switchover`: what both links of a pair store about a switchover.

mod request;
mod settings;
mod status;
mod switchover;

pub use request::*;
pub use settings::*;
pub use status::*;
pub use switchover::*;
