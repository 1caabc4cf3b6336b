//! The queues of all partitions, and the memory that their records use.
//!
//! Shared by the callers that send records and the one task that sends batches, under one short lock. A queue with
//! something to send is in `ready` exactly once; a queue whose open batch still lingers is in `lingering`, with the
//! time at which that ends.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use ottla_protocol::NodeId;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::batch::{BatchAppendInfo, BatchOutcome, PendingBatch, ProducerIdentity};
use super::config::ProducerConfig;
use super::error::ProducerError;
use super::partitioner::{StickyPartition, partition_for_key};
use super::queue::{PartitionQueue, PushResult, QueueSettings, SendResult};
use super::record::{Delivery, ProducerRecord};
use crate::error::ClientError;
use crate::partition::TopicPartition;

/// Identifies a queue: the indexes of its topic and partition in the tables.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct QueueId {
    topic: usize,
    partition: usize,
}

/// A batch drained for sending.
#[derive(Debug)]
pub(super) struct DrainedBatch {
    pub(super) queue_id: QueueId,
    pub(super) batch: PendingBatch,
}

/// The result of adding a record.
#[derive(Debug)]
pub(super) enum AppendResult {
    Accepted(Delivery),
    /// The topic has not been registered yet.
    UnknownTopic,
    /// The buffer memory is full.
    Full,
}

/// The queues, their memory, and notifications for both sides.
pub(super) struct Accumulator {
    state: Mutex<AccumulatorState>,
    settings: QueueSettings,
    config: ProducerConfig,
    /// Notified when there may be something to send.
    pub(super) batches_ready: Notify,
    /// Notified when memory is freed.
    pub(super) memory_freed: Notify,
}

#[derive(Default)]
struct AccumulatorState {
    topics: Vec<TopicQueues>,
    by_name: BTreeMap<Arc<str>, usize>,
    ready: VecDeque<QueueId>,
    lingering: BTreeSet<(Instant, QueueId)>,
    /// Outcomes of all incomplete batches.
    incomplete: BTreeMap<(QueueId, u64), Arc<BatchOutcome>>,
    buffered_bytes: usize,
    is_closed: bool,
}

struct TopicQueues {
    name: Arc<str>,
    partitions: Vec<QueueState>,
    sticky: StickyPartition,
}

struct QueueState {
    queue: PartitionQueue,
    is_ready: bool,
    lingers_until: Option<Instant>,
}

impl Accumulator {
    pub(super) fn new(config: ProducerConfig) -> Self {
        Accumulator {
            state: Mutex::default(),
            settings: QueueSettings {
                batch_bytes: config.batch_bytes.min(config.request_bytes_max),
                compression: config.compression,
                compression_level: config.compression_level,
                in_flight_max: config.in_flight_max,
                delivery_timeout: config.delivery_timeout,
            },
            config,
            batches_ready: Notify::new(),
            memory_freed: Notify::new(),
        }
    }

    /// Makes sure that a topic has a queue for each of its partitions.
    pub(super) fn register(&self, topic: &Arc<str>, partitions: usize, random: u64) {
        let state = &mut *self.state.lock();
        let index = *state.by_name.entry(topic.clone()).or_insert_with(|| {
            state.topics.push(TopicQueues {
                name: topic.clone(),
                partitions: Vec::new(),
                sticky: StickyPartition::default(),
            });
            state.topics.len() - 1
        });
        let queues = &mut state.topics[index];
        while queues.partitions.len() < partitions {
            let number = i32::try_from(queues.partitions.len()).unwrap_or(i32::MAX);
            queues.partitions.push(QueueState {
                queue: PartitionQueue::new(TopicPartition::new(topic.clone(), number)),
                is_ready: false,
                lingers_until: None,
            });
            queues
                .sticky
                .switch_partition(queues.partitions.len(), random);
        }
    }

