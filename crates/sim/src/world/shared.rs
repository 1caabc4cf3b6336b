//! The state that the clients of a run share: the history that they record, and the phase of the
//! run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::sim::with_random;
use ottla_protocol::NodeId;
use parking_lot::Mutex;

use super::broker::BROKERS;
use super::evidence::{Evidence, LossEpoch};
use super::nemesis::InjectedFault;
use super::sequences::SequenceTracker;
use super::swarm::RunConfig;
use crate::history::{
    ClientNumber, GroupEvent, HistoryEvent, PartitionName, RecordValue, RunHistory,
};
use crate::queue_history::QueueEvent;

/// The topic that the writers write to.
pub(super) const TOPIC: &str = "t";
pub(super) const PARTITIONS: i32 = 3;
/// The compacted topic, which has one partition.
pub(super) const COMPACTED_TOPIC: &str = "table";

/// The phase of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RunPhase {
    /// The cluster starts, without faults, until it accepts records.
    Starting,
    /// Faults are injected.
    Faulty,
    /// All faults are healed.
    Healed,
}

/// Shared by all hosts of a run, which run on one thread. The lock is held only for a moment.
#[derive(Clone)]
pub(super) struct RunState(Arc<Mutex<RunStateInner>>);

struct RunStateInner {
    phase: RunPhase,
    /// While this is set, the clients of single features cannot start the faults.
    is_start_held: bool,
    history: RunHistory,
    evidence: Evidence,
    numbers: SequenceTracker,
    /// Records whose outcome is not known yet.
    in_flight: BTreeSet<RecordValue>,
    /// The offsets up to which everything has to be read before the end, from each writer that has
    /// finished.
    goals: BTreeMap<ClientNumber, BTreeMap<i32, i64>>,
    writers: usize,
    /// The number of records that each partition has acknowledged with acks=all.
    acknowledged_counts: [u64; PARTITIONS as usize],
    questions: u64,
    /// Partitions for which a group member has committed an offset after all faults were healed.
    owned: BTreeSet<i32>,
    /// Bankers whose transactions are not finished.
    bankers: u32,
    /// Whether the forwarder still has records to copy.
    is_forwarder_running: bool,
    /// Whether all replicas are on their final brokers.
    are_replicas_placed: bool,
    replication_factor: Option<i16>,
    has_witnesses: bool,
    /// The broker that last answered a member of the consumer or streams group.
    coordinator: Option<i32>,
}

impl RunState {
    pub(super) fn new(swarm: &RunConfig) -> RunState {
        let mut history = RunHistory::default();
        history.jobs.has_clock_jumps = swarm.faults.contains(&InjectedFault::ClockJump);
        RunState(Arc::new(Mutex::new(RunStateInner {
            phase: RunPhase::Starting,
            is_start_held: swarm.has_everything,
            history,
            evidence: Evidence::default(),
            numbers: SequenceTracker::default(),
            in_flight: BTreeSet::new(),
            goals: BTreeMap::new(),
            writers: swarm.writers.len(),
            acknowledged_counts: [0; PARTITIONS as usize],
            questions: 0,
            owned: BTreeSet::new(),
            bankers: swarm.bankers,
            is_forwarder_running: swarm.bankers > 0,
            are_replicas_placed: !swarm.reassigns_replicas,
            replication_factor: (swarm.initial_brokers == BROKERS).then_some(3),
            has_witnesses: swarm.has_witnesses,
            coordinator: None,
        })))
    }

    pub(super) fn phase(&self) -> RunPhase {
        self.0.lock().phase
    }

    /// A run never returns to an earlier phase.
    pub(super) fn enter(&self, phase: RunPhase) {
        let state = &mut *self.0.lock();
        if !state.is_start_held {
            state.phase = state.phase.max(phase);
        }
    }

    pub(super) fn release_start(&self) {
        self.0.lock().is_start_held = false;
        self.enter(RunPhase::Faulty);
    }

    pub(super) fn record(&self, event: HistoryEvent) {
        tracing::debug!(?event, "A client observed an event");
        self.0.lock().history.events.push(event);
    }

    pub(super) fn record_group_event(&self, at: Duration, event: GroupEvent) {
        tracing::debug!(?event, "A member observed an event");
        self.0.lock().history.group_events.push((at, event));
    }

