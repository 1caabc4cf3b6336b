//! Appends the batches of a source to one mirrored partition, for as long as neither side changes its leader.
//!
//! Each proposal names the offset at which it must be appended. After a failure, all later ones therefore fail too.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use ottla_broker_state::links::CopyProgress;
use ottla_broker_state::partitions::PartitionId;
use ottla_client::TopicPartition;
use ottla_metadata::config::MirrorConfig;
use ottla_protocol::extensions::links::LinkSettings;
use ottla_protocol::messages::fetch_response::PartitionData;
use ottla_protocol::records::copied::{continue_log, fill_hole};
use ottla_protocol::records::{Batch, CheckedBatch};
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset, TopicId};
use ottla_replication::{AppendTicket, Partition};
use ottla_storage::{AppendCondition, MirrorChange, MirrorMark, MirrorPhase};
use tokio::time::timeout;

use crate::error::{LinkError, cannot_read, invalid, message};
use crate::phases::has_open_transaction;
use crate::rules::logs::{Continuation, SourceFacts, continuation, has_own_records};
use crate::service::LinkRunner;

const PROPOSALS_MAX: usize = 128;
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// With a lower `delete.retention.ms`, no reader could be sure to see all tombstones.
const TOMBSTONE_LIFE_MS_MIN: i64 = 10_000;

pub(crate) struct PartitionCopy {
    runner: Arc<LinkRunner>,
    id: PartitionId,
    partition: Partition,
    term: LeaderEpoch,
    pub(crate) token: Arc<()>,
    pub(crate) source: TopicPartition,
    pub(crate) source_id: TopicId,
    pub(crate) source_epoch: LeaderEpoch,
    pub(crate) fetch_offset: Offset,
    /// The mark and the end of the log once all proposals are appended.
    mark: MirrorMark,
    end: Offset,
    proposals: VecDeque<AppendTicket>,
    /// It is `None` if the mirror has its own retention.
    source_start: Option<Offset>,
    source_end: Option<Offset>,
    has_response: bool,
    /// How long tombstones last, if the topic is compacted.
    tombstone_life_ms: Option<i64>,
    /// The log has all that the source had at this time.
    complete_ms: i64,
    /// An end that the source had, and when.
    goal: Option<(Offset, i64)>,
}

impl PartitionCopy {
    /// Returns `None` unless this broker leads the partition, and its log follows the source and is committed.
    pub(crate) fn new(
        runner: &Arc<LinkRunner>,
        id: PartitionId,
        source: TopicPartition,
        config: &MirrorConfig,
        link: &LinkSettings,
    ) -> Option<Self> {
        let replica = runner.broker.partitions.find(id.0, id.1).ok();
        let Some((term, replica)) =
            replica.and_then(|it| Some((it.partition.leading_epoch()?, it)))
        else {
            runner.broker.statuses.links.progress.lock().remove(&id);
            return None;
        };
        let (partition, log_config) = (replica.partition, replica.settings.log_config());
        let state = partition.log().state();
        let mark = partition.log().mirror()?.mark;
        let is_ready =
            partition.can_serve_as_leader() && partition.log().read_committed() == state.last;
        (is_ready && (mark.generation, mark.phase) == (config.generation, MirrorPhase::Following))
            .then(|| PartitionCopy {
                runner: Arc::clone(runner),
                id,
                partition,
                term,
                token: Arc::default(),
                source,
                source_id: config.source_id.unwrap_or(TopicId::ZERO),
                source_epoch: LeaderEpoch::UNKNOWN,
                fetch_offset: state.log_end_offset,
                mark,
                end: state.log_end_offset,
                proposals: VecDeque::new(),
                source_start: (!link.has_own_retention).then_some(Offset::ZERO),
                source_end: None,
                has_response: false,
                tombstone_life_ms: (log_config.compact && !link.accepts_missed_tombstones)
                    .then_some(log_config.delete_retention_ms.max(TOMBSTONE_LIFE_MS_MIN)),
                complete_ms: if state.log_end_offset == Offset::ZERO {
                    runner.broker.clock.now_ms()
                } else {
                    mark.complete_ms
                },
                goal: None,
            })
    }

    /// The epoch that our last batch has in the source.
    pub(crate) fn batch_epoch(&self) -> Option<LeaderEpoch> {
        Some(self.mark.batch_epoch).filter(|it| *it != LeaderEpoch::UNKNOWN)
    }

