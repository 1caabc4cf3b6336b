//! The simulated implementation: tasks of the broker's only runtime, which end with it.
//!
//! A round of work happens at a single moment, after a seeded time, so that a crash falls before a write,
//! between a write and its sync, or after both.

use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::WorkerAction;
use crate::sim::{HostConditions, with_random};

/// Whether a thread may block until another one has done something.
pub const HAS_THREADS: bool = false;

/// Most work takes less time than this.
const USUAL_MICROS: u64 = 2_000;
/// No work takes longer than this.
const LONGEST_MICROS: u64 = 30_000;
/// One of this many rounds is slow.
const SLOW_ONE_OF: u64 = 50;

/// How often a paused thread checks whether it may continue.
const STOPPED_LOOK: Duration = Duration::from_millis(10);

/// Waits as long as work takes on this host now.
async fn take_time() {
    let micros = with_random(|random| match random.below(SLOW_ONE_OF) {
        0 => random.below(LONGEST_MICROS),
        _ => random.below(USUAL_MICROS),
    });
    let Some(conditions) = HostConditions::current() else {
        return sleep(Duration::from_micros(micros)).await;
    };
    sleep(Duration::from_micros(micros) * conditions.slowness()).await;
    while conditions.is_stopped() {
        sleep(STOPPED_LOOK).await;
    }
}

/// Whether the caller may block briefly here instead of using a task that takes its time. Random, but never
/// on a paused host.
pub fn may_block_here() -> bool {
    let is_stopped = HostConditions::current().is_some_and(|it| it.is_stopped());
    !is_stopped && with_random(|random| random.below(2) == 0)
}

/// Runs blocking work after a while. It runs even if nobody waits for it any more.
///
/// # Errors
/// It panicked, or the broker is stopped.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let done = tokio::spawn(async move {
        take_time().await;
        work()
    });
    done.await.map_err(io::Error::other)
}

/// Wakes a worker. A notification during a round starts another one afterwards.
#[derive(Debug, Default)]
pub struct Notifier(Notify);

impl Notifier {
    pub fn notify(&self) {
        self.0.notify_one();
    }
}

/// A task that does a round of work whenever it is notified.
pub struct Worker {
    round: Arc<dyn Fn() -> WorkerAction + Send + Sync>,
    task: JoinHandle<()>,
}

impl fmt::Debug for Worker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Worker").field(&self.task).finish()
    }
}

impl Worker {
    /// Starts the worker; the first round follows soon.
    ///
    /// # Errors
    /// None.
    pub fn start(
        _name: &str,
        notifier: Arc<Notifier>,
        round: impl Fn() -> WorkerAction + Send + Sync + 'static,
    ) -> io::Result<Worker> {
        let round: Arc<dyn Fn() -> WorkerAction + Send + Sync> = Arc::new(round);
        let rounds = Arc::clone(&round);
        let task = tokio::spawn(async move {
            while let WorkerAction::Wait(at_most) = rounds() {
                match at_most {
                    Some(time) => _ = timeout(time, notifier.0.notified()).await,
                    None => notifier.0.notified().await,
                }
                take_time().await;
            }
        });
        Ok(Worker { round, task })
    }

    /// Runs the remaining rounds at once, because nobody can wait for the task here. Always true.
    pub fn join(self) -> bool {
        self.task.abort();
        while let WorkerAction::Wait(_) = (self.round)() {}
        true
    }
}

/// The broker's own runtime: the simulator has no other.
#[derive(Debug)]
pub struct DedicatedRuntime(Handle);

impl DedicatedRuntime {
    /// Starts nothing.
    ///
    /// # Errors
    /// None.
    pub fn start(_name: &str, _threads: usize) -> io::Result<DedicatedRuntime> {
        Ok(DedicatedRuntime(Handle::current()))
    }

    /// Starts nothing.
    ///
    /// # Errors
    /// None.
    pub fn start_background(name: &str, threads: usize) -> io::Result<DedicatedRuntime> {
        DedicatedRuntime::start(name, threads)
    }

    /// The runtime to spawn tasks on.
    pub fn handle(&self) -> Handle {
        self.0.clone()
    }
}
