//! A simulated disk: a file system in memory that loses unsynced data. Under `ottla_sim` also the
//! simulator's clock, the conditions of a host, and its randomness.
//!
//! Not a test module, because the tests of other crates and the cluster simulator use it. In reading order:
//! a file's bytes and which of them are durable, the directory tree, the disk, an open file.

#[cfg(ottla_sim)]
mod clock;
#[cfg(ottla_sim)]
mod conditions;
mod disk;
mod file;
mod inode;
#[cfg(ottla_sim)]
mod links;
#[cfg(ottla_sim)]
mod random;
#[cfg(test)]
mod tests;
mod tree;

#[cfg(ottla_sim)]
pub use clock::SimClock;
#[cfg(ottla_sim)]
pub use conditions::HostConditions;
pub use disk::{SimDisk, SimFaults};
#[cfg(ottla_sim)]
pub use links::LinkFault;
#[cfg(ottla_sim)]
pub use random::{set_seed, with_random};