    /// Whether the last batch was copied in a later epoch than the source's leader has now.
    pub(crate) fn is_ahead_of_source(&self) -> bool {
        !has_own_records(&self.mark) && self.source_epoch < self.mark.batch_epoch
    }

    pub(crate) fn end(&self) -> Offset {
        self.end
    }

    pub(crate) fn is_new(&self) -> bool {
        !self.has_response
    }

    /// Returns the copy if it can continue.
    pub(crate) fn begin(mut self, source: SourceFacts) -> Option<PartitionCopy> {
        let has_rejected_end = self.report(|it| it.rejected_offset.take()) == Some(self.end);
        let has_open = source.start > self.end && has_open_transaction(&self.partition);
        match continuation(
            &self.mark,
            self.end,
            has_open,
            SourceFacts {
                has_rejected_end,
                ..source
            },
        ) {
            Continuation::FetchFrom(offset) => {
                self.fetch_offset = offset;
                // A promotion has to get above this epoch, even if it has no records.
                let leader_epoch = source
                    .leader_epoch
                    .max(self.mark.leader_epoch)
                    .max(LeaderEpoch(0));
                self.set_mark(MirrorMark {
                    leader_epoch,
                    ..self.mark
                });
                return Some(self);
            }
            Continuation::AwaitPromotion => self.fail(&LinkError::OwnRecords),
            Continuation::AwaitEpoch => self.fail(&LinkError::UnknownEpoch),
            Continuation::Stop(phase) => {
                tracing::debug!(partition = %self.partition.log().name(), ?source, has_rejected_end, mark = ?self.mark, "A mirror cannot continue");
                let why = self.stop(phase);
                self.fail(&why);
            }
        }
        None
    }

