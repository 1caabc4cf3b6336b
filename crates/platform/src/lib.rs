//! Abstractions of the operating system: disk, network, clock, randomness, threads and process limits.
//!
//! The other crates of the broker access the operating system only through these types, so that the simulator can
//! replace them. This crate is independent of logs, Raft and Kafka. No other crate has `unsafe` code outside its
//! tests. Here, such code is limited to [`allocator`], to the timer of [`child`], to two calls in [`process`], and to the memory mapping and page cache functions of
//! [`disk`].

pub mod allocator;
pub mod cgroup;
pub mod child;
pub mod clock;
pub mod disk;
#[cfg(any(feature = "faults", test))]
#[cfg_attr(
    not(feature = "faults"),
    allow(dead_code, reason = "its tests also run without the feature")
)]
mod faults;
pub mod files;
pub mod memory;
pub mod net;
pub mod planted;
pub mod process;
pub mod seed;
pub mod sim;
pub mod work;
