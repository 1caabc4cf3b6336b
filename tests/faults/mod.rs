//! The suites that inject faults into brokers under load. Their runs are short, unless `cargo xtask prove` starts them.

pub(crate) mod chaos;
pub(crate) mod crash;
pub(crate) mod lasting;
