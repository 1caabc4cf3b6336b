//! The settings that all runtimes of a broker share.

use std::time::Duration;

use tokio::runtime::Builder;

use crate::allocator;

/// A thread for blocking work ends when it has been idle for this long.
///
/// tokio gives work to the thread that has waited longest. With its default of ten seconds, a few tasks a second would
/// keep all threads of the largest burst alive, each with its stack and with up to 230 KiB in the allocator's cache.
const IDLE_THREAD_TIMEOUT: Duration = Duration::from_millis(100);

/// Prepares a runtime that gives back the threads and the memory that it no longer needs.
pub fn runtime_builder(worker_threads: usize) -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder
        .worker_threads(worker_threads)
        .thread_keep_alive(IDLE_THREAD_TIMEOUT)
        .on_thread_park(allocator::shrink_before_waiting)
        .on_thread_stop(allocator::shrink_before_exit)
        .enable_all();
    builder
}
