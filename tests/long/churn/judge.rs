//! Checks a history: no partition owned twice, none unowned for too long, no commit accepted after
//! the end of a session, no committed offset lost, no record skipped. Pure.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use ottla_tests::group_member::SESSION;

use crate::churn::history::{Event, History, Ownership};

/// Two members may fall silent at a time, and a classic group may wait for one after the other. The
/// rest is for the rebalance on a busy machine.
const UNOWNED_MAX: Duration = Duration::from_secs(2 * SESSION.as_secs() + 10);

/// What a history shows.
#[derive(Default)]
pub(crate) struct Verdict {
    pub(crate) wrong: Vec<String>,
    records: usize,
    commits: usize,
    ownerships: usize,
    late_commits_rejected: usize,
    longest_unowned: Duration,
}

pub(crate) fn judge(history: &History) -> Verdict {
    let mut verdict = Verdict::default();
    let mut ownerships = Vec::new();
    for life in &history.lives {
        match life.ownerships() {
            Ok(of_life) => ownerships.extend(of_life),
            Err(wrong) => verdict.wrong.push(wrong),
        }
    }
    ownerships.sort_by_key(|one| one.time.start);
    verdict.ownerships = ownerships.len();
    for partition in 0..history.ends.len() {
        let of_partition = ownerships.iter().filter(|one| one.partition == partition);
        let of_partition: Vec<&Ownership> = of_partition.collect();
        verdict.check_one_owner(&of_partition);
        verdict.check_some_owner(partition, &of_partition, &history.watched);
        verdict.check_commits_kept(partition, &of_partition, history);
    }
    verdict.check_late_commits(history);
    verdict.check_all_read(history);
    verdict
}

/// The number of records that were read for the first time in each whole second that was watched.
pub(crate) fn records_by_second(history: &History) -> Vec<usize> {
    let Range { start, end } = history.watched;
    let second = |at: Duration| usize::try_from(at.checked_sub(start)?.as_secs()).ok();
    let mut counts = vec![0; second(end).unwrap_or(0)];
    for at in history.first_reads().into_values() {
        if let Some(count) = second(at).and_then(|index| counts.get_mut(index)) {
            *count += 1;
        }
    }
    counts
}

impl Verdict {
    fn check_one_owner(&mut self, ownerships: &[&Ownership]) {
        let mut taken_until = (Duration::ZERO, "");
        for one in ownerships {
            let Some(time) = one.exclusive() else {
                continue;
            };
            let (name, (until, other)) = (one.life.name.as_str(), taken_until);
            if time.start < until {
                self.wrong.push(format!(
                    "owned twice: {name} got partition {} at {:?}, {other} had it until {until:?}",
                    one.partition, time.start
                ));
            }
            taken_until = taken_until.max((time.end, name));
        }
    }

    fn check_some_owner(
        &mut self,
        partition: usize,
        ownerships: &[&Ownership],
        watched: &Range<Duration>,
    ) {
        let mut served_until = watched.start;
        let served = ownerships.iter().map(|one| one.served());
        for time in served.chain(std::iter::once(watched.end..watched.end)) {
            let unowned = time.start.min(watched.end).saturating_sub(served_until);
            if unowned > UNOWNED_MAX {
                self.wrong.push(format!(
                    "unowned: partition {partition} for {unowned:?} from {served_until:?} on"
                ));
            }
            self.longest_unowned = self.longest_unowned.max(unowned);
            served_until = served_until.max(time.end);
        }
    }

    /// Each owner goes on at the offsets that were acknowledged before it came, or later.
    fn check_commits_kept(
        &mut self,
        partition: usize,
        ownerships: &[&Ownership],
        history: &History,
    ) {
        let reports = history.reports().filter(|one| one.partition == partition);
        let commits: Vec<(Duration, i64)> = reports
            .filter_map(|report| match report.event {
                Event::Committed { offset, .. } => Some((report.at, offset)),
                _ => None,
            })
            .collect();
        self.commits += commits.len();
        let owners = ownerships.iter().filter(|one| one.exclusive().is_some());
        let starts =
            owners.filter_map(|one| Some((one.time.start, one.lowest_read?, &*one.life.name)));
        let at_the_end = (Duration::MAX, history.committed[partition], "the broker");
        for (since, offset, name) in starts.chain([at_the_end]) {
            let before = commits.iter().filter(|(at, _)| *at < since);
            let committed = before.map(|(_, offset)| *offset).max().unwrap_or(0);
            if offset < committed {
                self.wrong.push(format!(
                    "commit lost: {name} is at {offset} in partition {partition} after a commit of {committed}"
                ));
            }
        }
    }

    fn check_late_commits(&mut self, history: &History) {
        for life in &history.lives {
            for report in &life.reports {
                match report.event {
                    Event::Committed { began, .. } if life.is_late(report, began) => {
                        self.wrong.push(format!(
                            "late commit: {} committed partition {} at {:?}, after the end of its session",
                            life.name, report.partition, report.at
                        ));
                    }
                    Event::Rejected { began } if life.is_late(report, began) => {
                        self.late_commits_rejected += 1;
                    }
                    _ => {}
                }
            }
        }
    }

