//! After all faults have ended, each partition accepts records and each reader receives them within
//! a time limit.

use std::time::Duration;

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosHistory, PartitionIndex, ReaderId};

pub(crate) const RECOVERY_MAX: Duration = Duration::from_secs(60);

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("stuck");
    let is_late =
        |took: &Option<u64>| took.is_none_or(|ms| u128::from(ms) > RECOVERY_MAX.as_millis());
    for recovery in &history.recoveries {
        let after = &recovery.after;
        for (partition, took) in (0..).map(PartitionIndex).zip(&recovery.writes) {
            if is_late(took) {
                findings.add(|| {
                    format!("{partition}: no record acknowledged ({took:?} ms) after {after}")
                });
            }
        }
        for (reader, partitions) in (0..).map(ReaderId).zip(&recovery.reads) {
            for (partition, took) in (0..).map(PartitionIndex).zip(partitions) {
                if is_late(took) {
                    findings.add(|| {
                        format!(
                            "{partition}: {reader} received no record ({took:?} ms) after {after}"
                        )
                    });
                }
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::good_run;

    #[test]
    fn finds_a_stuck_partition_and_a_stuck_reader() {
        let mut run = good_run();
        run.recoveries[0].writes[0] = None;
        run.recoveries[0].reads[0][0] = Some(60_001);
        assert_eq!(check(&run).count(), 2);
    }
}
