//! Translates Java's regular expressions for the `regex` crate.

mod translation;

pub use translation::{PatternError, translate};