    /// Proposes the batches of a response. It returns before the last of them are committed.
    pub(crate) async fn take(
        &mut self,
        data: PartitionData,
        contact: &Arc<AtomicI64>,
    ) -> Result<(), LinkError> {
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::None => {}
            code => {
                let rejected = (code == ErrorCode::OffsetOutOfRange).then_some(self.fetch_offset);
                self.report(|it| it.rejected_offset = rejected);
                return Err(cannot_read(code));
            }
        }
        let (mut end, mut batches, source_end) =
            (self.end, Vec::new(), Offset(data.high_watermark));
        let mut result = continue_log(data.records.unwrap_or_default(), &mut end, &mut batches);
        // An empty response is a hole only if the source has deleted everything up to its end.
        if result.is_ok() && source_end == self.fetch_offset {
            result = fill_hole(&mut end, source_end, &mut batches);
        }
        let has_holes = batches
            .iter()
            .any(|it| it.header.record_count <= it.header.last_offset_delta);
        if has_holes
            && self
                .tombstone_life_ms
                .is_some_and(|it| self.runner.broker.clock.now_ms() - self.complete_ms > it)
        {
            return Err(self.stop(MirrorPhase::Outdated));
        }
        // The source's first offset can be inside a batch, which it sends whole.
        let first = batches.iter().find(|it| it.header.record_count > 0);
        let count = first
            .map_or(end, |it| it.header.base_offset)
            .min(self.fetch_offset)
            - self.end;
        if self.end > Offset::ZERO && count > 0 {
            self.runner.metrics.missed_offsets.add(count.unsigned_abs());
            tracing::warn!(partition = %self.partition.log().name(), from = self.end.0, count, "The source deleted records before the link copied them");
        }
        let timestamp_ms = batches
            .iter()
            .rev()
            .map(|it| it.header.max_timestamp)
            .find(|it| *it >= 0);
        for batch in batches {
            self.propose(batch).await?;
        }
        result.map_err(invalid)?;
        (self.fetch_offset, self.has_response) = (self.fetch_offset.max(self.end), true);
        self.source_start = self
            .source_start
            .map(|it| it.max(Offset(data.log_start_offset)));
        self.source_end = Some(source_end).filter(|it| *it >= Offset::ZERO);
        self.report(|it| {
            it.obstacle = None;
            (it.source_end, it.contact, it.timestamp_ms) = (
                self.source_end,
                Arc::clone(contact),
                timestamp_ms.or(it.timestamp_ms),
            );
        });
        Ok(())
    }

    /// Waits until all proposals are committed, and deletes what the source has deleted.
    pub(crate) async fn settle(&mut self) -> Result<(), LinkError> {
        self.wait_for_all_but(0).await?;
        if let Some(start) = self.source_start.map(|it| it.min(self.end))
            && start > self.partition.log().state().log_start_offset
        {
            timeout(COMMIT_TIMEOUT, self.partition.delete_records(start))
                .await
                .map_err(cannot_write)?
                .map_err(cannot_write)?;
        }
        Ok(())
    }

    /// Called now and then, after a response. Returns whether the partition is still to be copied by this broker.
    pub(crate) fn check(&mut self, now_ms: i64) -> bool {
        if self.goal.is_none_or(|it| it.0 <= self.end) {
            self.complete_ms = self.goal.map_or(self.complete_ms, |it| it.1);
            self.goal = self.source_end.map(|it| (it, now_ms));
        }
        if self
            .tombstone_life_ms
            .is_some_and(|it| self.complete_ms - self.mark.complete_ms > it / 4)
        {
            // Nobody waits for the proposals of an idle partition.
            self.proposals.truncate(PROPOSALS_MAX);
            self.set_mark(MirrorMark {
                complete_ms: self.complete_ms,
                ..self.mark
            });
        }
        let step = self
            .partition
            .log()
            .mirror()
            .map(|it| (it.mark.generation, it.mark.phase));
        self.partition.leading_epoch() == Some(self.term)
            && !self.partition.log().is_closed()
            && step == Some((self.mark.generation, MirrorPhase::Following))
    }

    pub(crate) fn fail(self, why: &LinkError) {
        let is_unrelated = matches!(why, LinkError::NoSuchPartition | LinkError::OwnRecords);
        let why = message(why);
        tracing::debug!(partition = %self.partition.log().name(), why, "A mirror has to wait");
        self.report(|it| {
            // The other partitions of the fetch continue.
            it.contact = Arc::new(it.contact.load(Ordering::Relaxed).into());
            (it.obstacle, it.is_unrelated) = (Some(why), is_unrelated);
        });
    }

    async fn propose(&mut self, batch: Batch) -> Result<(), LinkError> {
        self.wait_for_all_but(PROPOSALS_MAX).await?;
        let batch_epoch = batch.header.partition_leader_epoch;
        if batch_epoch >= LeaderEpoch(0) && batch_epoch != self.mark.batch_epoch {
            self.set_mark(MirrorMark {
                batch_epoch,
                complete_ms: self.complete_ms,
                ..self.mark
            });
        }
        let mirror = Some((self.mark.generation, MirrorPhase::Following));
        let condition = AppendCondition {
            term: Some(self.term),
            base_offset: Some(self.end),
            mirror,
            ..AppendCondition::default()
        };
        self.end = batch.header.next_offset();
        self.proposals.push_back(
            self.partition
                .propose(CheckedBatch::trusted(batch), Some(condition)),
        );
        Ok(())
    }

    fn set_mark(&mut self, mark: MirrorMark) {
        if std::mem::replace(&mut self.mark, mark) != mark {
            self.proposals
                .push_back(self.partition.change_mirror(MirrorChange {
                    log_end_offset: self.end,
                    mark,
                }));
        }
    }

    /// Stops the partition for good. Returns the reason to show until the log has the mark.
    fn stop(&mut self, phase: MirrorPhase) -> LinkError {
        tracing::error!(
            partition = %self.partition.log().name(), end_offset = self.end.0, cause = ?phase,
            "A mirror has stopped, and keeps its records. Run `ottla link describe` to see why"
        );
        self.set_mark(MirrorMark { phase, ..self.mark });
        LinkError::Stopping
    }

    async fn wait_for_all_but(&mut self, left: usize) -> Result<(), LinkError> {
        while self.proposals.len() > left
            && let Some(ticket) = self.proposals.pop_front()
        {
            timeout(COMMIT_TIMEOUT, ticket)
                .await
                .map_err(cannot_write)?
                .map_err(cannot_write)?;
        }
        Ok(())
    }

    fn report<T>(&self, change: impl FnOnce(&mut CopyProgress) -> T) -> T {
        change(
            self.runner
                .broker
                .statuses
                .links
                .progress
                .lock()
                .entry(self.id)
                .or_default(),
        )
    }
}

fn cannot_write(error: impl std::fmt::Display) -> LinkError {
    LinkError::Mirror(error.to_string())
}
