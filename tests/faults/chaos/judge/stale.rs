//! The latest offset that a client receives is no lower than any that was known before its request:
//! from an acknowledgement, a read, or an earlier response.

use std::collections::BTreeMap;

use super::CheckFindings;
use crate::faults::chaos::fault::BROKERS;
use crate::faults::chaos::history::{ChaosEvent, ChaosHistory, PartitionIndex, broker_of_request};

/// The highest known end of a partition, and the event that proved it.
#[derive(Clone, Copy, Default)]
struct KnownEnd {
    end: i64,
    by: usize,
}

pub(super) fn check(history: &ChaosHistory) -> CheckFindings {
    let mut findings = CheckFindings::of("stale reads");
    let mut known: BTreeMap<PartitionIndex, KnownEnd> = BTreeMap::new();
    // By request: its event, and the end that was known then.
    let mut pending: BTreeMap<u64, (usize, KnownEnd)> = BTreeMap::new();
    for (index, event) in history.events.iter().enumerate() {
        let (partition, end) = match *event {
            ChaosEvent::Acknowledged {
                partition, offset, ..
            }
            | ChaosEvent::Read {
                partition, offset, ..
            } => (partition, offset + 1),
            ChaosEvent::ListOffsetsCompleted {
                partition,
                question,
                offset,
            } => {
                let (asked, least) = pending.remove(&question).unwrap_or_default();
                if offset < least.end {
                    findings.add(|| {
                        let broker = broker_of_request(question, BROKERS) + 1;
                        let (end, knew) = (least.end, history.time_of(least.by));
                        let (asked, told) = (history.time_of(asked), history.circumstances(index));
                        format!(
                            "{partition}: {end} was known as the end {knew}, broker {broker} was asked \
                             {asked} and returned {offset} {told}"
                        )
                    });
                }
                (partition, offset)
            }
            ChaosEvent::ListOffsetsStarted {
                partition,
                question,
            } => {
                let least = known.get(&partition).copied().unwrap_or_default();
                pending.insert(question, (index, least));
                continue;
            }
            ChaosEvent::AcknowledgedWithoutOffset { .. } => continue,
        };
        let before = known.entry(partition).or_default();
        if end > before.end {
            *before = KnownEnd { end, by: index };
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::chaos::judge::testing::{PARTITION, good_run};

    fn exchange(question: u64, offset: i64) -> [ChaosEvent; 2] {
        let partition = PARTITION;
        [
            ChaosEvent::ListOffsetsStarted {
                partition,
                question,
            },
            ChaosEvent::ListOffsetsCompleted {
                partition,
                question,
                offset,
            },
        ]
    }

    #[test]
    fn finds_a_response_older_than_an_earlier_acknowledgement() {
        let mut run = good_run();
        run.events.extend(exchange(0, 4));
        assert_eq!(check(&run).count(), 0);
        run.events.extend(exchange(1, 3));
        assert_eq!(check(&run).count(), 1);
    }

    #[test]
    fn a_record_acknowledged_during_the_request_may_be_missing() {
        let mut run = good_run();
        let [asked, told] = exchange(0, 0);
        run.events.insert(0, asked);
        run.events.push(told);
        assert_eq!(check(&run).count(), 0);
    }

    #[test]
    fn finds_a_response_older_than_an_earlier_response() {
        let mut run = good_run();
        run.events.extend(exchange(0, 9));
        run.events.extend(exchange(1, 8));
        assert_eq!(check(&run).count(), 1);
    }
}
