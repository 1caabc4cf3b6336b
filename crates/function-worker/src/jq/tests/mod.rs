//! Tests of the language.
//!
//! - [`cases`] has programs with their expected outputs.
//! - [`comparison`] compares our results with those of a real jq, for the programs that [`generator`] makes.

mod cases;
mod comparison;
mod generator;
