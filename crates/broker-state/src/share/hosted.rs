//! A share partition on this broker, for one leader epoch. Requests and its task change it under one lock, and
//! wake whom a change concerns.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use ottla_platform::clock::Clock;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::{ErrorCode, LeaderEpoch};
use ottla_replication::{FetchIsolation, Partition, PartitionWaiter, WaiterRegistration};
use ottla_share::batches::FailureKind;
use ottla_share::key::SharePartitionKey;
use ottla_share::partition::{
    AcknowledgeError, Acknowledgements, LockHolder, SharePartition, StateVersion,
};
use ottla_share::state::ShareStateError;
use ottla_statemachine::Timestamp;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::coordinator::ShareFailure;
use crate::shard::SteadyTime;

pub struct HostedSharePartition {
    pub(super) key: SharePartitionKey,
    pub(super) log: Partition,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) time: SteadyTime,
    pub(super) state: Mutex<HostedState>,
    /// The newest version that is saved, or why no more will be.
    saved: watch::Sender<Result<StateVersion, ShareFailure>>,
    pub(super) unsaved_changes: Notify,
    pub(super) earlier_deadline: Notify,
    pub(super) dead_records: Notify,
    /// What a record took in the last read, to size the next.
    pub(super) record_bytes: AtomicUsize,
}

pub(super) struct HostedState {
    /// `None` before it is loaded, and after its end.
    pub(super) partition: Option<SharePartition>,
    pub(super) isolation: FetchIsolation,
    /// Its coordinator does not answer. Nothing is delivered then: the result could not be confirmed.
    pub(super) is_stalled: bool,
    /// When the task looks at the timers next.
    pub(super) deadline: Option<Timestamp>,
    /// When a fetch last looked for records.
    pub(super) used_at: Timestamp,
    /// The version that the newest consumer waits for.
    newest_join: StateVersion,
    waiters: BTreeMap<u64, Arc<PartitionWaiter>>,
    next_waiter: u64,
}

/// A fetch that is woken by new records and by those that become available, until this is dropped.
pub struct ShareWaiterRegistration {
    hosted: Arc<HostedSharePartition>,
    number: u64,
    _with_log: WaiterRegistration,
}

impl HostedSharePartition {
    pub(super) fn new(
        key: SharePartitionKey,
        log: Partition,
        leader_epoch: LeaderEpoch,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let time = SteadyTime::new(clock);
        let state = HostedState {
            partition: None,
            isolation: FetchIsolation::Visible,
            is_stalled: false,
            deadline: None,
            used_at: time.now(),
            newest_join: StateVersion::FIRST,
            waiters: BTreeMap::new(),
            next_waiter: 0,
        };
        Self {
            key,
            log,
            leader_epoch,
            time,
            state: Mutex::new(state),
            saved: watch::Sender::new(Ok(StateVersion::default())),
            unsaved_changes: Notify::new(),
            earlier_deadline: Notify::new(),
            dead_records: Notify::new(),
            record_bytes: AtomicUsize::new(0),
        }
    }

    /// `None` if it is not loaded.
    pub(super) fn change<T>(
        &self,
        change: impl FnOnce(&mut SharePartition, Timestamp) -> T,
    ) -> Option<T> {
        let state = &mut *self.state.lock();
        let partition = state.partition.as_mut()?;
        let (openings, version) = (partition.openings(), partition.version());
        let result = change(partition, self.time.now());
        if partition.version() != version {
            self.unsaved_changes.notify_one();
        }
        if let Some(next) = partition.next_deadline()
            && state.deadline.is_none_or(|planned| next < planned)
        {
            state.deadline = Some(next);
            self.earlier_deadline.notify_one();
        }
        if partition.openings().exceed(openings) {
            state.wake_all();
        }
        Some(result)
    }

    /// See [`SharePartition::is_blocked_by_keys`].
    pub fn is_blocked_by_keys(&self) -> bool {
        let state = self.state.lock();
        (state.partition.as_ref()).is_some_and(SharePartition::is_blocked_by_keys)
    }

    /// Returns the version that has to be [saved](Self::wait_until_saved) before they are confirmed.
    ///
    /// # Errors
    /// None of them has had an effect.
    pub fn acknowledge(
        &self,
        holder: &LockHolder,
        acknowledgements: &Acknowledgements,
    ) -> Result<StateVersion, AcknowledgeError> {
        let version = self.change(|partition, now| {
            partition.acknowledge(holder, acknowledgements, now)?;
            Ok(partition.version())
        });
        version.unwrap_or(Err(AcknowledgeError::NotHeld))
    }

