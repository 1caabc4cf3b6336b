//! Which records of a waiting partition have been delivered.
//!
//! The log fixes a [`Timer`] for each record. A position has an offset `seen` and a *mark*, and **a record is delivered
//! exactly if it is below `seen` and its timer is at most the mark**. Raising `seen` delivers the new records that are at
//! most the mark. Raising the mark, which never passes the current time, delivers the next records that are due. Nothing
//! else is stored, so a transaction that writes both the records and the position delivers each record once.
//!
//! If the clock goes back, the mark lies in the future, and every new record would count as due. The offsets from there on
//! then form a new *stretch* with its own mark. Stretches merge when the later one has caught up.

use ottla_protocol::Offset;

use crate::function::resume::StateMark;

/// With more stretches, new records wait until the clock has caught up.
pub(crate) const STRETCHES_MAX: usize = 8;
/// If the clock is at most this far behind the mark, new records wait instead of beginning a stretch.
const CLOCK_TOLERANCE_MS: i64 = 1000;

/// Records are delivered in the order of their timers.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Timer {
    pub due_ms: i64,
    pub offset: Offset,
}

impl Timer {
    /// Before the timer of every record.
    pub const FIRST: Timer = Timer {
        due_ms: i64::MIN,
        offset: Offset::NONE,
    };

