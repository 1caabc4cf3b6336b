//! The threads that decode and encode records. There are as many as writers have worked at the same time.
//!
//! The allocator keeps freed memory for each thread. If the runtime's many blocking threads took turns, each would keep
//! buffers of its own, and together they would exceed the limit of memory.

use ottla_platform::work::{DedicatedRuntime, HAS_THREADS};
use parking_lot::Mutex;

use super::table::computed;

#[derive(Default)]
pub(super) struct EncodingThreads {
    /// Each has one thread. It ends when it is dropped, which happens if its caller is canceled.
    idle: Mutex<Vec<DedicatedRuntime>>,
}

impl EncodingThreads {
    /// The caller must hold a turn, which limits the number of threads.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        if !HAS_THREADS {
            return computed(work).await;
        }
        let idle = self.idle.lock().pop();
        let thread = idle
            .map_or_else(|| DedicatedRuntime::start("capture-encoder"), Ok)
            .map_err(|why| format!("a thread for encoding records cannot start: {why}"))?;
        let result = thread.handle().spawn(async move { work() }).await;
        let result = result.map_err(|_| "the thread that encodes records has ended")?;
        self.idle.lock().push(thread);
        result
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn consecutive_work_runs_on_the_same_thread() {
        thread_local!(static RUNS: Cell<u32> = const { Cell::new(0) });
        let threads = EncodingThreads::default();
        let count = || {
            futures::executor::block_on(threads.run(|| Ok(RUNS.replace(RUNS.get() + 1)))).unwrap()
        };
        assert_eq!([count(), count(), RUNS.get()], [0, 1, 0]);
    }
}
