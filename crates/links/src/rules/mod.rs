//! The decisions of a link, as pure functions.
//!
//! - `logs`: the phases of a mirror's log, and where it continues;
//! - `topics`: what becomes of a topic of the source, and which configs are copied;
//! - `ownership`: what a link may change or remove here;
//! - `offsets`: when the offsets of groups may be committed, and which side wins;
//! - `requests`: which round runs for a command, and what its report names;
//! - `jobs`: the configs of the copy of a job;
//! - `schemas`: the changes that make a subject equal to the source's.

pub(crate) mod jobs;
pub(crate) mod logs;
pub(crate) mod offsets;
pub(crate) mod ownership;
pub(crate) mod requests;
pub(crate) mod schemas;
pub(crate) mod topics;
