//! One share session with this broker. One loop acquires and acknowledges records, while another runs the requests.
//!
//! When a session ends, the records that it still holds are delivered again without losing an attempt. That includes a record
//! that is rejected after too many others in a row, with which the subscription halts.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use ottla_broker_state::share::ShareManager;
use ottla_client::consumer::{AcknowledgeType, AcquiredItem, AcquiredPartition, ShareConsumer};
use ottla_client::{Client, IfMissing};
use ottla_job_rules::function::failures::{FailureAction, FailureStreak};
use ottla_job_rules::function::frames::shortened;
use ottla_job_rules::push::request::PushOutcome;
use ottla_job_rules::push::window::{HeldKey, PushVerdict, PushWindow};
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::blocking;
use ottla_protocol::records::Record;
use ottla_replication::{Partition, PartitionWaiter};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::prepare::RequestRules;
use super::target::{PushRequest, PushTarget};
use super::task::PushScope;
use crate::defined::with_schemas;
use crate::failure::JobError;
use crate::service::{JobRunner, POLL_INTERVAL};
use crate::status::Failing;

/// How long a session that is to end waits for the responses to its requests.
const STOP_WAIT_MAX: Duration = Duration::from_secs(5);
/// A failure of the endpoint is shown for this long after its record was released.
const FAILURE_SHOWN: Duration = Duration::from_secs(60);
/// Beyond this size, the records of one fetch are decoded when those before them have been sent.
const PREPARED_BYTES: usize = 8 << 20;
/// The same for their decompression.
const DECOMPRESSED_BYTES: usize = 2 << 20;

/// By partition and first offset, with the last offset.
type Answers = BTreeMap<(i32, i64), (i64, AcknowledgeType)>;

/// What outlasts a session.
pub(super) struct PushState {
    runner: Arc<JobRunner>,
    group: String,
    begun: Instant,
    window: Mutex<PushWindow<Arc<PushRequest>>>,
    /// Since the last success: the last failure and its time.
    failure: Mutex<(Failing, Option<(String, Instant)>)>,
    pub(super) rejections: Mutex<Rejections>,
}

/// The records that have become dead letters at once, since the job was last changed.
#[derive(Default)]
pub(super) struct Rejections {
    /// Requests are prepared long before they are sent, so the records that give none have a streak of their own.
    unprepared: FailureStreak,
    by_endpoint: FailureStreak,
    /// Why the record after a full streak was rejected. It can quote the record.
    pub(super) halted_by: Option<String>,
}

pub(super) struct PushSession<'a> {
    state: &'a PushState,
    scope: &'a PushScope,
    rules: Arc<RequestRules>,
    target: Mutex<Arc<PushTarget>>,
    answers: Mutex<Answers>,
    stopped_at: Mutex<Option<Instant>>,
    has_fetched: AtomicBool,
    wake_sender: Notify,
    wake_exchange: Notify,
}

/// A record that is acquired, but whose request is not prepared yet. It has its partition and its delivery count.
type AcquiredRecord = (i32, i16, Record);

impl PushState {
    pub(super) fn new(runner: Arc<JobRunner>, group: String) -> PushState {
        PushState {
            runner,
            group,
            begun: Instant::now(),
            window: Mutex::default(),
            failure: Mutex::default(),
            rejections: Mutex::default(),
        }
    }

    /// Why no record is getting through.
    pub(super) fn endpoint_failure(&self) -> Option<String> {
        let (has_records, failure) = (self.window.lock().keys().len() > 0, self.failure.lock());
        let (reason, at) = failure.1.as_ref().filter(|_| failure.0.is_lasting())?;
        (has_records || at.elapsed() < FAILURE_SHOWN)
            .then(|| format!("the requests are failing and will be retried: {reason}"))
    }

    fn now_ms(&self) -> u64 {
        self.begun.elapsed().as_millis() as u64
    }

    /// Changes the window, and keeps the metric of held records up to date.
    fn change<T>(&self, change: impl FnOnce(&mut PushWindow<Arc<PushRequest>>) -> T) -> T {
        let (mut window, held) = (self.window.lock(), &self.runner.metrics.push_held);
        let before = window.keys().len();
        let result = change(&mut window);
        held.fetch_add(window.keys().len().wrapping_sub(before), Ordering::Relaxed);
        result
    }
}

