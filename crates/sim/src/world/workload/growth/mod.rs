//! The clients of a topic that grows.
//!
//! - `run`: creates the topic, follows its growth, and starts and ends the clients;
//! - `producer`: numbers the records of its keys, and learns of new partitions late;
//! - `member`: reads the topic in a group, from any replica and at an uneven pace;
//! - `tenant`: competes for the partitions of a tenant meanwhile.

mod member;
mod producer;
mod run;
mod tenant;

pub(super) use run::run_growth;
