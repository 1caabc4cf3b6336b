//! Finds the records of a waiting partition that are due, and advances the position past them. All calls block.
//!
//! The timers of pending records are in the log's runs. Only those after the last run are kept in memory. A *round* first
//! looks at all records that had arrived when it began, and then delivers by due time.

use std::collections::BTreeSet;
use std::io;
use std::ops::{ControlFlow, Range};

use ottla_job_rules::output::DueRecord;
use ottla_job_rules::position::{Arrival, Position, Timer};
use ottla_protocol::Offset;
use ottla_protocol::records::RecordParts;
use ottla_replication::Partition;
use ottla_storage::{DueCursor, Expectation, ExpectedOffsets, KeyHash, Log};

/// Of the records of one step, unless its first is larger. A topic accepts twice as much by default.
const STEP_BYTES_MAX: usize = 512 << 10;
/// How many records or timers one step looks at. Also, the runs are brought up to date when they are this far behind.
const STEP_TIMERS_MAX: usize = 32 << 10;

pub(crate) struct Mover {
    pub(crate) position: Position,
    /// The pending records among these offsets. They begin where the runs end.
    tail: BTreeSet<Timer>,
    tail_offsets: Range<Offset>,
    /// The last stable offset when the round began.
    round_end: Option<Offset>,
    /// How many records probably fit in a step.
    chunk: usize,
}

pub(crate) struct StepRequest {
    pub(crate) now_ms: i64,
    pub(crate) records_max: usize,
    /// The position must not pass these records.
    pub(crate) blocked: BTreeSet<Offset>,
    pub(crate) is_by_key: bool,
}

/// What must be delivered with the mover's new position.
#[derive(Default)]
pub(crate) struct Step {
    pub(crate) records: Vec<DueRecord>,
    bytes: usize,
    pub(crate) canceled: u64,
    /// The step is valid only if this broker is still the leader, and commits its log up to this offset.
    pub(crate) depends_on_log_below: Option<Offset>,
    pub(crate) blocked_at: Option<Offset>,
    /// When the next step has something to do, even if no records arrive.
    pub(crate) next_ms: i64,
}

#[derive(Clone, Copy)]
pub(crate) struct Backlog {
    pub(crate) records: u64,
    pub(crate) next_due_ms: Option<i64>,
}

/// The first timers after the mark.
struct NextTimers {
    /// Those that are pending and due.
    due: Vec<Timer>,
    /// The mark after all of these.
    mark: Timer,
    next_ms: i64,
    blocked_at: Option<Offset>,
}

impl Mover {
    pub(crate) fn new(position: Position) -> Mover {
        Mover {
            position,
            tail: BTreeSet::new(),
            tail_offsets: Offset::ZERO..Offset::ZERO,
            round_end: None,
            chunk: 256,
        }
    }

    pub(crate) fn timers_in_memory(&self) -> usize {
        self.tail.len()
    }

    /// Records that the job has not looked at are counted by their offsets.
    pub(crate) fn backlog(&mut self, partition: &Partition) -> io::Result<Backlog> {
        let stable_end = partition.watermarks().last_stable_offset;
        let mut cursor = self.open_runs(partition.log(), stable_end)?;
        let start = partition.watermarks().log_start_offset;
        self.tail.retain(|it| it.offset >= start);
        let offsets_from = |offset| {
            stable_end
                .saturating_sub(start.max(offset))
                .max(0)
                .unsigned_abs()
        };
        let known =
            cursor.remaining() + self.tail.len() as u64 + offsets_from(self.tail_offsets.end);
        let in_runs = cursor.next().transpose()?.map(|it| it.0);
        Ok(Backlog {
            records: known.max(offsets_from(self.position.seen())),
            next_due_ms: in_runs
                .into_iter()
                .chain(self.tail.first().map(|it| it.due_ms))
                .min(),
        })
    }

    /// After an error, the mover must not be used again.
    pub(crate) fn step(
        &mut self,
        partition: &Partition,
        request: &StepRequest,
    ) -> io::Result<Step> {
        let (log, watermarks) = (partition.log(), partition.watermarks());
        let stable_end = watermarks.last_stable_offset;
        self.position.skip_to(watermarks.log_start_offset);
        let (cursor, mark) = (
            self.open_runs(log, stable_end)?,
            self.position.lowest_mark(),
        );
        let mut step = Step {
            next_ms: i64::MIN,
            ..Step::default()
        };
        let round_end = *self.round_end.get_or_insert(stable_end);
        let postponed_ms = self.look_at_arrivals(log, round_end..stable_end, request, &mut step)?;
        let has_seen_all = self.position.seen() >= round_end || postponed_ms.is_some();
        if step.blocked_at.is_some() {
            step.next_ms = i64::MAX;
        } else if has_seen_all && self.position.lowest_mark() == mark && step.has_room(request, 0) {
            self.take_due(log, cursor, request, &mut step)?;
            let arrivals_ms = if self.position.seen() < stable_end {
                i64::MIN
            } else {
                i64::MAX
            };
            step.next_ms = step.next_ms.min(postponed_ms.unwrap_or(arrivals_ms));
        }
        if request.is_by_key && !step.records.is_empty() {
            step.drop_canceled(log, stable_end)?;
        }
        Ok(step)
    }

