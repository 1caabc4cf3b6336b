//! A tiered topic and its clones, with all clients on one host: the `clients` while there are faults, the `ending` with a
//! restore, and the `inspection` of disks and store.

mod clients;
mod ending;
mod inspection;

pub(in crate::world) use clients::run_tiered;
