//! Readers receive only intact records that were sent, and no offset that they have read becomes
//! invalid.

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosEvent, ChaosHistory};

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("corrupt or unreadable");
    for words in &history.read_failures {
        findings.add(|| words.clone());
    }
    for event in &history.events {
        if let ChaosEvent::Read {
            partition,
            offset,
            record,
            ..
        } = *event
            && history
                .sent
                .get(record.producer())
                .is_none_or(|sent| record.sequence() >= *sent)
        {
            findings.add(|| format!("{partition} at {offset}: {record} was never sent"));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::history::RecordId;
    use crate::faults::chaos::judge::testing::{READER, good_run, read};

    #[test]
    fn finds_a_record_that_was_never_sent() {
        let mut run = good_run();
        run.events.push(read(READER, 4, RecordId::new(0, 2)));
        assert_eq!(check(&run).count(), 0);
        run.events.push(read(READER, 5, RecordId::new(0, 3)));
        assert_eq!(check(&run).count(), 1);
    }

    #[test]
    fn reports_read_failures() {
        let mut run = good_run();
        run.read_failures
            .push("orders-0 at 3: not whole".to_owned());
        assert_eq!(check(&run).count(), 1);
    }
}
