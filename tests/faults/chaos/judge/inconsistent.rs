//! All readers receive the same record at an offset, at any time.

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosEvent, ChaosHistory, ReaderId, RecordId};

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("inconsistent offsets");
    // By partition and offset: the first reader, and its record.
    let mut first: Vec<Vec<Option<(RecordId, ReaderId)>>> = vec![Vec::new(); history.ends.len()];
    for (index, event) in history.events.iter().enumerate() {
        let ChaosEvent::Read {
            reader,
            partition,
            offset,
            record,
            ..
        } = *event
        else {
            continue;
        };
        let first = &mut first[partition.index()];
        let place = usize::try_from(offset).expect("offsets are not negative");
        if first.len() <= place {
            first.resize(place + 1, None);
        }
        let (known, by) = *first[place].get_or_insert((record, reader));
        if known != record {
            findings.add(|| {
                let during = history.circumstances(index);
                format!("{partition} at {offset}: {reader} read {record}, {by} had read {known} ({during})")
            });
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::{READER, good_run, read, record};

    #[test]
    fn finds_a_different_record_at_an_offset_that_was_read() {
        let mut run = good_run();
        run.events.push(read(READER, 1, record(1)));
        assert_eq!(check(&run).count(), 0);
        run.events.push(read(READER, 1, record(2)));
        assert_eq!(check(&run).count(), 1);
    }
}
