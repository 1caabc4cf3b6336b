//! Files and directories: two traits and their implementation on the real file system.
//!
//! In reading order: the traits with the guarantees of each call, the real disk, mapped files, the page
//! cache. With the feature `faults`, the real disk can be made slow or fail. The simulated disk is
//! [`crate::sim`].

mod api;
mod direct;
#[cfg(feature = "faults")]
mod faulty;
#[allow(
    unsafe_code,
    reason = "a view of mapped memory cannot be made without it"
)]
mod mapped;
#[allow(unsafe_code, reason = "no library has these system calls")]
mod page_cache;
mod real;

pub use api::{
    DirEntry, DirLock, Disk, DiskFile, FileSystemSync, Mapping, OpenMode, is_out_of_descriptors,
    is_resource_exhausted, is_unreadable, read_zeroing_unreadable,
};
pub use real::{RealDisk, has_failed_write, system};
