//! What the holds keep in one replica, and which jobs have to give way there.

use std::io;
use std::sync::Arc;

use ottla_broker_state::jobs::{Hold, HoldKind};
use ottla_job_rules::hold::MissCause;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::JobDefinition;
use ottla_replication::Partition;
use ottla_storage::{HeldSize, HoldWait, OverdueRecords};

/// One hold in one replica.
pub(super) struct Holder {
    pub(super) hold: Arc<Hold>,
    pub(super) from: Offset,
    /// The position was read in this round. A job never gives way on account of an older one.
    pub(super) is_current: bool,
    /// The rest is found by [`HeldLog::measure`].
    pub(super) size: HeldSize,
    /// Only a backlog has them.
    pub(super) overdue: Option<OverdueRecords>,
}

pub(super) struct HeldLog {
    pub(super) partition: Partition,
    /// Those that have not given way.
    pub(super) holders: Vec<Holder>,
    pub(super) wait: Option<HoldWait>,
}

/// The broker's settings that say how long a job has.
#[derive(Clone, Copy)]
pub(super) struct HoldTimes {
    pub(super) hold_ms: i64,
    pub(super) retention_check_ms: i64,
}

impl HeldLog {
    /// A backlog counts as far as it is overdue. The other holds count in full, because a shorter retention would not free
    /// them either. Blocks.
    pub(super) fn measure(&mut self, now_ms: i64) -> io::Result<()> {
        let (log, marks) = (self.partition.log(), self.partition.watermarks());
        for holder in &mut self.holders {
            let held = match holder.hold.kind {
                HoldKind::Backlog | HoldKind::RedriveBacklog => {
                    holder.overdue =
                        log.overdue_records(holder.from, now_ms, marks.high_watermark)?;
                    holder.overdue.as_ref().map(|it| it.offsets.clone())
                }
                HoldKind::DeadLetters => Some(holder.from..marks.high_watermark),
                HoldKind::Delayed => Some(log.undelivered_from()?..marks.high_watermark),
            };
            holder.size = held.map(|it| log.size_of_segments(&it)).unwrap_or_default();
        }
        let last = self.last_job().and_then(|it| it.overdue.as_ref());
        self.wait = log.note_hold_wait(last.map(|it| &it.offsets), now_ms)?;
        Ok(())
    }

    /// Of the jobs that keep overdue records, the one that is furthest behind.
    pub(super) fn last_job(&self) -> Option<&Holder> {
        let behind = self.holders.iter().filter(|it| it.overdue.is_some());
        behind.min_by_key(|it| it.from)
    }

    /// The largest of the holds that never give way.
    pub(super) fn firm_holder(&self) -> Option<&Holder> {
        let firm = self.holders.iter().filter(|it| !it.hold.kind.is_backlog());
        firm.max_by_key(|it| it.size.bytes)
    }

    /// Whether the time of a job is over.
    pub(super) fn lateness(
        &self,
        holder: &Holder,
        times: HoldTimes,
        now_ms: i64,
    ) -> Option<MissCause> {
        let overdue = holder.overdue.as_ref()?;
        let wait = self.wait.filter(|it| overdue.offsets.start < it.below)?;
        let waited_ms = now_ms.saturating_sub(wait.since_ms);
        let (hold_ms, commit_ms) = match JobDefinition::parse(&holder.hold.configs) {
            Ok(Some(JobDefinition::Capture(it))) => (it.hold_ms, it.interval_ms),
            _ => (None, 0),
        };
        // A segment is closed when it reaches the compaction lag, so even a healthy job needs some time to pass its end.
        let catch_up_ms = times.retention_check_ms.saturating_add_unsigned(commit_ms);
        if overdue.exceed_compaction_lag && waited_ms >= catch_up_ms {
            Some(MissCause::CompactionLag)
        } else {
            (waited_ms >= hold_ms.unwrap_or(times.hold_ms)).then_some(MissCause::Time)
        }
    }
}
