//! `ottla cluster`: one file per subcommand, and the pure [`checks`] of [`health`].

mod backlog_checks;
mod balance;
pub(super) mod checks;
mod connections;
mod decommission;
mod delay_checks;
mod describe;
mod disk_checks;
mod features;
mod health;
mod leaders;
pub(super) mod link_checks;
mod log_dirs;
mod network_checks;
mod recovery_checks;
mod run;
mod secret;
mod store_checks;
mod voters;

pub(crate) use run::ClusterCommand;
