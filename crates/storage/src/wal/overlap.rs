//! Which rounds of the WAL are under way, and how many may be. Pure.
//!
//! On a slow disk, a round begins without waiting for the ones before it, so that an append waits for one sync only. Rounds
//! can then end in any order, but a round counts as synced only when all earlier ones are. On a fast disk, the wait is
//! short, and more syncs would cost more CPU time than they save.

use std::collections::VecDeque;
use std::time::Duration;

use ottla_platform::planted::PlantedBug;

/// The most rounds of a write-ahead log that are under way at once. An idempotent producer has as many requests in flight.
pub const WAL_ROUNDS_MAX: usize = 5;
/// Rounds overlap while they take longer than this ...
const SLOW_ROUND: Duration = Duration::from_micros(600);
/// ... this many times in a row, so that a busy processor is not taken for a slow disk.
const SLOW_ROUNDS_MIN: u32 = 8;

/// `T` is what waits for a round.
pub(super) struct RoundOrder<T> {
    /// The rounds below this sequence number are synced.
    synced: u64,
    /// The later ones, each with whether its own sync has ended.
    open: VecDeque<(T, bool)>,
    slow_in_a_row: u32,
}

impl<T> Default for RoundOrder<T> {
    fn default() -> Self {
        RoundOrder {
            synced: 0,
            open: VecDeque::new(),
            slow_in_a_row: 0,
        }
    }
}

impl<T> RoundOrder<T> {
    pub(super) fn synced(&self) -> u64 {
        self.synced
    }

    pub(super) fn next_sequence(&self) -> u64 {
        self.synced + self.open.len() as u64
    }

    /// Whether a round may begin while this many threads are busy.
    pub(super) fn may_begin(&self, busy_threads: usize) -> bool {
        (busy_threads == 0 || self.slow_in_a_row >= SLOW_ROUNDS_MIN)
            && self.open.len() < WAL_ROUNDS_MAX
    }

    pub(super) fn begin(&mut self, waiting: T) {
        self.open.push_back((waiting, false));
    }

    /// The sync of a round has succeeded. Returns what waited for the rounds that count as synced from now on.
    pub(super) fn end(&mut self, sequence: u64, took: Duration) -> Vec<T> {
        self.slow_in_a_row = self.slow_in_a_row.saturating_add(1) * u32::from(took > SLOW_ROUND);
        for ((_, has_ended), number) in self.open.iter_mut().zip(self.synced..) {
            *has_ended |= number == sequence
                || number < sequence && PlantedBug::WalRoundOvertakes.is_active();
        }
        let count = self.open.iter().take_while(|it| it.1).count();
        self.synced += count as u64;
        self.open.drain(..count).map(|it| it.0).collect()
    }
}

#[cfg(test)]
mod tests {
    use ottla_platform::seed::Random;

    use super::*;

    const SLOW: Duration = Duration::from_millis(1);

    fn after(rounds: &[Duration]) -> RoundOrder<u64> {
        let mut order = RoundOrder::default();
        for (sequence, took) in (0..).zip(rounds) {
            order.begin(sequence);
            assert_eq!(order.end(sequence, *took), [sequence]);
        }
        order
    }

    #[test]
    fn rounds_overlap_only_while_all_recent_ones_were_slow() {
        assert!(after(&[]).may_begin(0));
        assert!(!after(&[SLOW; 7]).may_begin(1));
        assert!(after(&[SLOW; 8]).may_begin(1));
        assert!(!after(&[&[SLOW; 20][..], &[SLOW_ROUND]].concat()).may_begin(1));
    }

    #[test]
    fn a_round_counts_only_after_all_earlier_ones_in_whatever_order_they_end() {
        let (mut order, mut random) = (after(&[SLOW; 8]), Random::new(1));
        let (mut running, mut released) = (Vec::new(), Vec::from_iter(0..8));
        for _ in 0..1_000 {
            if order.may_begin(running.len()) && (running.is_empty() || random.chance(2, 3)) {
                running.push(order.next_sequence());
                order.begin(order.next_sequence());
            } else {
                let ended = running.remove(random.below(running.len() as u64) as usize);
                released.extend(order.end(ended, SLOW));
            }
            let oldest = running.first().copied().unwrap_or(order.next_sequence());
            assert_eq!(order.synced(), oldest);
            assert!(order.next_sequence() - oldest <= WAL_ROUNDS_MAX as u64);
            assert!(released.iter().copied().eq(0..oldest));
        }
    }
}