impl<'a> PushSession<'a> {
    pub(super) fn new(
        state: &'a PushState,
        (scope, rules): (&'a PushScope, RequestRules),
        target: Arc<PushTarget>,
    ) -> PushSession<'a> {
        PushSession {
            state,
            scope,
            rules: Arc::new(rules),
            target: Mutex::new(target),
            answers: Mutex::default(),
            stopped_at: Mutex::default(),
            has_fetched: AtomicBool::new(false),
            wake_sender: Notify::new(),
            wake_exchange: Notify::new(),
        }
    }

    pub(super) fn set_target(&self, target: Arc<PushTarget>) {
        if !Arc::ptr_eq(
            &std::mem::replace(&mut *self.target.lock(), Arc::clone(&target)),
            &target,
        ) {
            self.state.change(PushWindow::retry_now);
            self.wake_sender.notify_one();
        }
    }

    /// No further request starts.
    pub(super) fn stop(&self) {
        self.stopped_at.lock().get_or_insert_with(Instant::now);
        self.wake_exchange.notify_one();
    }

    pub(super) fn has_fetched(&self) -> bool {
        self.has_fetched.load(Ordering::Relaxed)
    }

    pub(super) async fn run(
        &self,
        client: &Client,
        partitions: &[Partition],
    ) -> Result<(), JobError> {
        client.topic(&self.scope.topic, IfMissing::Fail).await?;
        let mut consumer = ShareConsumer::new(client, &self.state.group, Vec::new());
        let result = tokio::select! {
            biased;
            result = self.exchange(&mut consumer, partitions) => result,
            never = self.send_all() => match never {},
        };
        // If this fails, the session ends with its connection.
        let _ = timeout(STOP_WAIT_MAX, consumer.close()).await;
        result
    }

    async fn exchange(
        &self,
        consumer: &mut ShareConsumer,
        partitions: &[Partition],
    ) -> Result<(), JobError> {
        let (leader, topic_id, waiter) = (
            self.state.runner.broker.node_id,
            self.scope.topic_id,
            PartitionWaiter::new(),
        );
        let _registrations =
            Vec::from_iter(partitions.iter().map(|it| it.register_waiter(&waiter)));
        let led = BTreeSet::from_iter(self.scope.epochs.keys().map(|it| (topic_id, *it)));
        let (mut acquired, mut renewed_at, mut lock_duration) = (
            Arc::<[AcquiredRecord]>::default(),
            Instant::now(),
            Duration::ZERO,
        );
        let mut unread = VecDeque::<AcquiredPartition>::new();
        loop {
            let stopped_at = *self.stopped_at.lock();
            let is_over = stopped_at.is_some_and(|it| {
                it.elapsed() >= STOP_WAIT_MAX || self.state.window.lock().sending() == 0
            });
            let mut answers = std::mem::take(&mut *self.answers.lock());
            if renewed_at.elapsed() >= lock_duration / 3 {
                renewed_at = Instant::now();
                self.add_renewals(&mut answers, &acquired, &unread);
            }
            if !answers.is_empty() {
                consumer
                    .acknowledge_ranges((leader, topic_id), &answers)
                    .await?;
            }
            if is_over {
                return Ok(());
            }
            let (room, is_idle) = self.state.change(|it| (it.room(), it.keys().len() == 0));
            if room > 0 && stopped_at.is_none() {
                let asked_at = Instant::now();
                if acquired.is_empty() && unread.is_empty() {
                    // A fetch that waits would delay the acknowledgements behind it.
                    let waits = is_idle && self.answers.lock().is_empty();
                    let limits = (
                        room as i32,
                        if waits {
                            POLL_INTERVAL.as_millis() as i32
                        } else {
                            0
                        },
                    );
                    let fetched = consumer.fetch(leader, led.clone(), limits).await?;
                    self.has_fetched.store(true, Ordering::Relaxed);
                    lock_duration = fetched.lock_duration;
                    unread = fetched.partitions.into();
                }
                if acquired.is_empty() {
                    acquired = self.decompress(&mut unread).await?;
                }
                if !acquired.is_empty() || !unread.is_empty() {
                    acquired = acquired[self.admit(Arc::clone(&acquired)).await?..].into();
                    continue;
                }
                // The fetch has usually waited already, but a broker that is shutting down responds at once.
                if is_idle && asked_at.elapsed() >= POLL_INTERVAL {
                    continue;
                }
            }
            if self.answers.lock().is_empty() {
                tokio::select! {
                    biased;
                    () = self.wake_exchange.notified() => {}
                    _ = waiter.wait_for_progress(), if room > 0 && stopped_at.is_none() => {}
                    () = sleep(POLL_INTERVAL) => {}
                }
            }
        }
    }

