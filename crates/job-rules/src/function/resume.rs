//! Where a stateful function continues, so that it applies no record twice and omits none.
//!
//! The position and the results are committed together, but a restore or a failover brings back the source, the target and
//! the position from different moments. So each result has a [`SourceStamp`], and the position has a [`StateMark`]. If the
//! mark still describes the target, the position is true. Otherwise the newest result gives the position, provided that the
//! source still has the record from which that result has come.

use std::cmp::Ordering;
use std::fmt;
use std::ops::{Range, RangeInclusive};

use ottla_protocol::Offset;
use ottla_protocol::records::{Record, RecordHeader};

/// Its value is `OFFSET:FINGERPRINT`, where the fingerprint is a CRC-32C of the timestamp, key and value, in hexadecimal.
pub(crate) const HEADER: &str = "ottla-source";

/// The record of the source from which a result has come.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct SourceStamp {
    pub offset: Offset,
    fingerprint: u32,
}

/// What a partition of the target was like when a position was committed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StateMark {
    /// The position itself. The committed offset is lowered if the source loses its end.
    pub next: Offset,
    /// The target's log start offset, or [`Offset::MAX`] if retention may raise that.
    pub start: Offset,
    /// The offset of the newest result in the target, or −1.
    pub last: Offset,
    /// Whether compaction can remove that result.
    pub is_tombstone: bool,
}

/// A partition of the target in which no transaction is open.
#[derive(Clone, Debug)]
pub struct TargetEnd {
    pub offsets: Range<Offset>,
    pub newest: Option<Record>,
    pub has_retention: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Resumption {
    /// The committed position is true.
    Unchanged,
    /// The function continues at this offset, with an empty state.
    Empty(Offset),
    /// It continues at `next` if the source passes [`check_source`].
    After { stamp: SourceStamp, next: Offset },
}

/// Why the state cannot be trusted.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum StateConflict {
    #[error("its newest record was not written by a stateful function")]
    Foreign,
    #[error("it has been trimmed")]
    Trimmed,
    #[error("it has lost its records, or has been created again")]
    Lost,
    #[error(
        "the function's position is missing, and its newest results may have been removed by compaction"
    )]
    UnknownPosition,
    #[error(
        "it has the result of a record at offset {0} that the source does not have, as after a failover or a restore"
    )]
    SourceDiffers(Offset),
    #[error(
        "it lacks the results from offset {0} of the source on, and the source may no longer have those records"
    )]
    SourceLacks(Offset),
}

impl SourceStamp {
    pub fn of(record: &Record) -> SourceStamp {
        let parts = [record.key.as_deref(), record.value.as_deref()];
        SourceStamp::of_parts(record.offset, record.timestamp, parts)
    }

    /// `parts` are the key and the value.
    pub(crate) fn of_parts(
        offset: Offset,
        timestamp: i64,
        parts: [Option<&[u8]>; 2],
    ) -> SourceStamp {
        let first = crc32c::crc32c(&timestamp.to_be_bytes());
        SourceStamp {
            offset,
            fingerprint: parts
                .into_iter()
                .flatten()
                .fold(first, crc32c::crc32c_append),
        }
    }

    /// Replaces any header of this name that the source or the program has given the result.
    pub fn put_on(self, result: &mut Record) {
        result.headers.retain(|it| it.key != HEADER);
        result.headers.push(RecordHeader {
            key: HEADER.into(),
            value: Some(self.to_string().into()),
        });
    }

    pub fn in_result(result: &Record) -> Option<SourceStamp> {
        SourceStamp::parse(SourceStamp::text_in(result)?)
    }

    pub(crate) fn text_in(result: &Record) -> Option<&str> {
        let header = result.headers.iter().rfind(|it| it.key == HEADER)?;
        str::from_utf8(header.value.as_ref()?).ok()
    }

