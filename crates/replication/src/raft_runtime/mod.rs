//! Tokio as openraft's runtime, with channels that take little memory while they are idle.
//!
//! Each Raft group has about 25 channels, and steady writes use none of them. Tokio's are made for many threads that send at
//! once, and take between 0.4 and 8 KiB each. A [`queue`] or a [`watch`] here takes about 0.1 KiB.

mod queue;
mod runtime;
mod watch;

pub(crate) use runtime::RaftRuntime;