    /// Returns the timers of the runs after the mark, and makes the tail cover the rest of what has been seen.
    fn open_runs(&mut self, log: &Log, stable_end: Offset) -> io::Result<DueCursor> {
        let (mark, seen) = (self.position.lowest_mark(), self.position.seen());
        let mut cursor = log.due_after(mark.due_ms, mark.offset)?;
        while seen.saturating_sub(cursor.end) > STEP_TIMERS_MAX as i64 {
            let (before, has_cut) = (cursor.end, log.cut_runs(stable_end)?);
            cursor = log.due_after(mark.due_ms, mark.offset)?;
            if !has_cut && cursor.end <= before {
                return Err(io::Error::other("its index by due time is not being built"));
            }
        }
        if !(self.tail_offsets.start..=self.tail_offsets.end).contains(&cursor.end) {
            (self.tail, self.tail_offsets) = (BTreeSet::new(), cursor.end..cursor.end);
        } else if cursor.end > self.tail_offsets.start {
            self.tail.retain(|it| it.offset >= cursor.end);
            self.tail_offsets.start = cursor.end;
        }
        if self.tail_offsets.end < seen {
            let end = log.visit_committed(
                self.tail_offsets.end,
                stable_end,
                RecordParts::WithoutValue,
                |record| {
                    let timer = Timer {
                        due_ms: record.timestamp,
                        offset: record.offset,
                    };
                    self.tail
                        .extend(Some(timer).filter(|it| self.position.is_pending(*it)));
                    if record.offset < seen {
                        ControlFlow::Continue(())
                    } else {
                        ControlFlow::Break(())
                    }
                },
            )?;
            self.tail_offsets.end = end.min(seen);
        }
        Ok(cursor)
    }

    /// `ends` has the end of the round and the last stable offset. Returns the due time of a record that is postponed.
    fn look_at_arrivals(
        &mut self,
        log: &Log,
        ends: Range<Offset>,
        request: &StepRequest,
        step: &mut Step,
    ) -> io::Result<Option<i64>> {
        let (mut count, mut postponed_ms) = (0, None);
        if self.position.seen() >= ends.start {
            return Ok(None);
        }
        let next = log.visit_committed(
            self.position.seen(),
            ends.end,
            RecordParts::Whole,
            |record| {
                let (timer, size) = (
                    Timer {
                        due_ms: record.timestamp,
                        offset: record.offset,
                    },
                    DueRecord::size_of(&record),
                );
                let is_due = timer <= self.position.lowest_mark() && timer.due_ms <= request.now_ms;
                step.blocked_at =
                    Some(timer.offset).filter(|it| is_due && request.blocked.contains(it));
                count += 1;
                if count > STEP_TIMERS_MAX
                    || step.blocked_at.is_some()
                    || (is_due && !step.has_room(request, size))
                {
                    return ControlFlow::Break(());
                }
                match self.position.arrive(timer, request.now_ms) {
                    Arrival::Due => {
                        step.records.push(DueRecord::copy_of(&record));
                        step.bytes += size;
                    }
                    Arrival::Pending if timer.offset >= self.tail_offsets.start => {
                        _ = self.tail.insert(timer)
                    }
                    Arrival::Pending => {}
                    Arrival::Postponed => {
                        postponed_ms = Some(timer.due_ms);
                        return ControlFlow::Break(());
                    }
                }
                ControlFlow::Continue(())
            },
        )?;
        self.position.skip_to(next);
        self.tail_offsets.end = self.tail_offsets.end.max(next);
        Ok(postponed_ms)
    }

