//! `ottla cluster`: one file per subcommand, and the pure [`checks`] of [`health`].

mod balance;
mod connections;
mod decommission;
mod describe;
mod features;
mod health;
mod leaders;
mod log_dirs;
mod run;
mod secret;
mod voters;

pub(crate) use run::ClusterCommand;
