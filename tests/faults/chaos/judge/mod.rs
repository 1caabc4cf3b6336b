//! Checks a history for violated invariants. Pure. There is one file for each invariant, and one
//! for those of transactions, with tests on handmade histories.

mod corrupt;
mod died;
mod duplicate;
mod findings;
mod gaps;
mod inconsistent;
mod lost;
mod nonmonotonic;
mod reorder;
mod stale;
mod stuck;
#[cfg(test)]
mod testing;
mod transactions;
mod unseen;

pub(crate) use findings::CheckFindings;
pub(crate) use stuck::RECOVERY_MAX;

use crate::faults::chaos::history::ChaosHistory;

/// The invariants with violations; empty if there are none.
pub(crate) fn judge(history: &ChaosHistory) -> Vec<CheckFindings> {
    const INVARIANTS: [fn(&ChaosHistory) -> CheckFindings; 15] = [
        lost::check,
        duplicate::check,
        reorder::check,
        gaps::check,
        inconsistent::check,
        nonmonotonic::check,
        unseen::check,
        stale::check,
        stuck::check,
        corrupt::check,
        died::check,
        transactions::partial,
        transactions::lost,
        transactions::duplicated,
        transactions::aborted,
    ];
    let all = INVARIANTS.iter().map(|check| check(history));
    all.filter(|findings| findings.count() > 0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_good_run_has_no_findings() {
        let findings = judge(&testing::good_run());
        assert!(findings.is_empty(), "{findings:?}");
    }
}
