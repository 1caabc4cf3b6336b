//! Limits how many large requests a broker sends to the store at once.
//!
//! Requests share the connection to the store. If there are too many for its speed, all of them time out together and
//! none makes progress. So the limit starts low, rises while requests are quick, and is halved by a slow one.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::time::Instant;

const INITIAL_LIMIT: usize = 2;
/// Both are well below the timeout of a request, which is 30 s.
const QUICK: Duration = Duration::from_secs(4);
const SLOW: Duration = Duration::from_secs(15);

pub(crate) struct UploadWindow {
    state: watch::Sender<WindowState>,
    /// Held by the request that is next, so that requests start in the order of their arrival.
    queue: Mutex<()>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct WindowState {
    in_flight: usize,
    limit: usize,
}

/// A request in flight.
pub(crate) struct UploadSlot {
    window: Arc<UploadWindow>,
    started: Instant,
    has_succeeded: bool,
}

impl UploadWindow {
    pub(crate) fn new() -> Arc<UploadWindow> {
        Arc::new(UploadWindow {
            state: watch::Sender::new(WindowState {
                in_flight: 0,
                limit: INITIAL_LIMIT,
            }),
            queue: Mutex::new(()),
        })
    }

    /// Waits until another request may start.
    pub(crate) async fn enter(self: &Arc<Self>) -> UploadSlot {
        let _next = self.queue.lock().await;
        let mut changes = self.state.subscribe();
        drop(
            changes
                .wait_for(|state| state.in_flight < state.limit)
                .await,
        );
        self.state.send_modify(|state| state.in_flight += 1);
        UploadSlot {
            window: Arc::clone(self),
            started: Instant::now(),
            has_succeeded: false,
        }
    }
}

impl UploadSlot {
    pub(crate) fn succeed(mut self) {
        self.has_succeeded = true;
    }
}

impl Drop for UploadSlot {
    fn drop(&mut self) {
        let took = self.started.elapsed();
        self.window
            .state
            .send_modify(|state| state.finish(took, self.has_succeeded));
    }
}

impl WindowState {
    fn finish(&mut self, took: Duration, has_succeeded: bool) {
        if took > SLOW {
            self.limit = self.limit.div_ceil(2);
        } else if has_succeeded && took < QUICK && self.in_flight >= self.limit {
            self.limit += 1;
        }
        self.in_flight -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends parts of 8 MiB for ten minutes, at most 30 at once, over a connection that they share equally. Returns
    /// the longest time that a part took, and the final limit.
    fn send_parts(mbit_per_second: f64) -> (Duration, usize) {
        const STEP: Duration = Duration::from_millis(100);
        let mut state = WindowState {
            in_flight: 0,
            limit: INITIAL_LIMIT,
        };
        let (mut parts, mut longest) = (Vec::new(), Duration::ZERO);
        for _ in 0..6_000 {
            state.in_flight = state.in_flight.max(state.limit.min(30));
            parts.resize(state.in_flight, (67.1, Duration::ZERO));
            let sent = mbit_per_second * STEP.as_secs_f64() / parts.len() as f64;
            parts.retain_mut(|(mbit, took)| {
                (*mbit, *took) = (*mbit - sent, *took + STEP);
                longest = longest.max(*took);
                if *mbit <= 0.0 {
                    state.finish(*took, true);
                }
                *mbit > 0.0
            });
        }
        (longest, state.limit)
    }

    #[test]
    fn no_part_times_out_on_a_slow_connection_and_a_fast_one_is_not_limited() {
        for speed in [5.0, 40.0, 200.0] {
            assert!(send_parts(speed).0 < Duration::from_secs(30), "{speed}");
        }
        assert_eq!(send_parts(3.0).1, 1);
        assert!(send_parts(1_000.0).1 >= 30);
    }

    #[test]
    fn only_a_success_in_a_full_window_raises_the_limit() {
        for (in_flight, has_succeeded, expected) in [(4, true, 5), (4, false, 4), (3, true, 4)] {
            let mut state = WindowState {
                in_flight,
                limit: 4,
            };
            state.finish(Duration::ZERO, has_succeeded);
            assert_eq!(state.limit, expected);
        }
    }
}
