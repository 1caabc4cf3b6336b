//! Keeps the producer state of all logs in a directory within a limit.
//!
//! A short-lived producer leaves an entry in each partition that it has written to, for a day by default. At the limit,
//! the logs with the most entries give up their oldest ones, so that one careless application does not affect the others.

use super::LogDir;

/// An estimate for one producer in one log, with its batches and its share of the table.
const ENTRY_BYTES: usize = 200;

impl LogDir {
    /// The estimated memory of the producer state.
    pub fn producer_memory_bytes(&self) -> usize {
        let counts = self.shared.producer_counts();
        counts.iter().map(|(each, logs)| each * logs).sum::<usize>() * ENTRY_BYTES
    }

    /// Evicts idle producers if their state takes more memory than this. Returns their number. Blocks.
    pub fn limit_producer_memory(&self, bytes_max: usize) -> usize {
        if self.producer_memory_bytes() <= bytes_max {
            return 0;
        }
        let counts = self.shared.producer_counts().into_iter();
        let counts = counts.flat_map(|(each, logs)| std::iter::repeat_n(each, logs));
        let Some(kept_max) = kept_per_log(counts.collect(), bytes_max / ENTRY_BYTES) else {
            return 0;
        };
        let mut evicted = 0;
        for log in self.shared.open_logs() {
            let producers = &mut log.inner.lock().derived.producers;
            if producers.len() > kept_max {
                evicted += producers.evict(producers.len() - kept_max);
                log.wake();
            }
        }
        self.shared.counters.record_evicted_producers(evicted);
        evicted
    }
}

/// The largest number of entries that each log may keep. Returns `None` if all can stay.
fn kept_per_log(mut counts: Vec<usize>, total_max: usize) -> Option<usize> {
    counts.sort_unstable();
    let mut left = total_max;
    for (position, count) in counts.iter().enumerate() {
        let share = left / (counts.len() - position);
        if *count > share {
            return Some(share);
        }
        left -= count;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_logs_with_the_most_producers_lose_any() {
        assert_eq!(kept_per_log(vec![], 10), None);
        assert_eq!(kept_per_log(vec![90, 0, 10], 100), None);
        assert_eq!(kept_per_log(vec![500, 0, 10], 100), Some(90));
        assert_eq!(kept_per_log(vec![500, 60, 10], 100), Some(45));
    }
}
