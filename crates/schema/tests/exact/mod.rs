//! The exact style of JSON loses nothing.
//!
//! Each seed gives a schema and some values, which these tests encode themselves. A value must have the same bytes after
//! the way to JSON and back.
#![cfg(feature = "schemas")]

mod avro;
mod examples;
mod json;
mod protobuf;
mod random;
