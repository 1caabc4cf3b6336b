//! An acknowledged record is in the log at the end, at the offset of the acknowledgement.

use std::collections::BTreeSet;

use super::CheckFindings;
use crate::faults::chaos::history::{ChaosEvent, ChaosHistory, RecordId};

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("lost writes");
    if !history.is_completely_read {
        return findings;
    }
    let logs = history.final_logs();
    let mut without_offset = Vec::new();
    for (index, event) in history.events.iter().enumerate() {
        match *event {
            ChaosEvent::Acknowledged {
                partition,
                record,
                offset,
            } => {
                let log = &logs[partition.index()];
                let found = log.binary_search_by_key(&offset, |(offset, _)| *offset);
                let found = found.ok().map(|at| log[at].1);
                if found != Some(record) {
                    findings.add(|| {
                        let found = found.map_or("nothing".to_owned(), |found| found.to_string());
                        let during = history.circumstances(index);
                        format!("{partition}: {record} was acknowledged at {offset}, where the log has {found} ({during})")
                    });
                }
            }
            ChaosEvent::AcknowledgedWithoutOffset { partition, record } => {
                without_offset.push((index, partition, record));
            }
            ChaosEvent::Read { .. }
            | ChaosEvent::ListOffsetsStarted { .. }
            | ChaosEvent::ListOffsetsCompleted { .. } => {}
        }
    }
    if without_offset.is_empty() {
        return findings;
    }
    let found: Vec<BTreeSet<RecordId>> = logs
        .iter()
        .map(|log| log.iter().map(|(_, record)| *record).collect())
        .collect();
    for (index, partition, record) in without_offset {
        if !found[partition.index()].contains(&record) {
            findings.add(|| {
                let during = history.circumstances(index);
                format!("{partition}: {record} was acknowledged but is not in the log ({during})")
            });
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::{PARTITION, good_run, record, replace_last_read};

    #[test]
    fn finds_a_lost_record() {
        let mut run = good_run();
        replace_last_read(&mut run, 3, None);
        assert_eq!(check(&run).count(), 1);
    }

    #[test]
    fn finds_a_record_at_another_offset() {
        let mut run = good_run();
        replace_last_read(&mut run, 3, Some(record(2)));
        replace_last_read(&mut run, 2, Some(record(3)));
        assert_eq!(check(&run).count(), 2);
    }

    #[test]
    fn searches_for_a_record_acknowledged_without_an_offset() {
        let mut run = good_run();
        let acknowledged = |record| ChaosEvent::AcknowledgedWithoutOffset {
            partition: PARTITION,
            record,
        };
        run.events.push(acknowledged(record(1)));
        assert_eq!(check(&run).count(), 0);
        run.events.push(acknowledged(RecordId::new(0, 2)));
        assert_eq!(check(&run).count(), 1);
    }
}
