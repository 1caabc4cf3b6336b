//! No broker process ends unless it is killed or its disk fails.

use super::CheckFindings;
use crate::faults::chaos::history::ChaosHistory;

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("brokers that ended");
    for words in &history.broker_failures {
        findings.add(|| words.clone());
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::good_run;

    #[test]
    fn finds_a_broker_that_ended_by_itself() {
        let mut run = good_run();
        run.broker_failures
            .push("broker 1 ended with 101".to_owned());
        assert_eq!(check(&run).count(), 1);
    }
}