    /// Adds a record, if its topic is registered and there is memory.
    pub(super) fn append(
        &self,
        record: &ProducerRecord<'_>,
        random: impl FnOnce() -> u64,
    ) -> Result<AppendResult, ProducerError> {
        let size_bytes = record.size_bytes();
        let limit_bytes = self.config.request_bytes_max;
        if size_bytes > limit_bytes {
            return Err(ProducerError::RecordTooLarge {
                size_bytes,
                limit_bytes,
            });
        }
        let mut state = self.state.lock();
        if state.is_closed {
            return Err(ProducerError::Closed);
        }
        let Some(&topic) = state.by_name.get(record.topic) else {
            return Ok(AppendResult::UnknownTopic);
        };
        // The first record is always accepted; otherwise one larger than the buffer would wait for ever.
        if state.buffered_bytes > 0 && state.buffered_bytes + size_bytes > self.config.buffer_bytes
        {
            state.end_all_lingering();
            drop(state);
            self.batches_ready.notify_one();
            return Ok(AppendResult::Full);
        }
        let (partition, closed) =
            state.topics[topic].choose(record, size_bytes, &self.settings, random)?;
        if let Some(partition) = closed {
            state.end_lingering(QueueId { topic, partition });
        }
        let queue_id = QueueId { topic, partition };
        let (delivery, must_notify) =
            state.push(queue_id, record, size_bytes, &self.config, &self.settings);
        drop(state);
        if must_notify {
            self.batches_ready.notify_one();
        }
        Ok(AppendResult::Accepted(delivery))
    }

    /// Ends the linger time of all batches, and returns the outcomes of all incomplete ones.
    pub(super) fn flush(&self) -> Vec<Arc<BatchOutcome>> {
        let mut state = self.state.lock();
        state.end_all_lingering();
        let incomplete = state.incomplete.values().cloned().collect();
        drop(state);
        self.batches_ready.notify_one();
        incomplete
    }

