//! Decides how much the group monitor does in each pass. Pure.
//!
//! A pass visits the groups that were woken. A check is a pass that visits all groups that are not idle, and determines their
//! in-sync replicas. Both become rarer as they become longer, so that they take a bounded share of the CPU time.

use std::time::Duration;

/// Two checks are at least this many passes apart.
const PASSES_PER_CHECK: u32 = 10;
/// While many groups are not idle, there is one pass for this many of them between two checks, ...
const ACTIVE_GROUPS_PER_PASS: usize = 100;
/// ... up to this many passes.
const PASSES_PER_CHECK_MAX: u32 = 200;
/// Every so many passes, all groups are checked, whether or not anything woke them, ...
const PASSES_PER_FULL_CHECK: u32 = 400;
/// ... and the interval grows in proportion above this number of groups.
const GROUPS_PER_FULL_CHECK: usize = 5_000;
/// So many passes after a broker has returned, the commit indexes that it has not acknowledged are announced again: it needs
/// a while to open its replicas.
const PASSES_AFTER_RETURN: [u32; 3] = [40, 400, 1_600];
/// Events within this time after an early pass was requested are handled together.
const EARLY_PASS_DELAY: Duration = Duration::from_millis(5);
/// Each election requests early passes, and each pass plans for all leaderless groups. The delay therefore grows by its initial
/// value for this many of them, ...
const LEADERLESS_PER_DELAY: usize = 400;
/// ... up to this limit.
const EARLY_PASS_DELAY_MAX: Duration = Duration::from_millis(25);

/// What a pass does besides visiting the groups that were woken. An early pass does none of it.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct PassDuties {
    pub(super) checks: bool,
    /// The check includes the idle groups.
    pub(super) wakes_all: bool,
    pub(super) repeats_commits: bool,
}

/// Counts the regular passes.
#[derive(Debug, Default)]
pub(super) struct PassSchedule {
    passes: u32,
    /// The pass of the last check, and the number of passes from it to the next one.
    check_pass: u32,
    check_interval: u32,
    /// The pass in which a broker has last come alive.
    return_pass: u32,
}

impl PassSchedule {
    pub(super) fn next_pass(&mut self, groups: usize) -> PassDuties {
        let factor = u32::try_from(groups / GROUPS_PER_FULL_CHECK).unwrap_or(u32::MAX);
        let interval = PASSES_PER_FULL_CHECK.saturating_mul(factor.max(1));
        let is_full = self.passes.is_multiple_of(interval);
        self.passes = self.passes.wrapping_add(1);
        let since = |pass| self.passes.wrapping_sub(pass);
        let repeats_commits = PASSES_AFTER_RETURN.contains(&since(self.return_pass));
        let wakes_all = is_full || repeats_commits;
        PassDuties {
            checks: wakes_all || since(self.check_pass) >= self.check_interval,
            wakes_all,
            repeats_commits,
        }
    }

    /// A check has visited this many groups.
    pub(super) fn checked(&mut self, groups: usize) {
        self.check_pass = self.passes;
        self.check_interval = check_interval(groups);
    }

    pub(super) fn broker_returned(&mut self) {
        self.return_pass = self.passes;
    }

    /// A broker's death has woken this many groups, and the passes that follow visit them all. The next check waits as if
    /// the last one had been that long, so that it does not compete with the elections.
    pub(super) fn broker_died(&mut self, groups: usize) {
        self.check_interval = check_interval(groups);
    }
}

fn check_interval(groups: usize) -> u32 {
    let passes = u32::try_from(groups / ACTIVE_GROUPS_PER_PASS).unwrap_or(u32::MAX);
    passes.clamp(PASSES_PER_CHECK, PASSES_PER_CHECK_MAX)
}

/// How long an early pass waits for further events while this many groups have no leader.
pub(super) fn early_pass_delay(leaderless: usize) -> Duration {
    let factor = u32::try_from(leaderless / LEADERLESS_PER_DELAY + 1).unwrap_or(u32::MAX);
    (EARLY_PASS_DELAY * factor).min(EARLY_PASS_DELAY_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A schedule long after the last return of a broker.
    fn after_check_of(groups: usize) -> PassSchedule {
        let mut schedule = PassSchedule {
            passes: 2_001,
            ..PassSchedule::default()
        };
        schedule.checked(groups);
        schedule
    }

    #[test]
    fn checks_of_many_groups_are_further_apart() {
        for (groups, expected) in [(0, 10), (1_000, 10), (5_000, 50), (90_000, 200)] {
            let mut schedule = after_check_of(groups);
            let next = (1..500).find(|_| schedule.next_pass(0).checks);
            assert_eq!(next, Some(expected), "{groups} groups");
        }
    }

    #[test]
    fn any_number_of_deaths_postpones_a_check_only_once() {
        let mut schedule = after_check_of(0);
        let next = (1..500).find(|_| {
            schedule.broker_died(5_000);
            schedule.next_pass(0).checks
        });
        assert_eq!(next, Some(50));
    }

    #[test]
    fn all_groups_are_checked_regularly_and_after_a_broker_has_returned() {
        let mut schedule = after_check_of(0);
        schedule.next_pass(0);
        schedule.broker_returned();
        let passes = (1..500).map(|number| (number, schedule.next_pass(0)));
        let full = passes.filter(|(_, it)| it.checks && it.wakes_all);
        let full = Vec::from_iter(full.map(|(number, it)| (number, it.repeats_commits)));
        assert_eq!(full, [(40, true), (399, false), (400, true)]);
    }

    #[test]
    fn early_passes_are_further_apart_while_many_groups_have_no_leader() {
        let delays = [0, 399, 800, 50_000].map(|it| early_pass_delay(it).as_millis());
        assert_eq!(delays, [5, 5, 15, 25]);
    }
}