    /// Its time is made later than that of the event before, so that times give the order.
    pub(super) fn record_queue_event(&self, at: Duration, event: QueueEvent) {
        tracing::debug!(?event, "A client of the queue observed an event");
        let events = &mut self.0.lock().history.queue_events;
        let earliest = events.last().map(|it| it.0 + Duration::from_nanos(1));
        events.push((at.max(earliest.unwrap_or_default()), event));
    }

    pub(super) fn set_coordinator(&self, broker: Option<i32>) {
        self.0.lock().coordinator = broker;
    }

    /// The coordinator of the consumer or streams group, as far as its members know. For a share group,
    /// the leader of its state, of its dead letters or of one of its partitions.
    pub(super) fn coordinator(&self) -> Option<i32> {
        self.0.lock().coordinator
    }

    /// A machine may have lost acknowledged data.
    pub(super) fn unsynced_data_lost(&self) {
        let state = &mut *self.0.lock();
        state.evidence.data_lost();
        state.numbers.data_lost(&state.in_flight);
        state.history.possibly_reordered.extend(&state.in_flight);
        state
            .history
            .events
            .retain(|event| !event.is_evidence_of_log());
        state.history.committed.clear();
    }

    /// A record is about to be sent. Returns its loss epoch, which decides whether its
    /// acknowledgement is valid.
    pub(super) fn produce_started(&self, partition: Option<i32>, value: RecordValue) -> LossEpoch {
        self.record(HistoryEvent::ProduceStarted {
            partition: partition.map(partition_name),
            value,
        });
        let state = &mut *self.0.lock();
        state.in_flight.insert(value);
        if state.numbers.produce_started(partition, value) {
            state.history.possibly_reordered.insert(value);
        }
        state.evidence.current_epoch()
    }

    /// The outcome of a record is known.
    pub(super) fn produce_completed(&self, value: RecordValue) {
        let state = &mut *self.0.lock();
        state.in_flight.remove(&value);
        state.numbers.produce_completed(value);
    }

    /// A record that was sent in the loss epoch `sent` was acknowledged.
    pub(super) fn acknowledged(
        &self,
        (partition, offset): (i32, Option<i64>),
        value: RecordValue,
        sent: LossEpoch,
    ) {
        if let Some(count) = self
            .0
            .lock()
            .acknowledged_counts
            .get_mut(partition as usize)
        {
            *count += 1;
        }
        let binds = self.0.lock().evidence.acknowledged(partition, sent);
        if binds {
            self.0.lock().numbers.acknowledged(partition, value);
            self.record(HistoryEvent::Acknowledged {
                partition: partition_name(partition),
                value,
                offset,
            });
            if let Some(offset) = offset {
                self.raise_committed(partition, offset + 1, Some(sent));
            }
        }
    }

    pub(super) fn acknowledged_counts(&self) -> [u64; PARTITIONS as usize] {
        self.0.lock().acknowledged_counts
    }

    /// The loss epoch of a request that is sent now; `None` if its response will prove nothing.
    pub(super) fn current_loss_epoch(&self, partition: i32) -> Option<LossEpoch> {
        self.0.lock().evidence.epoch_of(partition)
    }

    /// Whether the response to a request that was sent in the loss epoch `asked` is valid.
    pub(super) fn is_valid(&self, partition: i32, asked: Option<LossEpoch>) -> bool {
        self.0.lock().evidence.is_valid(partition, asked)
    }

    /// Records an event that is the response to a request sent in the loss epoch `asked`, if it is
    /// valid.
    pub(super) fn record_if_valid(
        &self,
        partition: i32,
        asked: Option<LossEpoch>,
        event: HistoryEvent,
    ) {
        if self.is_valid(partition, asked) {
            self.record(event);
        }
    }

    /// A client knows from the response to a request sent in the loss epoch `asked` that everything
    /// below `offset` is committed.
    pub(super) fn raise_committed(&self, partition: i32, offset: i64, asked: Option<LossEpoch>) {
        let mut state = self.0.lock();
        if state.evidence.is_valid(partition, asked) {
            let known = state
                .history
                .committed
                .entry(partition_name(partition))
                .or_default();
            *known = offset.max(*known);
        }
    }

    /// The committed end of each partition, as far as clients know it.
    pub(super) fn all_committed(&self) -> BTreeMap<PartitionName, i64> {
        self.0.lock().history.committed.clone()
    }

    pub(super) fn report_no_progress(&self, what: String) {
        self.0.lock().history.stuck.push(what);
    }

    /// A writer has finished, and its last records are at the offsets below `goal`.
    pub(super) fn set_read_goal(&self, writer: ClientNumber, goal: BTreeMap<i32, i64>) {
        self.0.lock().goals.insert(writer, goal);
    }