    /// Accepts no more records; those already added are still sent.
    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        state.end_all_lingering();
        drop(state);
        self.batches_ready.notify_one();
        self.memory_freed.notify_waiters();
    }

    /// Whether the accumulator is closed and every batch is complete.
    pub(super) fn is_drained(&self) -> bool {
        let state = self.state.lock();
        state.is_closed && state.incomplete.is_empty()
    }

    pub(super) fn has_ready_batches(&self) -> bool {
        !self.state.lock().ready.is_empty()
    }

    /// Fails all ready batches that are not in flight, because nothing can be sent at all.
    pub(super) fn fail_ready(&self, error: &ClientError) {
        let mut state = self.state.lock();
        let ready: Vec<QueueId> = state.ready.drain(..).collect();
        let mut failed = Vec::new();
        for queue_id in ready {
            for batch in state.queue(queue_id).queue.discard_unsent() {
                state.release(queue_id, &batch);
                failed.push((batch, Err(ProducerError::Topic(error.clone()))));
            }
            state.requeue(queue_id);
        }
        drop(state);
        self.complete_all(failed);
    }

    /// The topics with batches to send.
    pub(super) fn ready_topics(&self) -> BTreeSet<Arc<str>> {
        let state = self.state.lock();
        let names = state
            .ready
            .iter()
            .map(|queue_id| state.topics[queue_id.topic].name.clone());
        names.collect()
    }

    pub(super) fn topics(&self) -> Vec<Arc<str>> {
        self.state.lock().by_name.keys().cloned().collect()
    }

    /// Moves batches that have lingered long enough to `ready`, and fails expired ones. As in the Java client, the other
    /// batches for the same leader go with them, so that many partitions do not mean many requests.
    pub(super) fn tick(&self, now: Instant, leader_of: impl Fn(&str, i32) -> Option<NodeId>) {
        let mut state = self.state.lock();
        let leader = |it: &QueueId| leader_of(&state.topics[it.topic].name, it.number());
        let due = state.lingering.iter().take_while(|it| it.0 <= now);
        let leaders = BTreeSet::from_iter(due.map(|it| leader(&it.1)));
        if !leaders.is_empty() {
            let queues = state.lingering.iter().map(|it| it.1);
            for queue_id in Vec::from_iter(queues.filter(|it| leaders.contains(&leader(it)))) {
                state.end_lingering(queue_id);
            }
        }
        // Only queues with something to send can hold an expired batch: an open batch lingers for less.
        let ready: Vec<QueueId> = state.ready.iter().copied().collect();
        let mut expired = Vec::new();
        for queue_id in ready {
            for (batch, error) in state.queue(queue_id).queue.expire(now, &self.settings) {
                state.release(queue_id, &batch);
                expired.push((batch, error));
            }
        }
        drop(state);
        self.complete_all(
            expired
                .into_iter()
                .map(|(batch, error)| (batch, Err(error))),
        );
    }

    /// When the sender has something to do at the earliest, if nothing else happens.
    pub(super) fn next_deadline(&self, now: Instant) -> Option<Instant> {
        let state = self.state.lock();
        let lingering = state.lingering.first().map(|&(moment, _)| moment);
        let ready = state.ready.iter().filter_map(|queue_id| {
            let queue = &state.topics[queue_id.topic].partitions[queue_id.partition].queue;
            queue.next_deadline(now, &self.settings)
        });
        ready.chain(lingering).min()
    }

    /// Takes batches for one request to each node: at most one of each partition, and no more than a request may
    /// carry. `node_of` returns the node to which a partition's batches can be sent now, if there is one.
    pub(super) fn drain(
        &self,
        now: Instant,
        identity: Option<ProducerIdentity>,
        mut node_of: impl FnMut(&str, i32) -> Option<NodeId>,
    ) -> BTreeMap<NodeId, Vec<DrainedBatch>> {
        let mut state = self.state.lock();
        let mut requests: BTreeMap<NodeId, (usize, Vec<DrainedBatch>)> = BTreeMap::new();
        for _ in 0..state.ready.len() {
            let Some(queue_id) = state.ready.pop_front() else {
                break;
            };
            if let Some(size_bytes) = state.sendable(queue_id, now, identity, &self.settings)
                && let Some(node) = node_of(&state.topics[queue_id.topic].name, queue_id.number())
            {
                let (so_far, batches) = requests.entry(node).or_default();
                // The first batch of a request always fits.
                if batches.is_empty() || *so_far + size_bytes <= self.config.request_bytes_max {
                    *so_far += size_bytes;
                    let batch = state.queue(queue_id).queue.take(identity);
                    batches.extend(batch.map(|batch| DrainedBatch { queue_id, batch }));
                }
            }
            state.requeue(queue_id);
        }
        let taken = requests
            .into_iter()
            .map(|(node, (_, batches))| (node, batches));
        taken.collect()
    }

    /// Whether a ready partition has used up the epochs of this producer id.
    pub(super) fn is_producer_id_exhausted(&self, identity: ProducerIdentity) -> bool {
        let state = self.state.lock();
        state.ready.iter().any(|queue_id| {
            state.topics[queue_id.topic].partitions[queue_id.partition]
                .queue
                .is_producer_id_exhausted(identity)
        })
    }

    /// Applies the result of a batch that was taken.
    pub(super) fn complete_batch(
        &self,
        taken: DrainedBatch,
        response: SendResult,
        now: Instant,
        retry_at: Instant,
    ) {
        let DrainedBatch { queue_id, batch } = taken;
        let mut state = self.state.lock();
        let settled =
            state
                .queue(queue_id)
                .queue
                .complete(batch, response, now, retry_at, &self.settings);
        state.make_ready(queue_id);
        if let Some((batch, result)) = settled {
            state.release(queue_id, &batch);
            drop(state);
            self.complete_all([(batch, result)]);
        }
    }

    /// Completes the batches, outside the lock.
    fn complete_all(
        &self,
        batches: impl IntoIterator<Item = (PendingBatch, Result<BatchAppendInfo, ProducerError>)>,
    ) {
        let mut any = false;
        for (batch, result) in batches {
            batch.complete(result);
            any = true;
        }
        if any {
            self.memory_freed.notify_waiters();
            self.batches_ready.notify_one();
        }
    }
}

impl QueueId {
    fn number(self) -> i32 {
        i32::try_from(self.partition).unwrap_or(i32::MAX)
    }
}

impl TopicQueues {
    /// The partition for a record, and the partition whose open batch was closed because the sticky partition
    /// changed.
    fn choose(
        &mut self,
        record: &ProducerRecord<'_>,
        size_bytes: usize,
        settings: &QueueSettings,
        random: impl FnOnce() -> u64,
    ) -> Result<(usize, Option<usize>), ProducerError> {
        let partitions = self.partitions.len();
        if let Some(partition) = record.partition {
            let index = usize::try_from(partition)
                .ok()
                .filter(|&index| index < partitions);
            let index = index.ok_or_else(|| ProducerError::NoSuchPartition {
                topic: self.name.to_string(),
                partition,
                partitions,
            })?;
            return Ok((index, None));
        }
        if let Some(key) = record.key {
            return Ok((partition_for_key(key, partitions), None));
        }
        let current = self.sticky.partition();
        let queue = &mut self.partitions[current].queue;
        if queue.open_batch().is_none() || !queue.would_open(size_bytes, settings) {
            return Ok((current, None));
        }
        // The batch is full: records without a key switch to another partition.
        queue.close_open_batch();
        self.sticky.switch_partition(partitions, random());
        Ok((self.sticky.partition(), Some(current)))
    }
}