    /// Returns the version that has the result.
    pub(super) fn release_all(
        &self,
        holder: &LockHolder,
        kind: FailureKind,
    ) -> Option<StateVersion> {
        self.change(|partition, now| {
            // A push subscription ends its session when it is paused, or when a leader changes.
            if self
                .key
                .group_id
                .starts_with(ottla_protocol::extensions::jobs::ID_PREFIX)
            {
                partition.give_back_all(holder);
            } else {
                partition.release_all(holder, kind, now);
            }
            partition.version()
        })
    }

    pub(super) fn is_held_by(&self, holder: &LockHolder) -> bool {
        let state = self.state.lock();
        state
            .partition
            .as_ref()
            .is_some_and(|it| it.is_held_by(holder))
    }

    /// The version that a new consumer has to wait for. Saving it shows that nobody has altered or deleted the
    /// group's offsets since the partition was loaded.
    pub(super) fn join(&self) -> StateVersion {
        let state = &mut *self.state.lock();
        if let Some(partition) = &mut state.partition {
            partition.touch();
            state.newest_join = partition.version();
            self.unsaved_changes.notify_one();
        }
        state.newest_join
    }

    /// # Errors
    /// It has ended before that, so that it is not known.
    pub async fn wait_until_saved(&self, version: StateVersion) -> Result<(), ErrorCode> {
        if PlantedBug::AcknowledgementNotSaved.is_active() {
            return Ok(());
        }
        let mut saved = self.saved.subscribe();
        let saved = saved
            .wait_for(|it| !it.is_ok_and(|saved| saved < version))
            .await;
        if saved.is_ok_and(|it| it.is_ok()) {
            Ok(())
        } else {
            Err(ErrorCode::NotLeaderOrFollower)
        }
    }

    pub(super) fn is_saved(&self, version: StateVersion) -> bool {
        self.saved.borrow().is_ok_and(|saved| saved >= version)
    }

    pub(super) fn has_ended(&self) -> bool {
        self.saved.borrow().is_err()
    }

    /// The error for a fetch, if it has ended and loading it again would end the same way.
    pub(super) fn lasting_failure(&self) -> Option<(ErrorCode, ShareFailure)> {
        let failure = self.saved.borrow().err()?;
        let code = match failure {
            ShareFailure::Rejected(ShareStateError::FencedLeaderEpoch) => {
                ErrorCode::NotLeaderOrFollower
            }
            ShareFailure::Rejected(ShareStateError::Uninitialized) => ErrorCode::UnknownServerError,
            _ if failure.code() == ErrorCode::KafkaStorageError => ErrorCode::KafkaStorageError,
            _ => return None,
        };
        Some((code, failure))
    }

    pub(super) fn confirm_saved(&self, version: StateVersion) {
        let has_dead_records = self.change(|partition, now| {
            partition.confirm_saved(version, now);
            partition.statistics().archiving > 0
        });
        if has_dead_records == Some(true) {
            self.dead_records.notify_one();
        }
        let before = self.saved.send_replace(Ok(version));
        let state = &mut *self.state.lock();
        let was_awaited = before.is_ok_and(|before| before < state.newest_join);
        if std::mem::take(&mut state.is_stalled) || was_awaited {
            state.wake_all();
        }
    }

    /// Returns its last state.
    pub(super) fn end(&self, failure: ShareFailure) -> Option<SharePartition> {
        let state = &mut *self.state.lock();
        let _ = self.saved.send_replace(Err(failure));
        state.wake_all();
        state.partition.take()
    }

    pub(super) fn register(
        self: &Arc<Self>,
        waiter: &Arc<PartitionWaiter>,
    ) -> ShareWaiterRegistration {
        let with_log = self.log.register_waiter(waiter);
        let state = &mut *self.state.lock();
        state.next_waiter += 1;
        state.waiters.insert(state.next_waiter, Arc::clone(waiter));
        ShareWaiterRegistration {
            hosted: Arc::clone(self),
            number: state.next_waiter,
            _with_log: with_log,
        }
    }
}

impl HostedState {
    pub(super) fn wake_all(&self) {
        self.waiters.values().for_each(|waiter| waiter.wake());
    }
}

impl Drop for ShareWaiterRegistration {
    fn drop(&mut self) {
        self.hosted.state.lock().waiters.remove(&self.number);
    }
}