    pub(crate) fn parse(text: &str) -> Option<SourceStamp> {
        let (offset, fingerprint) = text.split_once(':')?;
        Some(SourceStamp {
            offset: Offset(
                offset
                    .parse()
                    .ok()
                    .filter(|it| (0..i64::MAX).contains(it))?,
            ),
            fingerprint: u32::from_str_radix(fingerprint, 16).ok()?,
        })
    }

    /// Whether the source has had this record. `found` is what it has at the offset now. A record that is gone counts only below
    /// the committed position, since retention and compaction keep the others.
    pub fn is_in_source(self, found: Option<&Record>, position: Offset) -> bool {
        found.map_or(self.offset < position, |it| SourceStamp::of(it) == self)
    }
}

impl fmt::Display for SourceStamp {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{:08x}", self.offset.0, self.fingerprint)
    }
}

impl TargetEnd {
    /// The mark for a function that continues at `next` with this state.
    pub fn mark(&self, next: Offset) -> StateMark {
        StateMark {
            next,
            start: if self.has_retention {
                Offset::MAX
            } else {
                self.offsets.start
            },
            last: self.newest.as_ref().map_or(Offset::NONE, |it| it.offset),
            is_tombstone: self.newest.as_ref().is_some_and(|it| it.value.is_none()),
        }
    }

    /// Whether the target has lost the result that the mark names, and neither retention nor compaction can be the cause.
    pub fn is_behind(&self, mark: StateMark) -> bool {
        let is_cleaned =
            self.offsets.start > mark.last || mark.is_tombstone && self.offsets.end > mark.last;
        self.mark(mark.next).last < mark.last && !is_cleaned
    }

    /// The offsets among which is that of the first record that the state lacks.
    ///
    /// `common` is the newest result whose record the source has, and `lost` is the one after it. Each comes with its offset in the
    /// target. If the two are not neighbors, compaction may have removed the results that would show where the source has changed.
    pub fn first_unapplied(
        &self,
        (position, mark): (Offset, Option<StateMark>),
        common: Option<(Offset, SourceStamp)>,
        lost: Option<(Offset, SourceStamp)>,
    ) -> RangeInclusive<Offset> {
        let is_true = |mark: &StateMark| !self.is_behind(*mark);
        let mark = mark.filter(is_true);
        // The position also counts if the target has records that no function has written.
        let applied_below = if mark.is_some()
            || common.or(lost).is_none() && self.mark(position).last >= Offset::ZERO
        {
            position
        } else {
            Offset::ZERO
        };
        let first = common
            .map_or(Offset::ZERO, |(_, it)| it.offset.next())
            .max(applied_below);
        let known = common
            .map_or(Offset::NONE, |(offset, _)| offset)
            .max(mark.map_or(Offset::NONE, |it| it.last));
        // A position that was lowered is where the source has changed.
        let is_lowered = mark.is_some_and(|it| position < it.next);
        match lost {
            Some((offset, stamp)) if !is_lowered && offset > known.saturating_add(2) => {
                first..=stamp.offset.max(first)
            }
            _ => first..=first,
        }
    }

    /// `mark` is missing if the offset was not committed by the function, but by a command.
    ///
    /// # Errors
    /// The state cannot be trusted.
    pub fn resumption(
        &self,
        position: Offset,
        mark: Option<StateMark>,
    ) -> Result<Resumption, StateConflict> {
        let (now, Range { start, end }) = (self.mark(position), self.offsets.clone());
        let after_newest = |at_least: Offset| {
            let stamp = self.newest.as_ref().and_then(SourceStamp::in_result);
            let stamp = stamp.ok_or(StateConflict::Foreign)?;
            let next = stamp.offset.next().max(at_least);
            Ok(Resumption::After { stamp, next })
        };
        let is_trimmed = !self.has_retention && start > mark.map_or(Offset::ZERO, |it| it.start);
        let Some(mark) = mark else {
            if self.newest.is_none() {
                return Ok(Resumption::Empty(position));
            }
            let found = after_newest(Offset::ZERO)?;
            // Only the marker of its transaction follows a result that is certainly the last one.
            let is_certain = end <= now.last.saturating_add(2)
                || matches!(found, Resumption::After { next, .. } if next == position);
            return match (is_trimmed, is_certain) {
                (true, _) => Err(StateConflict::Trimmed),
                (false, false) => Err(StateConflict::UnknownPosition),
                (false, true) => Ok(found),
            };
        };
        let is_behind = self.is_behind(mark);
        let position = position.min(mark.next);
        match now.last.cmp(&mark.last) {
            _ if is_trimmed => Err(StateConflict::Trimmed),
            Ordering::Greater => after_newest(Offset::ZERO),
            Ordering::Less if is_behind && self.newest.is_none() => Err(StateConflict::Lost),
            Ordering::Less if is_behind => after_newest(Offset::ZERO),
            _ if position == mark.next => Ok(Resumption::Unchanged),
            _ if self.newest.is_none() => Ok(Resumption::Empty(position)),
            _ => after_newest(position),
        }
    }
}

