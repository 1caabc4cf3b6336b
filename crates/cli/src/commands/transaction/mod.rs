//! `ottla transaction`: [`run`] has the subcommands that ask the coordinators, and [`producers`] those that ask the
//! leaders of partitions.

mod producers;
mod run;

pub(crate) use run::TransactionCommand;
