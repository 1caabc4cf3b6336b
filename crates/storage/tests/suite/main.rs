//! Tests of the log's public API on a simulated disk.
#![cfg(test)]

mod basics;
mod compaction;
mod corruption;
mod crash;
mod deletion;
mod directories;
mod faults;
mod flush;
mod formats;
mod gaps;
mod idle;
mod memory;
#[cfg(target_os = "linux")]
mod page_cache;
mod producers;
mod reads;
mod recovery_points;
mod retention;
mod small_files;
mod space;
mod support;
mod threads;
mod transactions;
mod unreadable;
mod waiting;
mod wal;