impl QueueState {
    /// Whether the open batch, if there is one, no longer lingers.
    fn is_due(&self) -> bool {
        self.lingers_until.is_none()
    }

    fn has_something_to_send(&self) -> bool {
        self.queue.has_closed_batches() || (self.is_due() && self.queue.open_batch().is_some())
    }
}

impl AccumulatorState {
    fn queue(&mut self, queue_id: QueueId) -> &mut QueueState {
        &mut self.topics[queue_id.topic].partitions[queue_id.partition]
    }

    /// Adds a record to a queue. The second value tells whether the sender has to be notified.
    fn push(
        &mut self,
        queue_id: QueueId,
        record: &ProducerRecord<'_>,
        size_bytes: usize,
        config: &ProducerConfig,
        settings: &QueueSettings,
    ) -> (Delivery, bool) {
        let timestamp = record.timestamp.unwrap_or_else(|| config.clock.now_ms());
        let state = self.queue(queue_id);
        let (delivery, pushed) =
            state
                .queue
                .push(record, size_bytes, timestamp, Instant::now, settings);
        let order = state.queue.open_batch().map_or(0, |open| open.order);
        self.buffered_bytes += size_bytes;
        if pushed == PushResult::Joined {
            return (delivery, false);
        }
        self.incomplete
            .insert((queue_id, order), delivery.outcome.clone());
        if pushed == PushResult::ClosedAndOpened {
            self.end_lingering(queue_id);
        }
        if config.linger.is_zero() {
            self.make_ready(queue_id);
        } else {
            let until = Instant::now() + config.linger;
            self.queue(queue_id).lingers_until = Some(until);
            self.lingering.insert((until, queue_id));
        }
        (delivery, true)
    }

    /// Ends the linger time of this queue, whose open batch is due or was closed.
    fn end_lingering(&mut self, queue_id: QueueId) {
        if let Some(moment) = self.queue(queue_id).lingers_until.take() {
            self.lingering.remove(&(moment, queue_id));
        }
        self.make_ready(queue_id);
    }

    /// Ends the linger time of all batches.
    fn end_all_lingering(&mut self) {
        while let Some((_, queue_id)) = self.lingering.pop_first() {
            self.queue(queue_id).lingers_until = None;
            self.make_ready(queue_id);
        }
    }

    /// Adds a queue to `ready`, if it has something to send and is not there.
    fn make_ready(&mut self, queue_id: QueueId) {
        let state = self.queue(queue_id);
        if !state.is_ready && state.has_something_to_send() {
            state.is_ready = true;
            self.ready.push_back(queue_id);
        }
    }

    /// After a queue was taken from the front: adds it to the back if it has more to send.
    fn requeue(&mut self, queue_id: QueueId) {
        self.queue(queue_id).is_ready = false;
        self.make_ready(queue_id);
    }

    /// The size of the next batch of a queue, if it may be sent now.
    fn sendable(
        &mut self,
        queue_id: QueueId,
        now: Instant,
        identity: Option<ProducerIdentity>,
        settings: &QueueSettings,
    ) -> Option<usize> {
        let state = self.queue(queue_id);
        let is_due = state.is_due();
        if identity.is_some_and(|identity| state.queue.is_producer_id_exhausted(identity)) {
            return None;
        }
        let may_send = state.queue.may_send(now, is_due, settings);
        may_send.then(|| state.queue.next_size_bytes(is_due))
    }

    /// Removes a completed batch and frees its memory.
    fn release(&mut self, queue_id: QueueId, batch: &PendingBatch) {
        self.incomplete.remove(&(queue_id, batch.order));
        self.buffered_bytes = self.buffered_bytes.saturating_sub(batch.charged_bytes);
    }
}
