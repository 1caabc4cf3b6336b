//! Within a session, a reader receives the offsets of a partition without going back and without
//! gaps.

use std::collections::BTreeMap;

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosEvent, ChaosHistory, PartitionIndex, ReaderId};

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("nonmonotonic polls");
    let mut last: BTreeMap<(ReaderId, PartitionIndex), (u16, i64)> = BTreeMap::new();
    for (index, event) in history.events.iter().enumerate() {
        let ChaosEvent::Read {
            reader,
            session,
            partition,
            offset,
            ..
        } = *event
        else {
            continue;
        };
        let before = last.insert((reader, partition), (session, offset));
        if let Some((same, before)) = before
            && same == session
            && offset != before + 1
        {
            findings.add(|| {
                let during = history.circumstances(index);
                format!("{partition}: {reader} received {offset} after {before} ({during})")
            });
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::{PARTITION, READER, good_run, read, record};

    #[test]
    fn finds_repeated_and_skipped_offsets_within_a_session() {
        let mut run = good_run();
        let again = |session| ChaosEvent::Read {
            reader: READER,
            session,
            partition: PARTITION,
            offset: 0,
            record: record(0),
        };
        run.events.push(again(1));
        assert_eq!(check(&run).count(), 0);
        run.events.push(again(1));
        assert_eq!(check(&run).count(), 1);
        run.events.push(read(READER, 1, record(1)));
        run.events.push(read(READER, 3, record(3)));
        assert_eq!(check(&run).count(), 2);
    }
}
