//! `ottla serve`. In reading order:
//!
//! - [`settings`]: the sources of the settings;
//! - [`run`]: the command: runtime, start and stop;
//! - [`signals`]: when to stop.

mod run;
mod settings;
mod signals;

pub(crate) use run::ServeArgs;
pub(crate) use settings::SettingsArgs;
pub(crate) use signals::StopSignals;
