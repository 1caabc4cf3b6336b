//! In each partition, the records of a producer are in the order in which it sent them.

use std::collections::BTreeMap;

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosHistory, PartitionIndex, RecordId};

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("reordered");
    for (partition, log) in (0..).map(PartitionIndex).zip(history.final_logs()) {
        let mut last: BTreeMap<usize, RecordId> = BTreeMap::new();
        for (offset, record) in log {
            let before = last.insert(record.producer(), record);
            if let Some(before) = before
                && record < before
            {
                findings.add(|| format!("{partition} at {offset}: {record} is after {before}"));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::{good_run, record, replace_last_read};

    #[test]
    fn finds_reordered_records_of_a_producer() {
        let mut run = good_run();
        replace_last_read(&mut run, 1, Some(record(3)));
        replace_last_read(&mut run, 3, Some(record(1)));
        assert_eq!(check(&run).count(), 1);
    }
}
