//! The schema registry, with the API of Confluent's.
//!
//! Reads come from this broker's image of the metadata. For a change, this broker reads and compares the schemas, and the
//! controller decides.
//!
//! - [`table`]: the paths; [`call`]: what their functions get;
//! - [`subjects`], [`schemas`], [`settings`], [`contexts`], [`transfer`]: those functions, and
//! - [`register`], with [`submitted`], [`lookup`] and [`compatibility`];
//! - [`view`], [`contract`], [`config`]: schemas, their metadata and rules, and settings in JSON.

mod call;
mod compatibility;
pub(crate) mod config;
mod contexts;
pub(crate) mod contract;
mod lookup;
mod register;
mod schemas;
mod settings;
mod space;
mod subjects;
mod submitted;
mod table;
mod transfer;
mod view;

pub(crate) use call::{CHANGES_AT_ONCE_MAX, shown};
pub(crate) use register::register_text;
pub(crate) use table::router;
#[cfg(test)]
pub(crate) use table::routes;
