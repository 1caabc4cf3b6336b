//! A job's producer and its position in one partition, from its start until an error.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_client::admin::CommittedOffset;
use ottla_client::transaction::TransactionalProducer;
use ottla_job_rules::position::Position;
use ottla_job_rules::saved::position_in;
use ottla_platform::work::blocking;
use ottla_protocol::{LeaderEpoch, Offset, TopicId};
use ottla_replication::{Partition, PartitionWaiter};
use ottla_storage::Log;
use tokio::time::{Instant, timeout};

use crate::failure::JobError;
use crate::instance::Instance;
use crate::mover::Mover;
use crate::repeats::{EarlierResults, ResultOrder};
use crate::service::JobRunner;

const COMMIT_WAIT_MAX: Duration = Duration::from_secs(5);

pub(crate) struct Session {
    runner: Arc<JobRunner>,
    pub(crate) producer: TransactionalProducer,
    pub(crate) is_paused: bool,
    /// It is away while it works on a blocking thread.
    mover: Option<Mover>,
    /// What the metrics know of it.
    timers: usize,
    saved_seen: Offset,
    pub(crate) saved_at: Instant,
    /// Records have been canceled or left out since the position was committed.
    pub(crate) has_dropped: bool,
    pub(crate) earlier: EarlierResults,
}

/// The position that a committed offset stands for. Returns `None` if its metadata is not understood.
pub(crate) fn position_of(
    log: &Log,
    topic_id: TopicId,
    committed: Option<&CommittedOffset>,
) -> Option<Position> {
    let Some(committed) = committed else {
        return Some(Position::starting_at(Offset::ZERO));
    };
    let mut position = position_in(&topic_id.to_string(), committed.offset, &committed.metadata)?;
    // After a disaster recovery, other records can have the offsets of those that the job has seen.
    let of_epoch = (committed.leader_epoch >= LeaderEpoch(0))
        .then(|| log.epoch_end(committed.leader_epoch).end_offset);
    position.truncate(
        of_epoch
            .filter(|it| *it >= Offset::ZERO)
            .unwrap_or(Offset::MAX)
            .min(log.state().log_end_offset),
    );
    Some(position)
}

impl Session {
    pub(crate) async fn open(job: &Instance, is_paused: bool) -> Result<Session, JobError> {
        let (producer, position, committed) = job.open_producer().await?;
        Ok(Session {
            runner: Arc::clone(&job.runner),
            producer,
            is_paused,
            timers: 0,
            saved_seen: committed.map_or(Offset::ZERO, |it| it.offset),
            saved_at: Instant::now(),
            has_dropped: false,
            earlier: EarlierResults::new(job, position.clone(), ResultOrder::ByDueTime),
            mover: Some(Mover::new(position)),
        })
    }

    pub(crate) async fn with_mover<T: Send + 'static>(
        &mut self,
        job: &Instance,
        work: impl FnOnce(&mut Mover, &Partition) -> io::Result<T> + Send + 'static,
    ) -> Result<T, JobError> {
        let (mut mover, partition) = (
            self.mover
                .take()
                .expect("a session ends with its first error"),
            job.partition.clone(),
        );
        let worked = blocking(move || work(&mut mover, &partition).map(|it| (it, mover))).await;
        let (result, mover) = worked
            .and_then(|it| it)
            .map_err(|error| JobError::unreadable(&job.name, &error))?;
        self.count_timers(mover.timers_in_memory() + self.earlier.copies_in_memory());
        self.mover = Some(mover);
        Ok(result)
    }

    pub(crate) async fn wait_until_committed(
        &mut self,
        job: &Instance,
        end: Offset,
    ) -> Result<(), JobError> {
        let waiter = PartitionWaiter::new();
        let _registration = job.partition.register_waiter(&waiter);
        // The epoch is read last: in a later one, the high watermark could cover other records.
        while job.partition.watermarks().high_watermark < end
            && job.partition.leading_epoch() == Some(job.epoch)
        {
            let progress = timeout(COMMIT_WAIT_MAX, waiter.wait_for_progress()).await;
            progress.map_err(|_| JobError::NotCommitted(job.name.clone()))?;
        }
        let leads = job.partition.leading_epoch() == Some(job.epoch);
        leads
            .then_some(())
            .ok_or_else(|| JobError::LeaderChanged(job.name.clone()))
    }

    pub(crate) fn has_unsaved_progress(&self) -> bool {
        self.has_dropped || self.position().seen() != self.saved_seen
    }

    /// The position, for the next transaction to commit.
    pub(crate) fn offset_to_commit(&self, job: &Instance) -> CommittedOffset {
        job.offset_to_commit(&self.producer, self.position().clone())
    }

    pub(crate) fn note_saved(&mut self) {
        (self.saved_seen, self.saved_at, self.has_dropped) =
            (self.position().seen(), Instant::now(), false);
    }

    /// Undoes a step that has not been sent.
    pub(crate) fn rewind(&mut self, position: Position) {
        self.mover = Some(Mover::new(position));
    }

    pub(crate) fn position(&self) -> &Position {
        &self
            .mover
            .as_ref()
            .expect("a session ends with its first error")
            .position
    }

    fn count_timers(&mut self, timers: usize) {
        let all = &self.runner.metrics.timers;
        all.fetch_add(timers, Ordering::Relaxed);
        all.fetch_sub(
            std::mem::replace(&mut self.timers, timers),
            Ordering::Relaxed,
        );
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.count_timers(0);
    }
}
