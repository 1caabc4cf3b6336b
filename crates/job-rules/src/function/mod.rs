//! The rules of functions. A function turns each record into any number of results, and runs in a worker process.
//!
//! - [`frames`] defines what a broker and a worker send to each other, in the encoding of [`fields`].
//! - [`codec`] decodes records for the program, and turns its results into records. Push shares [`decoding`] with it.
//!   [`events`] tells the encoder of a result which types its source has, and [`messages`] chooses its Protobuf message type.
//! - [`failures`] decides what happens to a record that fails.
//! - [`batches`] collects the output of one transaction, and [`key_claims`] says when a redriven record is outdated.
//! - [`state`] has the rules for the keys and results of a stateful function, and [`resume`] finds its true position.

pub mod batches;
pub mod codec;
mod decoding;
mod events;
pub mod failures;
pub mod fields;
pub mod frames;
pub mod key_claims;
mod messages;
pub mod resume;
pub mod state;
