//! Gives each function a worker. If there are more functions than places, they take turns.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_platform::child::ChildEnd;
use ottla_protocol::extensions::job_definition::{FunctionDefinition, FunctionProgram};
use ottla_protocol::extensions::jobs::ID_PREFIX;
use parking_lot::Mutex;
use tokio::sync::{OwnedMutexGuard, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};

use super::modules::read_module;
use super::worker::{FunctionWorker, WorkerError, WorkerEvents, worker_start};
use crate::service::JobRunner;

const IDLE_TIME_MAX: Duration = Duration::from_secs(60);
/// A worker may keep its place for this long while other functions wait.
const TURN_TIME: Duration = Duration::from_millis(250);

type WorkerSlot = Arc<tokio::sync::Mutex<Option<PlacedWorker>>>;

pub(crate) struct WorkerPool {
    places: Arc<Semaphore>,
    places_max: usize,
    /// By group.
    slots: Mutex<BTreeMap<String, WorkerSlot>>,
    waiting: AtomicUsize,
}

struct PlacedWorker {
    worker: FunctionWorker,
    definition: FunctionDefinition,
    key_objection: Option<String>,
    placed_at: Instant,
    used_at: Instant,
    _place: OwnedSemaphorePermit,
}

/// The sole use of a function's worker.
pub(super) struct WorkerTurn<'a> {
    pool: &'a WorkerPool,
    slot: OwnedMutexGuard<Option<PlacedWorker>>,
}

/// Counts a function that waits for a place.
struct Waiting<'a>(&'a AtomicUsize);

struct BrokerEvents {
    runner: Weak<JobRunner>,
    group: String,
}

impl WorkerPool {
    pub(crate) fn new(places_max: usize) -> WorkerPool {
        WorkerPool {
            places: Arc::new(Semaphore::new(places_max)),
            places_max,
            slots: Mutex::default(),
            waiting: AtomicUsize::new(0),
        }
    }

    /// The number of workers, and the number of functions that wait for one.
    pub(crate) fn counts(&self) -> (usize, usize) {
        (
            self.places_max - self.places.available_permits(),
            self.waiting.load(Ordering::Relaxed),
        )
    }

    /// Ends the workers that have been idle for long, and those of functions other than these.
    pub(crate) fn end_idle(&self, groups: &BTreeSet<&str>) {
        self.slots.lock().retain(|group, slot| {
            let is_needed = |it: &PlacedWorker| {
                groups.contains(group.as_str()) && it.used_at.elapsed() < IDLE_TIME_MAX
            };
            Arc::strong_count(slot) > 1
                || slot
                    .try_lock()
                    .is_ok_and(|it| it.as_ref().is_some_and(is_needed))
        });
    }

    pub(super) async fn turn(
        &self,
        runner: &Arc<JobRunner>,
        group: &str,
        function: (&FunctionDefinition, &JobPrincipal),
        key_objection: Option<String>,
    ) -> Result<WorkerTurn<'_>, WorkerError> {
        let slot = Arc::clone(self.slots.lock().entry(group.to_owned()).or_default());
        let mut slot = slot.lock_owned().await;
        let is_current =
            |it: &PlacedWorker| it.definition == *function.0 && it.key_objection == key_objection;
        if !slot.as_ref().is_some_and(is_current) {
            *slot = None;
            *slot = Some(
                self.place(runner, (group, true), function, key_objection)
                    .await?,
            );
        }
        Ok(WorkerTurn { pool: self, slot })
    }

    /// Starts a program in a worker of its own, so that the function's current version keeps running.
    pub(crate) async fn check(
        &self,
        runner: &Arc<JobRunner>,
        group: &str,
        function: (&FunctionDefinition, &JobPrincipal),
        key_objection: Option<String>,
    ) -> Result<(), WorkerError> {
        self.place(runner, (group, false), function, key_objection)
            .await?
            .worker
            .start()
            .await
    }

    async fn place(
        &self,
        runner: &Arc<JobRunner>,
        (group, is_stored): (&str, bool),
        (definition, principal): (&FunctionDefinition, &JobPrincipal),
        key_objection: Option<String>,
    ) -> Result<PlacedWorker, WorkerError> {
        let place = self.wait_for_place().await?;
        let module = match &definition.program {
            FunctionProgram::Jq(_) => None,
            FunctionProgram::Wasm(hash) => {
                let reading = runner
                    .clients
                    .with(principal, async |client| read_module(client, hash).await);
                Some(Box::pin(reading).await.map_err(WorkerError::Unavailable)?)
            }
        };
        let limits = &runner.broker.config.jobs;
        let mut start = worker_start(
            definition,
            module,
            limits.worker_memory_bytes,
            limits.record_cpu,
        );
        start.is_stored = is_stored;
        start.key_objection.clone_from(&key_objection);
        let events = Arc::new(BrokerEvents {
            runner: Arc::downgrade(runner),
            group: group.to_owned(),
        });
        Ok(PlacedWorker {
            worker: FunctionWorker::new(
                Arc::clone(&runner.host),
                group.strip_prefix(ID_PREFIX).unwrap_or(group),
                start,
                events,
            ),
            definition: definition.clone(),
            key_objection,
            placed_at: Instant::now(),
            used_at: Instant::now(),
            _place: place,
        })
    }

    async fn wait_for_place(&self) -> Result<OwnedSemaphorePermit, WorkerError> {
        let disabled = || {
            WorkerError::Unavailable(
                "functions are disabled on this broker, because ottla.functions.workers.max is 0"
                    .to_owned(),
            )
        };
        if self.places_max == 0 {
            return Err(disabled());
        }
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiting = Waiting(&self.waiting);
        let evicting = async {
            loop {
                self.end_least_recently_used();
                sleep(TURN_TIME / 4).await;
            }
        };
        tokio::select! {
            biased;
            place = Arc::clone(&self.places).acquire_owned() => place.map_err(|_| disabled()),
            never = evicting => never,
        }
    }

    fn end_least_recently_used(&self) {
        let slots = self.slots.lock();
        let idle = slots.values().filter_map(|it| it.try_lock().ok());
        let idle = idle.filter(|it| {
            it.as_ref()
                .is_some_and(|it| it.placed_at.elapsed() >= TURN_TIME)
        });
        if let Some(mut oldest) = idle.min_by_key(|it| it.as_ref().map(|it| it.used_at)) {
            *oldest = None;
        }
    }
}

impl WorkerTurn<'_> {
    pub(super) fn worker(&mut self) -> &mut FunctionWorker {
        &mut self.slot.as_mut().expect("a turn has a worker").worker
    }
}

impl Drop for WorkerTurn<'_> {
    fn drop(&mut self) {
        let is_wanted = self.pool.waiting.load(Ordering::Relaxed) > 0;
        self.slot.take_if(|it| {
            it.used_at = Instant::now();
            is_wanted && it.placed_at.elapsed() >= TURN_TIME
        });
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl WorkerEvents for BrokerEvents {
    fn printed(&self, output: &[u8]) {
        self.runner.upgrade().into_iter().for_each(|it| {
            it.broker
                .statuses
                .jobs
                .add_worker_output(&self.group, output)
        });
    }

    fn ended(&self, end: ChildEnd) {
        self.runner
            .upgrade()
            .into_iter()
            .for_each(|it| it.metrics.worker_ends[end as usize].increment());
    }
}