    /// After the timers of all records that are due at this time.
    pub fn end_of(due_ms: i64) -> Timer {
        Timer {
            due_ms,
            offset: Offset::MAX,
        }
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Position {
    /// The job has looked at all records below this offset.
    pub(crate) seen: Offset,
    /// There is at least one. Their offsets ascend, and their marks descend. Records before the first count as delivered.
    pub(crate) stretches: Vec<Stretch>,
    /// Only a stateful function has it. It stays as it is when the offsets change, so that the function notices the change.
    pub state: Option<StateMark>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Stretch {
    pub(crate) from: Offset,
    pub(crate) mark: Timer,
}

/// What happens to a record that the job sees for the first time.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Arrival {
    /// It must be delivered with this position.
    Due,
    Pending,
    /// The position is unchanged: the record must be offered again at its due time.
    Postponed,
}

impl Position {
    /// Nothing has been delivered from this offset on, and nothing before it is going to be.
    pub fn starting_at(offset: Offset) -> Position {
        Position {
            seen: offset,
            stretches: vec![Stretch {
                from: offset,
                mark: Timer::FIRST,
            }],
            state: None,
        }
    }

    pub fn seen(&self) -> Offset {
        self.seen
    }

    /// The timers of all pending records are after this one.
    pub fn lowest_mark(&self) -> Timer {
        self.stretches.last().expect("there is a stretch").mark
    }

    /// All records below [`seen`](Self::seen) that are due before this time have been delivered.
    pub fn delivered_before_ms(&self) -> i64 {
        let mark = self.lowest_mark();
        mark.due_ms
            .saturating_add(i64::from(mark == Timer::end_of(mark.due_ms)))
    }

    /// Whether the record has been seen, and not delivered.
    pub fn is_pending(&self, timer: Timer) -> bool {
        let stretch = self.stretches.iter().rfind(|it| it.from <= timer.offset);
        timer.offset < self.seen && stretch.is_some_and(|it| timer > it.mark)
    }

    /// Looks at the next record of the log.
    pub fn arrive(&mut self, timer: Timer, now_ms: i64) -> Arrival {
        assert!(timer.offset >= self.seen, "a record arrives only once");
        let mark = self.lowest_mark();
        let arrival = if timer > mark {
            Arrival::Pending
        } else if timer.due_ms <= now_ms {
            Arrival::Due
        } else if mark.due_ms.saturating_sub(now_ms) <= CLOCK_TOLERANCE_MS
            || self.stretches.len() == STRETCHES_MAX
        {
            return Arrival::Postponed;
        } else {
            self.stretches.push(Stretch {
                from: timer.offset,
                mark: Timer::end_of(now_ms),
            });
            Arrival::Pending
        };
        self.seen = timer.offset.next();
        arrival
    }

    /// Passes offsets that have no record to deliver, such as transaction markers.
    pub fn skip_to(&mut self, offset: Offset) {
        self.seen = self.seen.max(offset);
    }

    /// Raises the mark. The caller delivers all pending records up to it, and does not go beyond the current time.
    pub fn deliver_through(&mut self, mark: Timer) {
        for stretch in &mut self.stretches {
            stretch.mark = stretch.mark.max(mark);
        }
        self.stretches.dedup_by_key(|it| it.mark);
    }

    /// The log has lost its records from this offset on, so other records will get their offsets.
    pub fn truncate(&mut self, end: Offset) {
        *self = self.translated(|offset| offset.min(end));
    }

    /// The same position in a log whose records have other offsets, in the same order. `next_at` returns the new offset
    /// of the first record at or after an old offset, or the new end of the log.
    pub fn translated(&self, mut next_at: impl FnMut(Offset) -> Offset) -> Position {
        let seen = next_at(self.seen);
        let stretch = |it: &Stretch| {
            let offset = match it.mark.offset {
                end @ Offset(..0 | i64::MAX) => end,
                offset => Offset(next_at(offset.next()).0 - 1),
            };
            Stretch {
                from: next_at(it.from),
                mark: Timer { offset, ..it.mark },
            }
        };
        Position {
            seen,
            stretches: self.stretches.iter().map(stretch).collect(),
            state: self.state,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn timer(due_ms: i64, offset: i64) -> Timer {
        Timer {
            due_ms,
            offset: Offset(offset),
        }
    }

    #[test]
    fn a_late_record_is_due_at_once_and_a_distant_one_holds_nothing_up() {
        let mut position = Position::starting_at(Offset(0));
        assert_eq!(position.arrive(timer(9000, 0), 100), Arrival::Pending);
        position.deliver_through(Timer::end_of(100));
        assert_eq!(position.arrive(timer(50, 1), 100), Arrival::Due);
        assert!(position.is_pending(timer(9000, 0)) && !position.is_pending(timer(50, 1)));
        assert_eq!(position.delivered_before_ms(), 101);
    }

    #[test]
    fn after_the_clock_went_back_new_records_are_not_early() {
        let mut position = Position::starting_at(Offset(0));
        position.deliver_through(Timer::end_of(9000));
        assert_eq!(position.arrive(timer(8600, 0), 8500), Arrival::Postponed);
        assert_eq!(position.arrive(timer(200, 0), 100), Arrival::Pending);
        assert_eq!(position.stretches.len(), 2);
        position.deliver_through(Timer::end_of(9000));
        assert_eq!(position.stretches.len(), 1);
    }

    #[test]
    fn a_translated_position_has_the_same_records_pending() {
        let old = [
            timer(5, 2),
            timer(5, 4),
            timer(5, 7),
            timer(9, 8),
            timer(1, 11),
        ];
        let mut position = Position::starting_at(Offset(0));
        position.skip_to(Offset(10));
        position.deliver_through(timer(5, 5));
        let moved =
            position.translated(|at| Offset(old.partition_point(|it| it.offset < at) as i64));
        let pending = (0..)
            .zip(old)
            .map(|(offset, it)| moved.is_pending(timer(it.due_ms, offset)));
        assert_eq!(Vec::from_iter(pending), [false, false, true, true, false]);
        assert_eq!(moved.seen(), Offset(4));
    }

    proptest! {
        /// Each step has a time, appends a record, and delivers a limited number.
        #[test]
        fn whatever_the_clock_does_each_record_is_delivered_once_and_not_early(
            steps in prop::collection::vec((0..20_000_i64, 0..20_000_i64, 0..4_usize), 1..80),
        ) {
            let (mut log, mut delivered) = (Vec::new(), Vec::new());
            let mut position = Position::starting_at(Offset(0));
            for (now_ms, due_ms, limit) in steps.into_iter().chain([(20_000, 0, usize::MAX)]) {
                log.push(timer(due_ms, log.len() as i64));
                let before = delivered.len();
                for &it in &log[position.seen().0 as usize..] {
                    match position.arrive(it, now_ms) {
                        Arrival::Due => delivered.push(it),
                        Arrival::Pending => {}
                        Arrival::Postponed => break,
                    }
                }
                let mut due = Vec::from_iter(log.iter().copied().filter(|it| it.due_ms <= now_ms && position.is_pending(*it)));
                due.sort();
                match due.get(limit) {
                    Some(&last) => position.deliver_through(last),
                    None => position.deliver_through(Timer::end_of(now_ms)),
                }
                delivered.extend(due.into_iter().take(limit.saturating_add(1)));
                prop_assert!(delivered[before..].iter().all(|it| it.due_ms <= now_ms));
            }
            delivered.sort_by_key(|it| it.offset);
            prop_assert_eq!(delivered, log);
        }
    }
}
