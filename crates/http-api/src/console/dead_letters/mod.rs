//! The records that share groups have given up: [`letters`] lists them, [`handling`] redrives and discards them, and
//! [`selection`] is what both are asked.

pub(super) mod counts;
pub(super) mod handling;
pub(super) mod letters;
mod selection;
