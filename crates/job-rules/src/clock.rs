//! The time by which records become due: the median of the brokers' wall clocks, so that one wrong clock delivers nothing
//! early. Between two readings of these clocks, it advances with this broker's monotonic clock.

use std::time::Duration;

/// With fewer than three clocks, a larger jump ahead must last for [`JUMP_TRIAL`] before it counts.
const JUMP_MICROS_MAX: i128 = 1_000_000;
const JUMP_TRIAL: Duration = Duration::from_secs(60);

/// A broker's wall clock, and this broker's monotonic clock shortly afterward.
#[derive(Clone, Copy, Debug)]
pub struct ClockReading {
    pub wall_ms: i64,
    pub at: Duration,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ClusterClock {
    /// The cluster's time minus the monotonic clock.
    offset_micros: Option<i128>,
    jumped_at: Option<Duration>,
}

impl ClusterClock {
    /// Returns `None` before the first readings.
    pub fn now_ms(&self, monotonic: Duration) -> Option<i64> {
        let micros = self.offset_micros? + monotonic.as_micros() as i128;
        Some(micros.div_euclid(1000).clamp(0, i64::MAX.into()) as i64)
    }

    /// Takes one reading from each broker that has responded, including this one.
    pub fn adjust(&mut self, readings: &[ClockReading], monotonic: Duration) {
        let mut offsets = Vec::from_iter(
            readings
                .iter()
                .map(|it| i128::from(it.wall_ms) * 1000 - it.at.as_micros() as i128),
        );
        offsets.sort_unstable();
        let Some(&median) = offsets.get(offsets.len().saturating_sub(1) / 2) else {
            return;
        };
        let is_doubtful = offsets.len() < 3
            && self
                .offset_micros
                .is_some_and(|it| median - it > JUMP_MICROS_MAX);
        if is_doubtful
            && monotonic.saturating_sub(*self.jumped_at.get_or_insert(monotonic)) < JUMP_TRIAL
        {
            return;
        }
        (self.offset_micros, self.jumped_at) = (Some(median), None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn adjusted(clock: &mut ClusterClock, seconds: u64, walls_ms: &[i64]) -> i64 {
        let at = Duration::from_secs(seconds);
        clock.adjust(
            &Vec::from_iter(walls_ms.iter().map(|&wall_ms| ClockReading { wall_ms, at })),
            at,
        );
        clock.now_ms(at).unwrap()
    }

    #[test]
    fn one_wrong_clock_among_three_has_no_effect_and_of_two_the_earlier_counts() {
        let clock = &mut ClusterClock::default();
        assert_eq!(adjusted(clock, 0, &[900_000, 5000, 5001]), 5001);
        assert_eq!(adjusted(clock, 1, &[0, 6000, 6001]), 6000);
        assert_eq!(adjusted(clock, 2, &[900_000, 7000]), 7000);
    }

    #[test]
    fn a_single_clock_is_believed_at_once_if_it_goes_back_and_after_a_minute_if_it_jumps_ahead() {
        let clock = &mut ClusterClock::default();
        assert_eq!(adjusted(clock, 0, &[5000]), 5000);
        assert_eq!(adjusted(clock, 1, &[900_000]), 6000);
        assert_eq!(adjusted(clock, 60, &[959_000]), 65_000);
        assert_eq!(adjusted(clock, 61, &[960_000]), 960_000);
        assert_eq!(adjusted(clock, 62, &[100]), 100);
    }
}
