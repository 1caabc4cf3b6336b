//! What the members of a group have reported, and what was done to them. Times count from 1970.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use ottla_tests::group_member::SESSION;

/// How long before a pause the broker may have got the last heartbeat, on a busy machine.
const HEARTBEAT_AGE_MAX: Duration = Duration::from_secs(3);

/// A run of one group.
pub(crate) struct History {
    pub(crate) lives: Vec<Life>,
    /// From the first stable assignment until the input ends.
    pub(crate) watched: Range<Duration>,
    /// By partition: the end offset of the input, and the group's committed offset at the end.
    pub(crate) ends: Vec<i64>,
    pub(crate) committed: Vec<i64>,
}

/// One process of a member.
pub(crate) struct Life {
    pub(crate) name: String,
    pub(crate) reports: Vec<Report>,
    /// The pauses in which its session has ended.
    pub(crate) expiries: Vec<Range<Duration>>,
    pub(crate) ended: Duration,
}

pub(crate) struct Report {
    pub(crate) at: Duration,
    pub(crate) partition: usize,
    pub(crate) event: Event,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    Assigned,
    Revoked,
    Read { offset: i64 },
    Committed { offset: i64, began: Duration },
    Rejected { began: Duration },
}

/// A time in which a member took itself for the owner of a partition.
pub(crate) struct Ownership<'history> {
    pub(crate) life: &'history Life,
    pub(crate) partition: usize,
    pub(crate) time: Range<Duration>,
    pub(crate) lowest_read: Option<i64>,
}

impl History {
    pub(crate) fn reports(&self) -> impl Iterator<Item = &Report> {
        self.lives.iter().flat_map(|life| &life.reports)
    }

    /// When each record was read for the first time, by partition and offset.
    pub(crate) fn first_reads(&self) -> BTreeMap<(usize, i64), Duration> {
        let mut first = BTreeMap::new();
        for report in self.reports() {
            if let Event::Read { offset } = report.event {
                let at = first.entry((report.partition, offset)).or_insert(report.at);
                *at = report.at.min(*at);
            }
        }
        first
    }
}

impl Life {
    /// Its ownerships; an error if it has read a partition without one.
    pub(crate) fn ownerships(&self) -> Result<Vec<Ownership<'_>>, String> {
        let mut open: BTreeMap<usize, Ownership> = BTreeMap::new();
        let mut all = Vec::new();
        for &Report {
            at,
            partition,
            event,
        } in &self.reports
        {
            if let Event::Read { offset } = event {
                let unowned =
                    || format!("{} read partition {partition} without owning it", self.name);
                let owned = open.get_mut(&partition).ok_or_else(unowned)?;
                owned.lowest_read = Some(owned.lowest_read.unwrap_or(offset).min(offset));
            }
            if matches!(event, Event::Assigned | Event::Revoked)
                && let Some(mut ended) = open.remove(&partition)
            {
                ended.time.end = at;
                all.push(ended);
            }
            if event == Event::Assigned {
                let begun = Ownership {
                    life: self,
                    partition,
                    time: at..self.ended,
                    lowest_read: None,
                };
                open.insert(partition, begun);
            }
        }
        all.extend(open.into_values());
        Ok(all)
    }

    /// Whether a commit that began then was for an assignment from before the end of a session.
    pub(crate) fn is_late(&self, commit: &Report, began: Duration) -> bool {
        let Some(expiry) = self.expiries.iter().rfind(|expiry| expiry.end <= began) else {
            return false;
        };
        !self.reports.iter().any(|report| {
            (report.event, report.partition) == (Event::Assigned, commit.partition)
                && (expiry.end..=commit.at).contains(&report.at)
        })
    }
}

impl Ownership<'_> {
    /// The time in which no other member may own the partition: at most until the session can have
    /// ended. `None` for a short ownership just after an expiry, which may come from a response that
    /// was waiting for the paused process.
    pub(crate) fn exclusive(&self) -> Option<Range<Duration>> {
        let Range { start, end } = self.time;
        let is_stale =
            |expiry: &Range<Duration>| expiry.start <= start && end <= expiry.end + SESSION;
        let expired = self.paused().map(|at| at + SESSION - HEARTBEAT_AGE_MAX);
        (!self.life.expiries.iter().any(is_stale)).then(|| start..end.min(expired.unwrap_or(end)))
    }

    /// The time in which the member served the partition.
    pub(crate) fn served(&self) -> Range<Duration> {
        self.time.start..self.paused().unwrap_or(self.time.end)
    }

    fn paused(&self) -> Option<Duration> {
        let mut pauses = self.life.expiries.iter().map(|expiry| expiry.start);
        pauses.find(|at| self.time.contains(at))
    }
}

/// The reports in the output of a member; the format is in `ottla_tests::group_member`.
pub(crate) fn parse(log: &str) -> Result<Vec<Report>, String> {
    // A killed member may have left half a line.
    let whole_lines = log.rsplit_once('\n').map_or("", |(whole, _)| whole);
    let lines = whole_lines
        .lines()
        .filter_map(|line| line.strip_prefix("@ "));
    lines
        .map(|line| parse_report(line).ok_or_else(|| format!("not a report: {line:?}")))
        .collect()
}

fn parse_report(line: &str) -> Option<Report> {
    let time = |text: &str| text.parse().ok().map(Duration::from_micros);
    let words: Vec<&str> = line.split(' ').collect();
    let [at, what, partition, numbers @ ..] = &words[..] else {
        return None;
    };
    let event = match (*what, numbers) {
        ("assigned", []) => Event::Assigned,
        ("revoked", []) => Event::Revoked,
        ("read", [offset]) => Event::Read {
            offset: offset.parse().ok()?,
        },
        ("committed", [offset, began]) => Event::Committed {
            offset: offset.parse().ok()?,
            began: time(began)?,
        },
        ("refused", [_, began]) => Event::Rejected {
            began: time(began)?,
        },
        _ => return None,
    };
    Some(Report {
        at: time(at)?,
        partition: partition.parse().ok()?,
        event,
    })
}
