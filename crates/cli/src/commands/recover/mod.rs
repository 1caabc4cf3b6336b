//! `ottla recover`: one file per subcommand, and the [`plan`] that two of them print.

mod copy;
mod groups;
mod majority;
mod partition;
mod plan;
mod run;

pub(crate) use run::RecoverCommand;
