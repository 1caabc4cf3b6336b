//! The tests of the pure code of `chaos`: its checks with handmade histories, its values and its
//! faults. This is a target of its own, because the suites have another test runner.
#![allow(dead_code, unused_imports, reason = "the suite uses the rest")]

mod fault;
mod history;
mod judge;
mod topics;
mod value;

// The modules name each other by the path that they have among the suites, `crate::faults::chaos`.
use crate as faults;
use crate as chaos;
