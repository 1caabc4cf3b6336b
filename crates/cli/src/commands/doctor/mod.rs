//! `ottla doctor`: checks the machine and the cluster.
//!
//! - `run`: the command;
//! - `machine`: what is measured on this machine;
//! - `diagnosis`: what of it is a problem. Pure;
//! - `bundle`: the file for somebody who helps.

mod bundle;
mod diagnosis;
mod machine;
mod run;

pub(crate) use run::DoctorArgs;
