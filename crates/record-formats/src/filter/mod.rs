//! Selects records. Keys and values are compared as they are shown.
//!
//! - [`selection`] combines searches for text, a key and headers with an expression;
//! - [`syntax`] parses an expression, and [`expression`] evaluates it;
//! - [`columns`] finds the values at the same kind of paths.

mod columns;
mod expression;
mod instant;
mod selection;
mod syntax;

#[cfg(test)]
mod tests;

pub use columns::RecordColumns;
pub use expression::FilterExpression;
pub use selection::RecordFilter;
