//! Protobuf schemas, through what the crate exports. The threads of tests have stacks of 2 MiB.
#![cfg(feature = "schemas")]

mod bad_input;
mod check;
mod compare;
mod lenience;
mod samples;
mod text;