/// Checks the source for [`Resumption::After`]. `found` is its record at the offset of the stamp, and `whole_from` is the offset
/// from which on it has certainly lost no record.
///
/// # Errors
/// The state does not belong to this source, or cannot be completed from it.
pub fn check_source(
    (stamp, next): (SourceStamp, Offset),
    found: Option<&Record>,
    position: Offset,
    whole_from: Offset,
) -> Result<(), StateConflict> {
    if !stamp.is_in_source(found, position) {
        Err(StateConflict::SourceDiffers(stamp.offset))
    } else if next < position.min(whole_from) {
        Err(StateConflict::SourceLacks(next))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::Resumption::{After, Empty, Unchanged};
    use super::StateConflict::{
        Foreign, Lost, SourceDiffers, SourceLacks, Trimmed, UnknownPosition,
    };
    use super::*;

    fn record(offset: i64, value: &'static str) -> Record {
        Record {
            offset: Offset(offset),
            timestamp: 1,
            key: Some("k".into()),
            value: Some(value.into()),
            headers: Vec::new(),
        }
    }

    /// The newest result is at the offset `last`, and comes from the record at the offset `from`.
    fn target(offsets: Range<i64>, newest: Option<(i64, i64)>) -> TargetEnd {
        let newest = newest.map(|(last, from)| {
            let mut result = record(last, "result");
            SourceStamp::of(&record(from, "a")).put_on(&mut result);
            result
        });
        TargetEnd {
            offsets: Offset(offsets.start)..Offset(offsets.end),
            newest,
            has_retention: false,
        }
    }

    fn after(from: i64, next: i64) -> Result<Resumption, StateConflict> {
        Ok(After {
            stamp: SourceStamp::of(&record(from, "a")),
            next: Offset(next),
        })
    }

    /// The records at the offsets 18 and 19 gave no result.
    const MARK: StateMark = StateMark {
        next: Offset(20),
        start: Offset::ZERO,
        last: Offset(7),
        is_tombstone: false,
    };

    #[test]
    fn the_target_decides_unless_the_mark_describes_it() {
        for (target, position, expected) in [
            (target(0..9, Some((7, 17))), 20, Ok(Unchanged)),
            (target(0..14, Some((12, 30))), 20, after(30, 31)),
            (target(0..5, Some((3, 9))), 20, after(9, 10)),
            (target(0..9, Some((3, 9))), 20, after(9, 10)),
            (target(0..9, Some((7, 17))), 19, after(17, 19)),
            (target(0..9, Some((7, 17))), 5, after(17, 18)),
            (target(0..0, None), 20, Err(Lost)),
            (target(2..9, Some((7, 17))), 20, Err(Trimmed)),
        ] {
            assert_eq!(
                target.resumption(Offset(position), Some(MARK)),
                expected,
                "{target:?}"
            );
        }
    }

    #[test]
    fn results_that_compaction_or_retention_have_removed_are_not_made_again() {
        let deleted = Some(StateMark {
            is_tombstone: true,
            ..MARK
        });
        assert_eq!(
            target(0..9, Some((3, 9))).resumption(Offset(20), deleted),
            Ok(Unchanged)
        );
        assert_eq!(
            target(0..5, Some((3, 9))).resumption(Offset(20), deleted),
            after(9, 10)
        );
        let expired = TargetEnd {
            has_retention: true,
            ..target(9..9, None)
        };
        assert_eq!(expired.resumption(Offset(20), Some(MARK)), Ok(Unchanged));
        let mark = StateMark {
            start: expired.mark(MARK.next).start,
            ..MARK
        };
        assert_eq!(
            target(9..9, None).resumption(Offset(20), Some(mark)),
            Ok(Unchanged)
        );
    }

    #[test]
    fn an_offset_that_a_command_has_set_counts_only_for_an_empty_target() {
        let foreign = TargetEnd {
            newest: Some(record(7, "x")),
            ..target(0..8, None)
        };
        for (target, position, expected) in [
            (target(9..9, None), 4, Ok(Empty(Offset(4)))),
            (target(0..9, Some((7, 17))), 0, after(17, 18)),
            (target(0..9, Some((7, 17))), 99, after(17, 18)),
            (target(0..12, Some((7, 17))), 18, after(17, 18)),
            (target(0..12, Some((7, 17))), 0, Err(UnknownPosition)),
            (target(2..9, Some((7, 17))), 0, Err(Trimmed)),
            (foreign, 0, Err(Foreign)),
        ] {
            assert_eq!(
                target.resumption(Offset(position), None),
                expected,
                "{target:?}"
            );
        }
    }

    #[test]
    fn a_kept_state_continues_after_its_own_records_or_admits_that_it_cannot_tell() {
        let result = |last, from| Some((Offset(last), SourceStamp::of(&record(from, "a"))));
        let (ahead, behind) = (target(0..40, Some((38, 50))), target(0..5, Some((3, 9))));
        for (target, position, mark, common, lost, expected) in [
            (
                &ahead,
                20,
                Some(MARK),
                result(12, 30),
                result(14, 33),
                31..=31,
            ),
            (&ahead, 20, Some(MARK), None, result(9, 22), 20..=20),
            (&ahead, 20, Some(MARK), None, result(38, 50), 20..=50),
            (&ahead, 15, Some(MARK), None, result(38, 50), 15..=15),
            (&ahead, 0, None, None, result(38, 50), 0..=50),
            (&ahead, 99, None, result(38, 50), None, 51..=51),
            (&ahead, 5, None, None, None, 5..=5),
            (&behind, 20, Some(MARK), result(3, 9), None, 10..=10),
            (&target(0..0, None), 20, Some(MARK), None, None, 0..=0),
        ] {
            let found = target.first_unapplied((Offset(position), mark), common, lost);
            assert_eq!(found.start().0..=found.end().0, expected);
        }
    }

    #[test]
    fn the_source_must_have_the_same_record_and_all_that_are_needed_again() {
        let found = (SourceStamp::of(&record(9, "a")), Offset(10));
        let check = |value: Option<_>, position, whole_from| {
            check_source(
                found,
                value.map(|it| record(9, it)).as_ref(),
                Offset(position),
                Offset(whole_from),
            )
        };
        assert_eq!(check(Some("a"), 5, i64::MAX), Ok(()));
        assert_eq!(check(None, 20, 10), Ok(()));
        assert_eq!(check(Some("b"), 5, 0), Err(SourceDiffers(Offset(9))));
        assert_eq!(check(None, 5, 0), Err(SourceDiffers(Offset(9))));
        assert_eq!(check(None, 20, 11), Err(SourceLacks(Offset(10))));
    }

    proptest! {
        #[test]
        fn a_stamp_is_read_as_it_was_written_and_replaces_any_other(offset in 0..i64::MAX, fingerprint: u32) {
            let (stamp, mut result) = (SourceStamp { offset: Offset(offset), fingerprint }, record(0, "a"));
            SourceStamp::of(&result).put_on(&mut result);
            stamp.put_on(&mut result);
            prop_assert_eq!((SourceStamp::in_result(&result), result.headers.len()), (Some(stamp), 1));
        }
    }
}
