//! `ottla dev`: a local cluster whose brokers are child processes, for development or for one test.

mod brokers;
mod command;
mod control;
mod temporary;

pub(crate) use command::DevArgs;
