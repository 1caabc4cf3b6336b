//! The log of a partition has a record at each offset from 0 to its end.

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosHistory, PartitionIndex};

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("offset gaps");
    if !history.is_completely_read {
        return findings;
    }
    let ends = history.ends.iter().zip(history.final_logs());
    for (partition, (end, log)) in (0..).map(PartitionIndex).zip(ends) {
        let mut expected = 0;
        let found = log.iter().map(|(offset, _)| *offset);
        for offset in found.chain([*end]) {
            if offset > expected {
                findings.add(|| {
                    format!("{partition}: no record at {expected}, the next one is at {offset}")
                });
            }
            expected = expected.max(offset + 1);
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::{good_run, replace_last_read};

    #[test]
    fn finds_gaps_in_the_middle_and_before_the_end() {
        let mut run = good_run();
        replace_last_read(&mut run, 1, None);
        assert_eq!(check(&run).count(), 1);
        replace_last_read(&mut run, 3, None);
        assert_eq!(check(&run).count(), 2);
    }
}
