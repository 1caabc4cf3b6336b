//! `ottla cluster`: one file per subcommand, the pure planner of [`decommission`], and the pure [`checks`] of
//! [`health`].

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
mod log_dirs;
mod network_checks;
mod reassignment_plan;
mod recovery_checks;
mod run;
mod secret;
mod store_checks;
mod voters;

pub(crate) use run::ClusterCommand;
