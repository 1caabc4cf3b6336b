//! `ottla store`: one file per subcommand, and [`session`] and [`kept`], which they use. The brokers access
//! the store, so the command line needs no credentials for it.

mod adopt;
mod adoption_plan;
mod backup;
pub(super) mod kept;
mod pause;
mod prune;
mod run;
pub(super) mod session;

pub(crate) use run::StoreSubcommand;