    /// The offsets up to which everything has to be read before the end; `None` until all writers
    /// have finished.
    pub(super) fn read_goal(&self) -> Option<BTreeMap<i32, i64>> {
        let state = self.0.lock();
        if state.goals.len() < state.writers || !state.are_replicas_placed {
            return None;
        }
        let mut goal: BTreeMap<i32, i64> = BTreeMap::new();
        for (partition, offset) in state.goals.values().flatten() {
            let end = goal.entry(*partition).or_default();
            *end = (*end).max(*offset);
        }
        Some(goal)
    }

    /// The replication factor of new topics; `None` for the brokers' default, if the cluster grows.
    pub(super) fn replication_factor(&self) -> Option<i16> {
        self.0.lock().replication_factor
    }

    /// The brokers that a partition of the writers' topic is on at the start and at the end.
    pub(super) fn home_of(&self, partition: i32) -> Vec<NodeId> {
        let mut brokers: Vec<NodeId> = (1..=BROKERS).map(NodeId).collect();
        if self.has_witnesses() && partition > 0 {
            brokers.rotate_left(partition as usize);
            brokers.pop();
        }
        brokers
    }

    pub(super) fn has_witnesses(&self) -> bool {
        self.0.lock().has_witnesses
    }

    /// All replicas are on their final brokers.
    pub(super) fn reassignments_done(&self) {
        self.0.lock().are_replicas_placed = true;
    }

    /// A new number for a request and its response.
    pub(super) fn new_request_id(&self) -> u64 {
        let mut state = self.0.lock();
        state.questions += 1;
        state.questions
    }

    /// A member of the group has committed an offset for this partition after all faults were
    /// healed.
    pub(super) fn owner_committed_after_heal(&self, partition: i32) {
        self.0.lock().owned.insert(partition);
    }

    /// Whether a member has done so for all partitions.
    pub(super) fn all_partitions_owned(&self) -> bool {
        self.0.lock().owned.len() as i32 == PARTITIONS
    }

    /// A banker has finished its transactions.
    pub(super) fn banker_finished(&self) {
        self.0.lock().bankers -= 1;
    }

    pub(super) fn bankers_finished(&self) -> bool {
        self.0.lock().bankers == 0
    }

    /// Everything that the bankers have committed is copied.
    pub(super) fn forwarder_finished(&self) {
        self.0.lock().is_forwarder_running = false;
    }

    /// Whether no more transactions will follow.
    pub(super) fn transactions_finished(&self) -> bool {
        let state = self.0.lock();
        state.bankers == 0 && !state.is_forwarder_running
    }

    /// Reports that open transactions keep committed records from being read.
    pub(super) fn report_stuck_transactions(&self, what: String) {
        self.0.lock().history.stuck_transactions.push(what);
    }

    /// This writer is not idempotent: its records may be duplicated.
    pub(super) fn set_non_idempotent(&self, writer: ClientNumber) {
        self.0.lock().history.non_idempotent_writers.insert(writer);
    }

    /// A reader has finished with a partition at this offset.
    pub(super) fn set_read_to(&self, reader: ClientNumber, partition: i32, offset: i64) {
        let mut state = self.0.lock();
        let of = (reader, partition_name(partition));
        state.history.read_to.insert(of, offset);
    }

    /// The offset below which records may have been deleted.
    pub(super) fn deleted_below(&self, partition: i32) -> i64 {
        self.0
            .lock()
            .history
            .deleted_below(&partition_name(partition))
    }

    /// The end of the compacted topic: everything below is committed, and nothing more is written
    /// to it.
    pub(super) fn set_compacted_end(&self, offset: i64) {
        self.0.lock().history.compacted_end = offset;
    }

    pub(super) fn compacted_end(&self) -> i64 {
        self.0.lock().history.compacted_end
    }

    pub(super) fn with_history<T>(&self, change: impl FnOnce(&mut RunHistory) -> T) -> T {
        change(&mut self.0.lock().history)
    }

    pub(super) fn take_history(&self) -> RunHistory {
        std::mem::take(&mut self.0.lock().history)
    }
}

/// The name of a partition's directory.
pub(super) fn partition_name(partition: i32) -> PartitionName {
    format!("{TOPIC}-{partition}")
}

pub(super) fn random_partition() -> i32 {
    let partition = with_random(|random| random.below(PARTITIONS.unsigned_abs().into()));
    i32::try_from(partition).expect("a few")
}
