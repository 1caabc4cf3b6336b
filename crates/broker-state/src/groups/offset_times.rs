//! When the offsets of a replica were committed, by this broker's clock. Pure.
//!
//! The high watermark is sampled, which gives a period for each offset. The periods are longer for older offsets, because
//! their number is limited.

use ottla_protocol::Offset;

const SPANS_MAX: usize = 32;

/// The offsets from the end of the previous span up to `end` were committed between the two times.
#[derive(Clone, Copy, Debug)]
struct OffsetSpan {
    end: Offset,
    after_ms: i64,
    by_ms: i64,
}

#[derive(Clone, Debug)]
pub(super) struct OffsetTimes {
    /// The high watermark and the time of the first sample.
    first: (Offset, i64),
    spans: Vec<OffsetSpan>,
    sampled_ms: i64,
}

impl OffsetTimes {
    pub(super) fn new(high_watermark: Offset, now_ms: i64) -> OffsetTimes {
        OffsetTimes {
            first: (high_watermark, now_ms),
            spans: Vec::new(),
            sampled_ms: now_ms,
        }
    }

    fn end(&self) -> Offset {
        self.spans.last().map_or(self.first.0, |it| it.end)
    }

    /// The high watermark was still the same at this time.
    pub(super) fn unchanged_at(self, sampled_ms: i64) -> OffsetTimes {
        OffsetTimes { sampled_ms, ..self }
    }

    pub(super) fn sample(&mut self, high_watermark: Offset, now_ms: i64) {
        if high_watermark < self.end() || now_ms < self.sampled_ms {
            *self = OffsetTimes::new(high_watermark, now_ms);
        } else if high_watermark > self.end() {
            self.spans.push(OffsetSpan {
                end: high_watermark,
                after_ms: self.sampled_ms,
                by_ms: now_ms,
            });
        }
        self.sampled_ms = now_ms;
        if self.spans.len() > SPANS_MAX {
            // The two neighbours are joined whose period is the shortest for its age.
            let error = |at: &usize| {
                let (older, newer) = (self.spans[at - 1], self.spans[*at]);
                (newer.by_ms - older.after_ms) * 1_000 / (now_ms - older.after_ms).max(1)
            };
            let at = (1..self.spans.len()).min_by_key(error).unwrap_or(1);
            self.spans[at].after_ms = self.spans[at - 1].after_ms;
            self.spans.remove(at - 1);
        }
    }

    /// When a record was committed. That is its timestamp if the samples allow it, and otherwise an estimate. For a record from
    /// before the first sample, they only give the latest possible time.
    pub(super) fn committed_ms(&self, offset: Offset, timestamp: Option<i64>, now_ms: i64) -> i64 {
        if offset < self.first.0 {
            return timestamp.unwrap_or(i64::MAX).min(self.first.1);
        }
        let at = self.spans.partition_point(|it| it.end <= offset);
        let Some(span) = self.spans.get(at) else {
            return timestamp.unwrap_or(now_ms).max(self.sampled_ms).min(now_ms);
        };
        let start = at
            .checked_sub(1)
            .map_or(self.first.0, |it| self.spans[it].end);
        let share = (offset - start + 1) as f64 / (span.end - start) as f64;
        let estimate = span.after_ms + ((span.by_ms - span.after_ms) as f64 * share) as i64;
        let possible = timestamp.filter(|it| (span.after_ms..=span.by_ms).contains(it));
        possible.unwrap_or(estimate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_or_missing_timestamp_is_replaced_by_an_estimate() {
        const DAY_MS: i64 = 86_400_000;
        // From offset 100 on, one record is committed in each second of a day.
        let mut times = OffsetTimes::new(Offset(100), DAY_MS);
        for second in (10..=86_400).step_by(10) {
            times.sample(Offset(100 + second), DAY_MS + second * 1_000);
        }
        assert_eq!(times.spans.len(), SPANS_MAX);
        let at =
            |offset, timestamp| times.committed_ms(Offset(offset), timestamp, 2 * DAY_MS + 500);
        for second in [0, 1, 600, 50_000, 86_399] {
            let real_ms = DAY_MS + second * 1_000 + 500;
            assert_eq!(at(100 + second, Some(real_ms)), real_ms);
            for wrong in [None, Some(0), Some(3 * DAY_MS)] {
                assert!(at(100 + second, wrong).abs_diff(real_ms) <= 1_000);
            }
        }
        assert_eq!([at(5, Some(7)), at(5, Some(3 * DAY_MS))], [7, DAY_MS]);
        assert_eq!(at(86_500, Some(0)), 2 * DAY_MS);
    }

    #[test]
    fn a_quiet_time_does_not_age_the_next_record() {
        let mut times = OffsetTimes::new(Offset(0), 0);
        times.sample(Offset(0), 3_600_000);
        times.sample(Offset(1), 3_610_000);
        assert_eq!(times.committed_ms(Offset(0), Some(0), 3_610_000), 3_610_000);
    }
}
