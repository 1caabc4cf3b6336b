//! The scenarios. Each starts with a [warm-up](crate::warm_up).

mod bulk;
mod cleaning;
mod cold;
mod common_figures;
mod default_producer;
pub(crate) mod dispatch;
mod failover;
mod group;
mod handshakes;
mod idle;
mod leader_faults;
mod paced;
mod partitions;
mod queue;
mod replicated;
mod tiering;
mod transactions;
mod validation;
mod volume;