    fn check_all_read(&mut self, history: &History) {
        let read = history.first_reads();
        self.records = read.len();
        for (partition, &end) in history.ends.iter().enumerate() {
            if let Some(offset) = (0..end).find(|&offset| !read.contains_key(&(partition, offset)))
            {
                self.wrong
                    .push(format!("skipped: offset {offset} of partition {partition}"));
            }
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "records={} commits={} ownerships={} late_commits_refused={} longest_unowned_ms={} allowed_ms={} wrong={}",
            self.records,
            self.commits,
            self.ownerships,
            self.late_commits_rejected,
            self.longest_unowned.as_millis(),
            UNOWNED_MAX.as_millis(),
            self.wrong.len()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::churn::history::{Life, parse};

    /// A member that lives until second 100. Reports are `SECOND WHAT OFFSET`, for partition 0.
    fn life(reports: &str) -> Life {
        let line = |report: &str| match report.split(' ').collect::<Vec<_>>()[..] {
            [at, "read", offset] => format!("@ {at}000000 read 0 {offset}\n"),
            [at, what, offset] => format!("@ {at}000000 {what} 0 {offset} {at}000000\n"),
            [at, what] => format!("a line of the client\n@ {at}000000 {what} 0\n"),
            _ => panic!("{report}"),
        };
        Life {
            name: "member".to_owned(),
            reports: parse(&reports.split(", ").map(line).collect::<String>()).unwrap(),
            expiries: Vec::new(),
            ended: Duration::from_secs(100),
        }
    }

    /// A member that has committed the first record, and is paused from second 10 to 25.
    fn paused(afterwards: &str) -> Life {
        let mut life = life(&format!(
            "0 assigned, 1 read 0, 2 committed 1, {afterwards}"
        ));
        life.expiries
            .push(Duration::from_secs(10)..Duration::from_secs(25));
        life
    }

    fn leaver() -> Life {
        life("0 assigned, 1 read 0, 2 committed 1, 10 revoked")
    }

    fn successor(at: u32) -> Life {
        life(&format!("{at} assigned, {at} read 1, {at} committed 2"))
    }

    fn history(first: Life, second: Life) -> History {
        History {
            lives: vec![first, second],
            watched: Duration::ZERO..Duration::from_secs(100),
            ends: vec![2],
            committed: vec![2],
        }
    }

    #[track_caller]
    fn check(history: &History, expected: &[&str]) {
        let wrong = judge(history).wrong;
        let kinds: Vec<&str> = wrong
            .iter()
            .filter_map(|one| one.split(':').next())
            .collect();
        assert_eq!(kinds, expected, "{wrong:?}");
    }

    #[test]
    fn a_partition_is_handed_over_only_after_it_was_revoked() {
        check(&history(leaver(), successor(11)), &[]);
        check(&history(leaver(), successor(9)), &["owned twice"]);
    }

    #[test]
    fn a_paused_member_owns_its_partitions_until_its_session_can_have_ended() {
        check(&history(paused("26 revoked"), successor(18)), &[]);
        check(
            &history(paused("26 revoked"), successor(12)),
            &["owned twice"],
        );
    }

    #[test]
    fn an_assignment_that_waited_for_a_paused_member_is_excused_only_briefly() {
        check(
            &history(paused("25 assigned, 26 revoked"), successor(18)),
            &[],
        );
        check(
            &history(paused("25 assigned, 50 revoked"), successor(18)),
            &["owned twice"],
        );
    }

    #[test]
    fn a_partition_without_a_working_owner_is_found() {
        check(&history(leaver(), successor(40)), &["unowned"]);
        check(&history(paused("26 revoked"), successor(40)), &["unowned"]);
        let gives_up = life("11 assigned, 12 read 1, 13 revoked");
        check(&history(leaver(), gives_up), &["unowned"]);
    }

    #[test]
    fn a_commit_after_the_session_has_to_be_refused() {
        let rejected = history(paused("26 refused 1, 27 revoked"), successor(18));
        check(&rejected, &[]);
        assert_eq!(judge(&rejected).late_commits_rejected, 1);
        let accepted = history(paused("26 committed 1, 27 revoked"), successor(18));
        check(&accepted, &["late commit"]);
        let back = paused("26 revoked, 31 assigned, 32 committed 2");
        check(
            &history(back, life("18 assigned, 19 read 1, 30 revoked")),
            &[],
        );
    }

    #[test]
    fn a_lost_commit_is_found_at_the_next_owner_and_at_the_broker() {
        let repeats = life("11 assigned, 12 read 0, 12 read 1");
        check(&history(leaver(), repeats), &["commit lost"]);
        let mut forgotten = history(leaver(), successor(11));
        forgotten.committed = vec![1];
        check(&forgotten, &["commit lost"]);
    }

    #[test]
    fn a_skipped_record_is_found() {
        check(
            &history(leaver(), life("11 assigned, 12 read 2")),
            &["skipped"],
        );
    }

    #[test]
    fn a_read_without_an_assignment_is_found() {
        let wrong = judge(&history(leaver(), life("12 read 1"))).wrong;
        assert_eq!(wrong[0], "member read partition 0 without owning it");
    }

    #[test]
    fn a_second_with_only_repeated_records_counts_as_zero() {
        let mut history = history(
            life("0 read 0, 0 read 1"),
            life("1 read 1, 2 read 2, 3 read 3"),
        );
        history.watched.end = Duration::from_millis(3_500);
        assert_eq!(records_by_second(&history), [2, 0, 1]);
    }
}
