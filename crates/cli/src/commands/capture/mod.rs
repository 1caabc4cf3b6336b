//! `ottla capture`.
//!
//! - `run`: creating, updating and flushing a capture;
//! - `trial`: `--dry-run`.

mod run;
mod trial;

pub(crate) use run::CaptureCommand;
pub(super) use run::start_config;
