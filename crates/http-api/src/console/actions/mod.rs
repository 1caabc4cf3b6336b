//! What users can change. [`steps`] leads through an action: its form, its [`preview`], and its confirmation.

pub(super) mod acls;
mod groups;
mod growth;
mod jobs;
pub(super) mod preview;
mod resend;
pub(super) mod schemas;
mod settings;
pub(super) mod steps;
mod table;
mod topics;
mod trim;
mod users;

#[cfg(test)]
pub(crate) use table::action_names;
pub(super) use table::{done_message, serve};
