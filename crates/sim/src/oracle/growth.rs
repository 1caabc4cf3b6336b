//! The guarantees of a topic that grows, and of the limits of a tenant.

use std::collections::{BTreeMap, BTreeSet};

use crate::growth_history::{GrowthHistory, QUIET_TIME, TENANT_PARTITIONS_MAX, WrittenRecord};
use crate::history::RunHistory;

/// An active group receives each record, and those of one key for the first time in the order in which they were written.
pub(super) fn key_order_across_growth(history: &RunHistory) -> Vec<String> {
    let growth = &history.growth;
    let (mut seen, mut newest) = (BTreeSet::new(), BTreeMap::new());
    let mut violations = Vec::new();
    for &(key, number) in growth.read.iter().filter(|it| seen.insert(**it)) {
        let newest = newest.entry(key).or_insert(number);
        let written = growth.written.get(&(key, number));
        if number < *newest && written.is_some_and(|it| !may_be_late(growth, it)) {
            violations.push(format!(
                "record {number} of key {key} was read after its record {newest}"
            ));
        }
        *newest = number.max(*newest);
    }
    let unread = growth.written.keys().find(|it| !seen.contains(it));
    violations
        .extend(unread.map(|(key, number)| format!("record {number} of key {key} was never read")));
    violations
}

/// Order is not promised for a record that was placed by the old number of partitions, and arrived after the quiet time.
fn may_be_late(growth: &GrowthHistory, record: &WrittenRecord) -> bool {
    let doubled_after = growth
        .not_grown_at
        .range(..=record.partitions)
        .map(|it| *it.1)
        .max();
    record.acknowledged_at > doubled_after.unwrap_or_default() + QUIET_TIME
}

/// A tenant never has more partitions than its limit.
pub(super) fn counts_within_limits(history: &RunHistory) -> Vec<String> {
    let counts = history
        .growth
        .tenant_partitions
        .range(TENANT_PARTITIONS_MAX + 1..);
    counts
        .map(|it| format!("a tenant with a limit of {TENANT_PARTITIONS_MAX} partitions had {it}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_tenant_above_its_limit_is_found() {
        let mut history = RunHistory::default();
        history.growth.tenant_partitions = (0..=TENANT_PARTITIONS_MAX + 1).collect();
        assert_eq!(counts_within_limits(&history).len(), 1);
    }

    #[test]
    fn a_record_that_is_overtaken_or_skipped_is_found_unless_it_was_late() {
        for (read, seconds, violations) in [
            (&[0, 1, 0][..], 11, 0),
            (&[1, 0], 11, 1),
            (&[1, 0], 15, 0),
            (&[1], 15, 1),
        ] {
            let mut history = RunHistory::default();
            let growth = &mut history.growth;
            growth.not_grown_at.insert(2, Duration::from_secs(10));
            for (number, partitions) in [(0, 2), (1, 4)] {
                let acknowledged_at = Duration::from_secs(seconds);
                growth.written.insert(
                    (7, number),
                    WrittenRecord {
                        partitions,
                        acknowledged_at,
                    },
                );
            }
            growth.read = read.iter().map(|it| (7, *it)).collect();
            assert_eq!(
                key_order_across_growth(&history).len(),
                violations,
                "{read:?}"
            );
        }
    }
}
