//! The load generator is the same for all brokers, and mostly uses Ottla's client. It shares the machine's cores with the
//! brokers, but its own CPU time is not counted.

pub(crate) mod bulk;
mod deliveries;
pub(crate) mod group;
pub(crate) mod keyed;
pub(crate) mod paced;
pub(crate) mod paced_requests;
pub(crate) mod reading;
pub(crate) mod small_batches;
pub(crate) mod topics;
pub(crate) mod transactions;
pub(crate) mod values;
