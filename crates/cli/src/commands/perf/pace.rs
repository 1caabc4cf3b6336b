//! When each record is due.
//!
//! With a rate the schedule is fixed before the first record: a record that is held up by earlier ones is late, and
//! its latency counts from when it was due. So a stall of the cluster shows in every record that it delayed, not in
//! one (coordinated omission).

use std::time::{Duration, Instant};

#[derive(Clone, Copy, Debug)]
pub(super) struct SendSchedule {
    started: Instant,
    /// Records per second; `None`: each as soon as the one before has been sent.
    rate: Option<f64>,
}

impl SendSchedule {
    pub(super) fn start(rate: Option<f64>, now: Instant) -> Self {
        SendSchedule { started: now, rate }
    }

    pub(super) fn started(&self) -> Instant {
        self.started
    }

    /// When the record with this number is due; without a rate that is `now`.
    pub(super) fn due(&self, number: u64, now: Instant) -> Instant {
        match self.rate {
            None => now,
            Some(rate) => self.started + Duration::from_secs_f64(number as f64 / rate),
        }
    }

    /// Waits until the record with this number is due, and returns that time.
    pub(super) async fn wait(&self, number: u64) -> Instant {
        let now = Instant::now();
        let due = self.due(number, now);
        if due > now {
            tokio::time::sleep_until(due.into()).await;
        }
        due
    }
}

/// Parses a rate: a positive number of records per second.
pub(crate) fn parse_rate(text: &str) -> Result<f64, String> {
    let rate = text.parse::<f64>().ok();
    rate.filter(|rate| rate.is_finite() && *rate >= 0.001)
        .ok_or_else(|| {
            format!("\"{text}\" is not a valid rate: expected at least 0.001 records per second")
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_record_was_due_when_the_plan_says() {
        let start = Instant::now();
        let later = start + Duration::from_secs(60);
        let pace = SendSchedule::start(Some(100.0), start);
        assert_eq!(pace.due(50, later), start + Duration::from_millis(500));
        assert_eq!(SendSchedule::start(None, start).due(50, later), later);
    }

    #[test]
    fn rates_are_positive_numbers() {
        assert_eq!(parse_rate("0.5"), Ok(0.5));
        for wrong in ["", "0", "-1", "inf", "NaN", "fast"] {
            assert!(parse_rate(wrong).is_err(), "{wrong}");
        }
    }
}