    /// Renews the locks of all offsets that have no answer yet.
    fn add_renewals(
        &self,
        answers: &mut Answers,
        acquired: &[AcquiredRecord],
        unread: &VecDeque<AcquiredPartition>,
    ) {
        let window = self.state.window.lock();
        let held = window
            .keys()
            .chain(acquired.iter().map(|it| (it.0, it.2.offset)));
        let unread = unread.iter().flat_map(|it| {
            it.unread()
                .flatten()
                .map(|offset| (it.name.partition, offset))
        });
        for (number, offset) in held.map(|it| (it.0, it.1.0)).chain(unread) {
            answers
                .entry((number, offset))
                .or_insert((offset, AcknowledgeType::Renew));
        }
    }

    /// Takes the first records. It answers for the offsets among them that have none, or an oversized one.
    async fn decompress(
        &self,
        unread: &mut VecDeque<AcquiredPartition>,
    ) -> Result<Arc<[AcquiredRecord]>, JobError> {
        let (is_compressed, mut all) = (
            unread.iter().any(|it| it.is_compressed),
            std::mem::take(unread),
        );
        let work = move || take_items(&mut all).map(|items| (items, all));
        let (items, rest) = if is_compressed {
            blocking(work).await??
        } else {
            work()?
        };
        *unread = rest;
        let mut records = Vec::new();
        for (number, item) in items {
            match item {
                AcquiredItem::Record(record, count) => records.push((number, count, record)),
                AcquiredItem::Oversized(it) => {
                    self.reject_unprepared((number, it.head.offset), &it.to_string())
                }
                AcquiredItem::Gap(offsets) => {
                    let answer = (*offsets.end(), AcknowledgeType::Gap);
                    self.answers
                        .lock()
                        .insert((number, *offsets.start()), answer);
                }
            }
        }
        Ok(records.into())
    }

    fn reject_unprepared(&self, key: HeldKey, reason: &str) {
        self.state.runner.metrics.push_requests[1].increment();
        self.reject(key, shortened(reason), |it| &mut it.unprepared);
    }

    /// Puts the requests for the first of these records in the window, and returns how many it has dealt with.
    async fn admit(&self, records: Arc<[AcquiredRecord]>) -> Result<usize, JobError> {
        let (rules, runner) = (Arc::clone(&self.rules), &self.state.runner);
        let preparing = with_schemas(&runner.broker, &self.scope.principal, move |schemas| {
            let (mut prepared, mut bytes) = (Vec::new(), 0);
            for (number, attempt, record) in records.iter() {
                let request = rules.request(schemas, (*number, *attempt), record);
                bytes += request.iter().flatten().map(size_bytes).sum::<usize>();
                prepared.push(((*number, record.offset), *attempt, request));
                if bytes >= PREPARED_BYTES {
                    break;
                }
            }
            prepared
        });
        let prepared = preparing.await?;
        let count = prepared.len();
        for (key, attempt, request) in prepared {
            if request.is_ok() {
                self.state.rejections.lock().unprepared.end();
            }
            match request {
                Ok(Some(request)) => {
                    let bytes = size_bytes(&request);
                    self.state
                        .change(|it| it.insert(key, (Arc::new(request), bytes), attempt));
                }
                Ok(None) => {
                    runner.metrics.push_filtered.increment();
                    self.answer(key, PushVerdict::Accept, String::new());
                }
                Err(reason) => self.reject_unprepared(key, &reason),
            }
        }
        self.wake_sender.notify_one();
        Ok(count)
    }

    async fn send_all(&self) -> Infallible {
        let (state, mut running) = (self.state, FuturesUnordered::new());
        loop {
            let target = Arc::clone(&self.target.lock());
            let concurrency = if self.stopped_at.lock().is_some() {
                0
            } else {
                target.definition.concurrency
            };
            while let Some((key, request)) =
                state.change(|it| it.start(concurrency, state.now_ms()))
            {
                if PlantedBug::AcceptedBeforeResponse.is_active() {
                    self.answer(key, PushVerdict::Accept, String::new());
                }
                let target = Arc::clone(&target);
                running.push(async move {
                    (
                        key,
                        target
                            .send(&request, state.runner.broker.clock.now_ms())
                            .await,
                    )
                });
            }
            let next_ms = state.window.lock().next_start_ms(concurrency);
            tokio::select! {
                biased;
                Some((key, (outcome, reason))) = running.next() => self.finish(key, outcome, reason),
                () = self.wake_sender.notified() => {}
                () = sleep_until(state.begun + Duration::from_millis(next_ms.unwrap_or(0))), if next_ms.is_some() => {}
            }
        }
    }

