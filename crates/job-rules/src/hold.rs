//! When the hold on a job's backlog gives way, and how the job's configs record that it has.

use std::fmt;

use ottla_protocol::Offset;

/// Once this many partitions of a job have given way, all count as such. This bounds the size of the config.
pub const MISSED_LISTED_MAX: usize = 250;

/// What is left of a disk, or of a tenant's storage limit.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Room {
    pub left_bytes: u64,
    pub total_bytes: u64,
}

impl Room {
    pub fn is_short(self) -> bool {
        self.left_bytes < self.total_bytes / 10
    }

    /// The largest holds, without which the others keep no more than is left. There are none unless the room is short. A
    /// small hold is thus not blamed for a disk that is nearly full for other reasons.
    pub fn excess<T>(self, mut holds: Vec<(T, u64)>) -> Vec<T> {
        holds.sort_by_key(|(_, bytes)| *bytes);
        let mut kept_bytes = 0_u64;
        let fits = |(_, bytes): &(T, u64)| {
            kept_bytes = kept_bytes.saturating_add(*bytes);
            !self.is_short() || kept_bytes <= self.left_bytes
        };
        let excess = holds.into_iter().skip_while(fits);
        excess.map(|(hold, _)| hold).collect()
    }
}

/// How far a stateful function has come in time. Its states expire by this time, so that a record never loses a state by waiting.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct StateTime {
    /// The function has applied all records that its source had at this time.
    pub applied_ms: i64,
    /// A later time, and the end of the source at that time.
    awaited: Option<(i64, Offset)>,
}

impl StateTime {
    /// The source ended no later than `end` at the time `now_ms`.
    #[must_use]
    pub fn after(self, position: Offset, (now_ms, end): (i64, Offset)) -> StateTime {
        let (applied_ms, awaited) = match self.awaited {
            _ if position >= end => (now_ms, None),
            Some((then_ms, offset)) if position >= offset => (then_ms, Some((now_ms, end))),
            awaited => (self.applied_ms, awaited.or(Some((now_ms, end)))),
        };
        StateTime {
            applied_ms,
            awaited,
        }
    }
}

/// Why a hold has given way.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MissCause {
    Disk,
    Tenant,
    CompactionLag,
    Time,
}

impl MissCause {
    const ALL: [MissCause; 4] = [Self::Disk, Self::Tenant, Self::CompactionLag, Self::Time];

    /// These names are stored.
    fn name(self) -> &'static str {
        ["disk", "tenant", "compaction", "time"][self as usize]
    }

    pub fn explanation(self) -> &'static str {
        match self {
            Self::Disk => "a disk ran short of space",
            Self::Tenant => "the topic's tenant ran short of storage",
            Self::CompactionLag => "they were older than max.compaction.lag.ms",
            Self::Time => "they had been kept for longer than the job's hold time",
        }
    }
}

/// An item of the config `ottla.job.missed`, which is written as `NUMBER:OFFSET:CAUSE`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct MissedRecords {
    /// The number of the partition's status.
    pub number: i32,
    /// The job's position when the hold gave way.
    pub from: Offset,
    pub cause: MissCause,
}

impl MissedRecords {
    /// Leaves out the items that are malformed.
    pub fn parse_list(list: &str) -> Vec<MissedRecords> {
        let parse = |item: &str| {
            let mut parts = item.trim().splitn(3, ':');
            let (number, from, cause) = (parts.next()?, parts.next()?, parts.next()?);
            Some(MissedRecords {
                number: number.parse().ok()?,
                from: Offset(from.parse().ok()?),
                cause: MissCause::ALL.into_iter().find(|it| it.name() == cause)?,
            })
        };
        list.split(',').filter_map(parse).collect()
    }
}

impl fmt::Display for MissedRecords {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}:{}:{}", self.number, self.from, self.cause.name())
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_the_largest_holds_exceed_a_room_that_is_short() {
        let excess = |left_bytes| {
            let room = Room {
                left_bytes,
                total_bytes: 1000,
            };
            String::from_iter(room.excess(vec![('b', 40), ('c', 500), ('e', 0), ('a', 5)]))
        };
        assert_eq!(
            [100, 99, 45, 44, 0].map(excess),
            ["", "c", "c", "bc", "abc"]
        );
    }

    proptest! {
        #[test]
        fn a_list_of_missed_records_is_read_as_it_was_written(items in vec((any::<i32>(), 0..i64::MAX, 0..4_usize), 0..9)) {
            let all = Vec::from_iter(items.into_iter().map(|(number, from, cause)| MissedRecords {
                number,
                from: Offset(from),
                cause: MissCause::ALL[cause],
            }));
            let list = Vec::from_iter(all.iter().map(ToString::to_string)).join(",");
            prop_assert_eq!(MissedRecords::parse_list(&format!("{list},1:2,x")), all);
        }
    }

    #[test]
    fn the_time_of_a_state_follows_a_function_that_is_always_behind_and_stops_with_it() {
        let mut time = StateTime::default();
        let looks = [(0, 5), (5, 9), (8, 20), (9, 30), (9, 40), (40, 40)];
        let applied = (1..).zip(looks).map(|(now_ms, (position, end))| {
            time = time.after(Offset(position), (now_ms, Offset(end)));
            time.applied_ms
        });
        assert_eq!(Vec::from_iter(applied), [0, 1, 1, 2, 2, 6]);
    }
}
