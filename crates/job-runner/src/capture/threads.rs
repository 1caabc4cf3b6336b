//! The threads that decode and encode records and the metadata of tables. A new thread starts only if all others are busy.
//!
//! The allocator keeps freed memory for each thread. If the runtime's many blocking threads took turns, each would keep
//! buffers of its own, and together they would exceed the limit of memory.

use ottla_platform::work::{DedicatedRuntime, HAS_THREADS, blocking};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::error::CaptureError;

/// At most this many metadata files are decoded or encoded at the same time.
const METADATA_TURNS: usize = 2;

pub(super) struct EncodingThreads {
    /// Each has one thread. It ends when it is dropped, which happens if its caller is canceled.
    idle: Mutex<Vec<DedicatedRuntime>>,
    metadata_turns: Semaphore,
}

impl Default for EncodingThreads {
    fn default() -> EncodingThreads {
        EncodingThreads {
            idle: Mutex::default(),
            metadata_turns: Semaphore::new(METADATA_TURNS),
        }
    }
}

impl EncodingThreads {
    /// This work has turns of its own, so that a commit does not wait for the writers of other captures.
    pub(super) async fn run_for_metadata<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, CaptureError> + Send + 'static,
    ) -> Result<T, CaptureError> {
        let _turn = self.metadata_turns.acquire().await;
        self.run(work).await
    }

    /// The caller must hold a turn, which limits the number of threads.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, CaptureError> + Send + 'static,
    ) -> Result<T, CaptureError> {
        if !HAS_THREADS {
            return blocking(work).await?;
        }
        let idle = self.idle.lock().pop();
        let thread = idle
            .map_or_else(|| DedicatedRuntime::start("capture-encoder", 1), Ok)
            .map_err(CaptureError::NoThread)?;
        let result = thread.handle().spawn(async move { work() }).await;
        let result = result.map_err(|_| CaptureError::ThreadEnded)?;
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

    #[test]
    fn the_metadata_of_many_tables_needs_only_a_few_threads() {
        let threads = EncodingThreads::default();
        let works = (0..50).map(|number| threads.run_for_metadata(move || Ok(number)));
        let results = futures::executor::block_on(futures::future::try_join_all(works));
        assert_eq!(results.unwrap(), Vec::from_iter(0..50));
        assert!((1..=METADATA_TURNS).contains(&threads.idle.lock().len()));
    }
}
