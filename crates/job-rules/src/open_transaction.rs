//! Notices a transaction that stays open in a job's source, and so holds back all records after it.

use std::time::Duration;

use ottla_protocol::Offset;

/// Most transactions end much sooner.
const REPORTED_AFTER: Duration = Duration::from_secs(10);

/// The first offset of the oldest open transaction, and since when it has been seen.
#[derive(Debug, Default)]
pub struct OpenTransactionWatch(Option<(Offset, Duration)>);

impl OpenTransactionWatch {
    /// Returns whether the transaction that begins at the last stable offset has been open for long.
    pub fn observe(
        &mut self,
        last_stable_offset: Offset,
        high_watermark: Offset,
        now: Duration,
    ) -> bool {
        let known = self.0.filter(|it| it.0 == last_stable_offset);
        self.0 = (last_stable_offset < high_watermark)
            .then(|| known.unwrap_or((last_stable_offset, now)));
        self.0.is_some_and(|it| now >= it.1 + REPORTED_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_transaction_that_stays_open_is_reported() {
        let mut watch = OpenTransactionWatch::default();
        let reported = [
            (5, 5, 0),
            (5, 6, 20),
            (5, 9, 29),
            (7, 9, 31),
            (7, 9, 41),
            (9, 9, 60),
        ]
        .map(|(stable, end, second)| {
            watch.observe(Offset(stable), Offset(end), Duration::from_secs(second))
        });
        assert_eq!(reported, [false, false, false, false, true, false]);
    }
}
