//! Log lines about the timeout for other brokers: one each time it has doubled, and one when it is back at its minimum.

use std::time::Duration;

use crate::peer_delays::PeerDelays;

#[derive(Debug, Default)]
pub(super) struct DelayLog {
    /// The raised timeout that was logged last.
    logged: Option<Duration>,
}

#[derive(Debug, PartialEq, Eq)]
enum TimeoutChange {
    Raised,
    Restored,
}

impl DelayLog {
    pub(super) fn check(&mut self, delays: &PeerDelays) {
        let report = delays.report();
        // A single broker waits for nobody.
        let Some((peer, response_time)) = report.slowest_peer else {
            return;
        };
        let timeout_ms = report.timeout.as_millis();
        match self.observe(report.timeout, delays.bounds().min) {
            Some(TimeoutChange::Raised) => tracing::info!(
                timeout_ms, slowest_peer = %peer, response_ms = response_time.as_millis(),
                own_stall_ms = report.own_stall.as_millis(),
                "Raised the timeout for other brokers, because the network is slow or a broker is short of CPU time"
            ),
            Some(TimeoutChange::Restored) => tracing::info!(
                timeout_ms,
                "The other brokers respond quickly again, so their timeout is back at its minimum"
            ),
            None => {}
        }
    }

    fn observe(&mut self, timeout: Duration, min: Duration) -> Option<TimeoutChange> {
        if timeout >= self.logged.unwrap_or(min).saturating_mul(2) {
            self.logged = Some(timeout);
            return Some(TimeoutChange::Raised);
        }
        let restored = self.logged.take_if(|_| timeout <= min);
        restored.map(|_| TimeoutChange::Restored)
    }
}

#[cfg(test)]
mod tests {
    use super::TimeoutChange::{Raised, Restored};
    use super::*;

    #[test]
    fn only_doublings_and_the_return_to_the_minimum_are_logged() {
        let mut log = DelayLog::default();
        for (timeout_ms, expected) in [
            (400, None),
            (700, None),
            (400, None),
            (900, Some(Raised)),
            (1_700, None),
            (1_800, Some(Raised)),
            (500, None),
            (400, Some(Restored)),
            (400, None),
        ] {
            let (timeout, min) = (
                Duration::from_millis(timeout_ms),
                Duration::from_millis(400),
            );
            assert_eq!(log.observe(timeout, min), expected, "{timeout_ms}");
        }
    }
}
