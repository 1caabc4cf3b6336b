//! The helpers with which several suites run the commands of `ottla`. This module is not a suite.

pub(crate) mod authorized_broker;
mod function_broker;
pub(crate) mod health;
pub(crate) mod job_broker;
pub(crate) mod link_site;
pub(crate) mod records;
pub(crate) mod run;
pub(crate) mod tiered_topic;
pub(crate) mod user_site;
pub(crate) mod volumes;
