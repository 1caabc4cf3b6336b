//! `ottla store`: one file per subcommand, and [`session`], [`kept`] and [`positions`], which they use. The brokers access
//! the store, so the command line needs no credentials for it.

mod adopt;
mod adoption_plan;
mod backup;
mod kept;
mod pause;
mod positions;
mod prune;
mod restore_topic;
mod run;
mod session;

pub(crate) use run::StoreSubcommand;
