//! No record is in the logs twice, whether it was acknowledged or not.

use std::collections::BTreeMap;

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosHistory, PartitionIndex, RecordId};

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("duplicates");
    let mut seen: BTreeMap<RecordId, (PartitionIndex, i64)> = BTreeMap::new();
    for (partition, log) in (0..).map(PartitionIndex).zip(history.final_logs()) {
        for (offset, record) in log {
            if let Some((elsewhere, before)) = seen.insert(record, (partition, offset)) {
                findings.add(|| {
                    format!("{partition} at {offset}: {record} is also in {elsewhere} at {before}")
                });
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
    fn finds_a_duplicate_record() {
        let mut run = good_run();
        replace_last_read(&mut run, 2, Some(record(0)));
        assert_eq!(check(&run).count(), 1);
    }
}
