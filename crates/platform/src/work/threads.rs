//! The real implementation: threads of the operating system.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::runtime::{Handle, Runtime};

use super::{WorkerAction, runtime_builder};

/// Whether a thread may block until another one has done something.
pub const HAS_THREADS: bool = true;

/// Whether the caller may block briefly here instead of using a thread for blocking work. Always.
pub fn may_block_here() -> bool {
    true
}

/// Runs blocking work on a thread for it.
///
/// # Errors
/// It panicked, or the process ends.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(io::Error::other)
}

/// Wakes a worker. A notification during a round starts another one afterwards.
#[derive(Debug, Default)]
pub struct Notifier {
    is_notified: Mutex<bool>,
    wake: Condvar,
}

impl Notifier {
    pub fn notify(&self) {
        *self.is_notified.lock() = true;
        self.wake.notify_one();
    }

    fn wait(&self, at_most: Option<Duration>) {
        let mut is_rung = self.is_notified.lock();
        if !*is_rung {
            match at_most {
                Some(time) => {
                    self.wake.wait_for(&mut is_rung, time);
                }
                None => self.wake.wait(&mut is_rung),
            }
        }
        *is_rung = false;
    }
}

/// A thread that does a round of work whenever it is notified.
#[derive(Debug)]
pub struct Worker(JoinHandle<()>);

impl Worker {
    /// Starts the worker; the first round follows at once.
    ///
    /// # Errors
    /// The operating system has no more threads.
    pub fn start(
        name: &str,
        notifier: Arc<Notifier>,
        round: impl Fn() -> WorkerAction + Send + Sync + 'static,
    ) -> io::Result<Worker> {
        let thread = std::thread::Builder::new().name(name.to_owned());
        let thread = thread.spawn(move || {
            while let WorkerAction::Wait(at_most) = round() {
                notifier.wait(at_most);
            }
        })?;
        Ok(Worker(thread))
    }

    /// Waits until the thread has ended, unless this is the worker itself; false if it panicked.
    pub fn join(self) -> bool {
        let is_itself = self.0.thread().id() == std::thread::current().id();
        is_itself || self.0.join().is_ok()
    }
}

/// Threads with a runtime of their own. They end when this is dropped.
#[derive(Debug)]
pub struct DedicatedRuntime(Option<Runtime>);

impl DedicatedRuntime {
    /// # Errors
    /// The operating system has no more threads or file descriptors.
    pub fn start(name: &str, threads: usize) -> io::Result<DedicatedRuntime> {
        DedicatedRuntime::start_with(name, threads, || ())
    }

    /// Like [`DedicatedRuntime::start`], for work that yields the processor to clients. That includes its blocking work.
    ///
    /// # Errors
    /// The operating system has no more threads or file descriptors.
    pub fn start_background(name: &str, threads: usize) -> io::Result<DedicatedRuntime> {
        DedicatedRuntime::start_with(name, threads, lower_priority)
    }

    fn start_with(
        name: &str,
        threads: usize,
        prepare_thread: fn(),
    ) -> io::Result<DedicatedRuntime> {
        let runtime = runtime_builder(threads)
            .thread_name(name)
            .on_thread_start(prepare_thread)
            .build()?;
        Ok(DedicatedRuntime(Some(runtime)))
    }

    /// The runtime to spawn tasks on.
    pub fn handle(&self) -> Handle {
        let runtime = self.0.as_ref().expect("it is there until the drop");
        runtime.handle().clone()
    }
}

/// Gives the calling thread about a tenth of the processor time of a busy one. Only Linux has priorities for threads.
fn lower_priority() {
    const NICENESS_ADDED: i32 = 10;
    // A new thread has the priority of the one that has started it, so the process's own priority is the base.
    let process = rustix::process::getpid();
    if cfg!(target_os = "linux")
        && let Ok(base) = rustix::process::getpriority_process(Some(process))
    {
        // If this fails, the thread keeps its priority.
        let _ = rustix::process::setpriority_process(None, base + NICENESS_ADDED);
    }
}

impl Drop for DedicatedRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            // Blocking is not allowed where this may be dropped.
            runtime.shutdown_background();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    #[test]
    fn a_worker_notified_during_a_round_does_another_one() {
        let (notifier, rounds) = (Arc::new(Notifier::default()), Arc::new(AtomicU32::new(0)));
        let (notified, counted) = (Arc::clone(&notifier), Arc::clone(&rounds));
        let worker = Worker::start("worker", Arc::clone(&notifier), move || {
            notified.notify();
            match counted.fetch_add(1, Ordering::SeqCst) {
                9 => WorkerAction::Stop,
                _ => WorkerAction::Wait(None),
            }
        });
        assert!(worker.unwrap().join());
        assert_eq!(rounds.load(Ordering::SeqCst), 10);
    }

    #[test]
    fn a_worker_that_is_not_notified_continues_after_its_timeout() {
        let rounds = AtomicU32::new(0);
        let notifier = Arc::new(Notifier::default());
        let worker = Worker::start("worker", notifier, move || {
            match rounds.fetch_add(1, Ordering::SeqCst) {
                3 => WorkerAction::Stop,
                _ => WorkerAction::Wait(Some(Duration::from_millis(1))),
            }
        });
        assert!(worker.unwrap().join());
    }

    #[tokio::test]
    async fn blocking_work_runs_on_another_thread() {
        let here = std::thread::current().id();
        let there = blocking(|| std::thread::current().id()).await.unwrap();
        assert_ne!(here, there);
    }
}
