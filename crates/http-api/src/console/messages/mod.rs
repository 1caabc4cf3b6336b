//! The records of a topic: [`page`] asks what to look for, [`query`] reads the answer, [`search`] reads the partitions,
//! and [`record`] shows what was found. [`export`] puts it into a file, and [`produce`] is the form for [`writing`] a record.
//! [`find_key`] uses the key index instead of a search.

pub(super) mod export;
pub(super) mod find_key;
pub(super) mod page;
pub(super) mod produce;
pub(super) mod query;
pub(super) mod record;
pub(super) mod search;
pub(super) mod writing;
