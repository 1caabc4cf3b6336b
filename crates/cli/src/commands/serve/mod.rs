//! `ottla serve`. In reading order:
//!
//! - [`settings`]: the sources of the settings;
//! - [`run`]: the command: runtime, start and stop;
//! - [`signals`]: when to stop;
//! - [`rack`]: the command that finds the rack of a pod before its broker starts.

mod rack;
mod run;
mod settings;
mod signals;

pub(crate) use rack::KubernetesRackArgs;
pub(crate) use run::ServeArgs;
pub(crate) use settings::SettingsArgs;
pub(crate) use signals::StopSignals;
