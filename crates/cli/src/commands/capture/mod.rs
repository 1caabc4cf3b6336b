//! `ottla capture`.
//!
//! - `run`: creating, updating and flushing a capture;
//! - `trial`: `--dry-run`;
//! - `view`: the SQL for the newest row of each key.

mod run;
mod trial;
mod view;

pub(crate) use run::CaptureCommand;
pub(super) use run::start_config;
