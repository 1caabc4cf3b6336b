//! `ottla recover`: the `advisor` with its `advice`, one file per subcommand, and the parts of the `plan` that they print.

mod advice;
mod advisor;
mod copy;
mod groups;
mod majority;
mod partition;
mod plan;
mod run;
mod stuck;

pub(crate) use run::RecoverArgs;
