//! The worker process, which is the only place where users' code is run, or parsed on a broker.
//!
//! A broker starts it as `ottla function-worker`, with an empty environment and three pipes. It may end at any time: jaq
//! aborts when it runs out of memory or stack, and a timer ends the process when a record takes too long.
//!
//! - [`worker`] confines the process and starts the program.
//! - [`channel`] receives records and sends their outcomes, and [`log`] passes on what the program prints.
//! - [`jq`] runs jq programs with jaq, and [`wasm`] runs WebAssembly modules with wasmi.

mod channel;
mod jq;
mod log;
mod wasm;
mod worker;

pub use jq::keeps_keys;
pub use worker::run;
