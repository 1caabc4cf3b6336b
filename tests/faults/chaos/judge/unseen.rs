//! At the end, each reader has received every acknowledged record.

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosEvent, ChaosHistory, ReaderId};

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("unseen records");
    if !history.is_completely_read {
        return findings;
    }
    for reader in (0..history.readers).map(ReaderId) {
        let received = offsets_of(history, reader);
        for event in &history.events {
            if let ChaosEvent::Acknowledged {
                partition,
                record,
                offset,
            } = *event
                && received[partition.index()].get(index_of(offset)) != Some(&true)
            {
                findings
                    .add(|| format!("{partition}: {reader} never received {record} at {offset}"));
            }
        }
    }
    findings
}

/// By partition and offset: whether the reader has received the record.
fn offsets_of(history: &ChaosHistory, reader: ReaderId) -> Vec<Vec<bool>> {
    let mut received = vec![Vec::new(); history.ends.len()];
    for event in &history.events {
        if let ChaosEvent::Read {
            reader: by,
            partition,
            offset,
            ..
        } = *event
            && by == reader
        {
            let (received, index_of) = (&mut received[partition.index()], index_of(offset));
            if received.len() <= index_of {
                received.resize(index_of + 1, false);
            }
            received[index_of] = true;
        }
    }
    received
}

fn index_of(offset: i64) -> usize {
    usize::try_from(offset).expect("offsets are not negative")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::{READER, good_run, read, record};

    #[test]
    fn finds_a_record_that_a_reader_missed() {
        let mut run = good_run();
        run.events
            .retain(|event| *event != read(READER, 2, record(2)));
        assert_eq!(check(&run).count(), 1);
    }
}