    /// Ends the round, unless the step has no room for the first record that is due.
    fn take_due(
        &mut self,
        log: &Log,
        cursor: DueCursor,
        request: &StepRequest,
        step: &mut Step,
    ) -> io::Result<()> {
        let mut next = self.next_timers(
            cursor,
            request,
            self.chunk.min(request.records_max - step.records.len()),
        )?;
        let (mut records, bytes) = loop {
            let (records, bytes) = read_records(log, &next.due)?;
            if step.bytes + bytes <= STEP_BYTES_MAX
                || (step.records.is_empty() && next.due.len() == 1)
            {
                break (records, bytes);
            }
            next.due.truncate(next.due.len() / 2);
            let Some(&last) = next.due.last() else {
                return Ok(());
            };
            (next.mark, next.next_ms, next.blocked_at, self.chunk) =
                (last, i64::MIN, None, next.due.len());
        };
        if next.due.len() == self.chunk && bytes <= STEP_BYTES_MAX / 2 {
            self.chunk *= 2;
        }
        records.sort_by_key(|it| (it.timestamp, it.offset));
        step.records.append(&mut records);
        (step.next_ms, step.blocked_at, self.round_end) = (next.next_ms, next.blocked_at, None);
        self.position.deliver_through(next.mark);
        self.tail = self.tail.split_off(&next.mark);
        self.tail.remove(&next.mark);
        Ok(())
    }

    fn next_timers(
        &self,
        mut runs: DueCursor,
        request: &StepRequest,
        count_max: usize,
    ) -> io::Result<NextTimers> {
        let mut next = NextTimers {
            due: Vec::new(),
            mark: self.position.lowest_mark(),
            next_ms: i64::MIN,
            blocked_at: None,
        };
        let mut read = || {
            Ok::<_, io::Error>(
                runs.next()
                    .transpose()?
                    .map(|(due_ms, offset)| Timer { due_ms, offset }),
            )
        };
        let (mut in_runs, mut tail) = (read()?, self.tail.iter().copied().peekable());
        for _ in 0..STEP_TIMERS_MAX {
            let timer = match tail.next_if(|it| in_runs.is_none_or(|other| *it < other)) {
                Some(timer) => Some(timer),
                None => std::mem::replace(&mut in_runs, read()?),
            };
            let Some(timer) = timer.filter(|it| it.due_ms <= request.now_ms) else {
                next.mark = next.mark.max(Timer::end_of(request.now_ms));
                next.next_ms = timer.map_or(i64::MAX, |it| it.due_ms);
                break;
            };
            if self.position.is_pending(timer) {
                if request.blocked.contains(&timer.offset) {
                    (next.blocked_at, next.next_ms) = (Some(timer.offset), i64::MAX);
                    break;
                } else if next.due.len() == count_max {
                    break;
                }
                next.due.push(timer);
            }
            next.mark = timer;
        }
        Ok(next)
    }
}

/// Returns the records that still exist, and their size. It stops early if they are too large for a step.
fn read_records(log: &Log, timers: &[Timer]) -> io::Result<(Vec<DueRecord>, usize)> {
    let (mut offsets, mut records, mut bytes) = (
        Vec::from_iter(timers.iter().map(|it| it.offset)),
        Vec::new(),
        0,
    );
    offsets.sort_unstable();
    log.visit_at(&offsets, RecordParts::Whole, |record| {
        bytes += DueRecord::size_of(&record);
        records.push(DueRecord::copy_of(&record));
        if bytes > STEP_BYTES_MAX {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    // A batch can begin before the log start offset.
    let start = log.state().log_start_offset;
    records.retain(|it| it.offset >= start);
    Ok((records, bytes))
}

impl Step {
    fn has_room(&self, request: &StepRequest, bytes: usize) -> bool {
        self.records.is_empty()
            || (self.records.len() < request.records_max && self.bytes + bytes <= STEP_BYTES_MAX)
    }

    /// Drops the records whose key has a newer record, and those that are only there to cancel another.
    fn drop_canceled(&mut self, log: &Log, stable_end: Offset) -> io::Result<()> {
        let keyed = (0..).zip(&self.records).filter_map(|(batch_index, it)| {
            Some(Expectation {
                batch_index,
                key: KeyHash::of(it.key.as_ref()?),
                offset: it.offset,
                later: None,
            })
        });
        let mut newest = ExpectedOffsets::new(keyed.collect());
        log.look_up(&mut newest, stable_end)?;
        let replaced = newest.all.iter().filter(|it| it.later.is_some());
        let replaced = BTreeSet::from_iter(replaced.map(|it| it.offset));
        self.records.retain(|it| {
            !replaced.contains(&it.offset) && (it.key.is_none() || it.value.is_some())
        });
        self.canceled = replaced.len() as u64;
        // A newer record in a transaction counts from its marker on, which can be anywhere up to the end of the log.
        self.depends_on_log_below = Some(if replaced.is_empty() {
            Offset::ZERO
        } else {
            log.state().log_end_offset
        });
        Ok(())
    }
}
