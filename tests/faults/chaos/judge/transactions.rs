//! Transactions: a committed one is read once in each partition that it wrote to, an aborted one is
//! never read, and one with an unknown outcome is read in all of its partitions or in none.

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosHistory, ChaosTransaction};

/// Finds transactions that are only in some of their partitions.
pub(super) fn partial(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("half transactions");
    for (number, transfer, found) in final_occurrences(history) {
        let missing = transfer.partitions.iter().any(|it| found[*it] == 0);
        if missing && found.iter().any(|times| *times > 0) {
            findings.add(|| description(number, transfer, &found));
        }
    }
    findings
}

/// Finds committed transactions that are missing.
pub(super) fn lost(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("lost transactions");
    for (number, transfer, found) in final_occurrences(history) {
        if transfer.is_committed && found.iter().all(|times| *times == 0) {
            findings.add(|| description(number, transfer, &found));
        }
    }
    findings
}

/// Finds duplicated transactions.
pub(super) fn duplicated(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("transactions that are there twice");
    for (number, transfer, found) in final_occurrences(history) {
        if found.iter().any(|times| *times > 1) {
            findings.add(|| description(number, transfer, &found));
        }
    }
    findings
}

/// Finds aborted transactions that were read, at any time.
pub(super) fn aborted(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("aborted reads");
    let reads = history.committed_reads.iter();
    for number in reads.chain(history.final_transactions.iter().flatten()) {
        let transfer = history.transactions.get(*number);
        if transfer.is_none_or(|it| it.is_aborted) {
            findings.add(|| format!("transaction {number} was read: {transfer:?}"));
        }
    }
    findings
}

/// Each transaction, and how often the final reader received it, by partition.
fn final_occurrences(history: &ChaosHistory) -> Vec<(usize, &ChaosTransaction, Vec<usize>)> {
    if history.final_transactions.is_empty() {
        return Vec::new();
    }
    let mut found = vec![vec![0; history.final_transactions.len()]; history.transactions.len()];
    for (partition, numbers) in history.final_transactions.iter().enumerate() {
        for number in numbers {
            if let Some(found) = found.get_mut(*number) {
                found[partition] += 1;
            }
        }
    }
    let transfers = history.transactions.iter().enumerate().zip(found);
    let all = transfers.map(|((number, transfer), found)| (number, transfer, found));
    all.collect()
}

fn description(number: usize, transfer: &ChaosTransaction, found: &[usize]) -> String {
    format!("transaction {number} is found {found:?} times: {transfer:?}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::good_run;

    fn transfer(partitions: &[usize], is_committed: bool, is_aborted: bool) -> ChaosTransaction {
        ChaosTransaction {
            partitions: partitions.to_vec(),
            is_committed,
            is_aborted,
        }
    }

    /// A committed transaction, an aborted one, and two with an unknown outcome.
    fn run() -> ChaosHistory {
        ChaosHistory {
            transactions: vec![
                transfer(&[0, 1], true, false),
                transfer(&[0, 2], false, true),
                transfer(&[1, 2], false, false),
                transfer(&[0, 1], false, false),
            ],
            final_transactions: vec![vec![0], vec![0, 2], vec![2]],
            committed_reads: vec![0, 0, 2],
            ..good_run()
        }
    }

    fn counts(history: &ChaosHistory) -> [u64; 4] {
        [partial, lost, duplicated, aborted].map(|check| check(history).count())
    }

    #[test]
    fn complete_and_missing_transactions_are_accepted() {
        assert_eq!(counts(&run()), [0; 4]);
    }

    #[test]
    fn finds_each_kind_of_violation() {
        let mut half = run();
        half.final_transactions[2].clear();
        assert_eq!(counts(&half), [1, 0, 0, 0]);
        let mut lost = run();
        lost.final_transactions[0].clear();
        lost.final_transactions[1] = vec![2];
        assert_eq!(counts(&lost), [0, 1, 0, 0]);
        let mut twice = run();
        twice.final_transactions[1].push(0);
        assert_eq!(counts(&twice), [0, 0, 1, 0]);
        let mut aborted = run();
        aborted.committed_reads.push(1);
        assert_eq!(counts(&aborted), [0, 0, 0, 1]);
        aborted.final_transactions[0].push(1);
        aborted.final_transactions[2].push(1);
        assert_eq!(counts(&aborted), [0, 0, 0, 3]);
    }

    #[test]
    fn without_a_final_read_there_are_no_findings() {
        let mut unread = run();
        unread.final_transactions.clear();
        assert_eq!(counts(&unread), [0; 4]);
    }
}
