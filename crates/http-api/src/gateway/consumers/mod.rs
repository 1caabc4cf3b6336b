//! `/consumers`: consumers that this broker holds for clients of the gateway.
//!
//! - [`paths`], [`poll`]: the requests about them; [`options`]: their settings;
//! - [`table`]: whose they are, their tasks, and their end;
//! - [`state`]: one of them in its group, with [`positions`] and [`fetches`].

mod fetches;
mod options;
pub(super) mod paths;
pub(super) mod poll;
mod positions;
mod state;
mod table;

pub(super) use table::ConsumerTable;
