//! The quick end-to-end tests: records, groups, transactions, failover, HTTP and jobs, with the real program.
//!
//! Plain `cargo test` runs them, so they need no other program and no privileges, and use nothing that only Linux has. The
//! suites in `tests/` test each feature in depth. `OTTLA_BIN` names another program to test.
#![allow(clippy::unwrap_used, reason = "a test may fail where it stands")]

mod broker;
mod command;
mod durability;
mod http;
mod jobs;
mod records;
mod start;
mod transactions;
