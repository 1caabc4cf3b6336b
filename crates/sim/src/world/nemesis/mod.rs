//! Fault injection.
//!
//! - [`fault`]: the kinds of faults;
//! - [`schedule`]: which fault occurs when, and for how long;
//! - [`hosts`]: faults of processes, disks and clocks;
//! - [`rot`]: flipped bits and unreadable sectors;
//! - [`links`]: messages that are lost or late;
//! - [`full_disks`]: disks that stay full;
//! - [`slow_links`]: long round trips between brokers.

mod fault;
mod full_disks;
mod hosts;
mod links;
mod rot;
mod schedule;
mod slow_links;

pub(super) use fault::InjectedFault;
pub(super) use hosts::{BrokerHandle, kill_process};
pub(super) use rot::{WAL_ROUND_BYTES_MIN, acknowledged_wal_rounds};
pub(super) use schedule::{FaultScheduler, LATENCY_MAX};