    fn finish(&self, key: HeldKey, outcome: PushOutcome, reason: String) {
        let state = self.state;
        if outcome != PushOutcome::Accepted && self.is_blocking(key) {
            state.change(|it| it.note_blocking(key));
        }
        let leaving = state.change(|it| it.finish(key, outcome, state.now_ms()));
        let index = match leaving.iter().find(|it| it.0 == key).map(|it| it.1) {
            Some(PushVerdict::Accept) => 0,
            Some(PushVerdict::Reject) => 1,
            Some(PushVerdict::Release) => 2,
            Some(PushVerdict::Postpone) | None => 3,
        };
        state.runner.metrics.push_requests[index].increment();
        let mut failure = state.failure.lock();
        if matches!(outcome, PushOutcome::Accepted | PushOutcome::Rejected) {
            *failure = Default::default();
        } else {
            failure.0.note();
            failure.1 = Some((reason.clone(), Instant::now()));
        }
        drop(failure);
        if outcome == PushOutcome::Accepted {
            state.rejections.lock().by_endpoint.end();
        }
        for (key, verdict) in leaving {
            if verdict == PushVerdict::Reject {
                self.reject(key, reason.clone(), |it| &mut it.by_endpoint);
            } else {
                self.answer(key, verdict, reason.clone());
            }
        }
        self.wake_exchange.notify_one();
    }

    /// Makes the record a dead letter, or halts the subscription if this streak is full.
    fn reject(
        &self,
        key: HeldKey,
        reason: String,
        streak: fn(&mut Rejections) -> &mut FailureStreak,
    ) {
        let action = streak(&mut self.state.rejections.lock()).fail(false, true);
        if action == FailureAction::DeadLetter {
            self.answer(key, PushVerdict::Reject, reason);
        } else {
            self.state.rejections.lock().halted_by.get_or_insert(reason);
            self.stop();
        }
    }

    /// Whether so many records wait for earlier records of their keys that the partition delivers no new ones.
    fn is_blocking(&self, (number, _): HeldKey) -> bool {
        let (broker, id) = (&self.state.runner.broker, (self.scope.topic_id, number));
        ShareManager::find(broker, &self.state.group, id).is_ok_and(|it| it.is_blocked_by_keys())
    }

    fn answer(&self, (number, offset): HeldKey, verdict: PushVerdict, reason: String) {
        let (board, group) = (&self.state.runner.broker.statuses.jobs, &self.state.group);
        let answer = match verdict {
            PushVerdict::Accept => AcknowledgeType::Accept,
            PushVerdict::Release => AcknowledgeType::Release,
            PushVerdict::Reject => AcknowledgeType::Reject,
            PushVerdict::Postpone => AcknowledgeType::Postpone,
        };
        let partition = (self.scope.topic_id, number);
        match verdict {
            PushVerdict::Accept => {
                board.forget_push_failures(group, partition, offset..offset.saturating_add(1))
            }
            PushVerdict::Release | PushVerdict::Reject => {
                board.note_push_failure((group.clone(), partition, offset), reason)
            }
            PushVerdict::Postpone => {}
        }
        self.answers
            .lock()
            .insert((number, offset.0), (offset.0, answer));
        self.wake_exchange.notify_one();
    }
}

impl Drop for PushSession<'_> {
    fn drop(&mut self) {
        self.state.change(PushWindow::clear);
    }
}

/// The first items of these partitions, each with its partition's number.
fn take_items(
    unread: &mut VecDeque<AcquiredPartition>,
) -> Result<Vec<(i32, AcquiredItem)>, JobError> {
    let (mut items, mut bytes) = (Vec::new(), 0);
    while let Some(first) = unread.front_mut().filter(|_| bytes < DECOMPRESSED_BYTES) {
        let Some(item) = first.next() else {
            unread.pop_front();
            continue;
        };
        let item = item.map_err(|it| JobError::unreadable(&first.name, &it))?;
        bytes += match &item {
            AcquiredItem::Record(record, _) => record.memory_bytes(),
            AcquiredItem::Oversized(it) => it.size_bytes,
            AcquiredItem::Gap(_) => 0,
        };
        items.push((first.name.partition, item));
    }
    Ok(items)
}

fn size_bytes(request: &PushRequest) -> usize {
    request.body.len()
        + request
            .headers
            .iter()
            .map(|it| it.0.len() + it.1.len())
            .sum::<usize>()
}
