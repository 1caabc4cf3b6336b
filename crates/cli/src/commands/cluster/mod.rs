//! `ottla cluster`: one file per subcommand, and the pure planner of [`decommission`].

mod decommission;
mod describe;
mod features;
mod leaders;
mod reassignment_plan;
mod run;
mod secret;
mod voters;

pub(crate) use run::ClusterCommand;
