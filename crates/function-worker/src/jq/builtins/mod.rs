//! The functions of jq 1.8, without those that reach beyond the record.
//!
//! - [`table`] collects the functions that are written in Rust. The others are in `definitions.jq`.
//! - [`control`] has assignments, paths and the steps of loops.
//! - [`collections`], [`strings`], [`math`] and [`time`] have the functions of each kind of data.
//! - [`regex`] matches regular expressions, which [`pattern`] translates.
//!
//! A name that begins with `_` is a helper of `definitions.jq`, and one that begins with `!` is a helper of `terms.rs`.

mod collections;
mod control;
mod math;
mod pattern;
mod regex;
mod strings;
mod table;
mod time;

pub(super) use table::{DEFINITIONS, functions};
