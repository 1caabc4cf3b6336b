//! `ottla schema`: one file per subcommand, and [`registry`] for the way to a broker's HTTP port.

mod export;
pub(super) mod import;
pub(super) mod registry;
mod run;

pub(crate) use run::SchemaCommand;
