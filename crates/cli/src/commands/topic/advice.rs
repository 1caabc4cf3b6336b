//! What the figures of a topic suggest. Pure.

use super::statistics::TopicAnalysis;
use crate::findings::CheckFinding;
use crate::findings::FindingSeverity::Note;

/// Fewer records say nothing about a topic.
const RECORDS_MIN: u64 = 100;

/// The most offsets in a partition, as a multiple of the average.
pub(super) fn skew(offsets: &[u64]) -> Option<f64> {
    let total = offsets.iter().sum::<u64>() as f64;
    let most = offsets.iter().max().filter(|_| total > 0.0)?;
    Some(*most as f64 * offsets.len() as f64 / total)
}

/// `offsets` are those that each partition has received in the same period.
pub(super) fn advise(found: &TopicAnalysis, offsets: &[u64]) -> Vec<CheckFinding> {
    let mut advice = Vec::new();
    if found.records < RECORDS_MIN {
        return advice;
    }
    let (records, partitions) = (found.records as f64, offsets.len() as u64);
    if let Some(skew @ 1.5..) = skew(offsets) {
        let hot = found
            .top_keys
            .first()
            .filter(|it| it.records as f64 * partitions as f64 >= records);
        let next = match hot {
            _ if found.without_key == 0 && found.distinct_keys < partitions => {
                "there are fewer keys than partitions: choose a key with more distinct values"
            }
            Some(_) => {
                "one key has at least as many records as an average partition, so more partitions do not help: \
                 choose a key with more distinct values"
            }
            None => {
                "check the producers' partitioner; another possible cause is that some partitions were added \
                 later and so have fewer records"
            }
        };
        advice.push(Note.finding(
            "skew",
            format!(
                "the busiest partition has received {skew:.1} times the average number of records"
            ),
            next,
        ));
    }
    let stored_per_batch = found.stored_bytes / found.batches;
    if records / (found.batches as f64) < 2.0 && stored_per_batch < 4096 {
        advice.push(Note.finding(
            "small-batches",
            "most batches have a single record, which adds overhead on the brokers",
            "set linger.ms=5 or higher in the producers, so that they send larger batches",
        ));
    }
    if let Some(share @ ..0.7) = found.zstd_share {
        advice.push(Note.finding(
            "compression",
            format!(
                "zstd would save {:.0} % of disk space and network traffic",
                (1.0 - share) * 100.0
            ),
            "set compression.type=zstd in the producers",
        ));
    }
    advice
}

#[cfg(test)]
mod tests {
    use super::super::statistics::FrequentKey;
    use super::*;

    #[test]
    fn only_what_stands_out_gets_advice() {
        let mut found = TopicAnalysis {
            records: 1_000,
            batches: 10,
            distinct_keys: 500,
            zstd_share: Some(0.9),
            ..TopicAnalysis::default()
        };
        assert_eq!(advise(&found, &[480, 520]), []);
        assert!(
            advise(&found, &[100, 900])[0]
                .next_step
                .contains("partitioner")
        );
        found.top_keys.push(FrequentKey {
            key: "hot".to_owned(),
            records: 800,
            partition: 1,
        });
        (found.batches, found.zstd_share) = (900, Some(0.25));
        let advice = advise(&found, &[100, 900]);
        assert!(advice[0].next_step.contains("one key"));
        assert_eq!(advice[1].check, "small-batches");
        assert_eq!(
            advice[2].reason,
            "zstd would save 75 % of disk space and network traffic"
        );
        assert_eq!((skew(&[0, 0]), skew(&[100, 900])), (None, Some(1.8)));
    }
}
