//! Repeats a load until the brokers' figures are stable. A JVM needs about ten times as much CPU time for a request in its
//! first seconds as after it has compiled its code. Its compilers need idle time for that, so the warm-up pauses for them.

use std::time::{Duration, Instant};

use crate::brokers::ContenderBrokers;

/// The warm-up ends when this many steps in a row ...
const STABLE_STEPS: usize = 2;
/// ... have not lowered the CPU time for each operation below this part of the best earlier step.
const STABLE_ABOVE: f64 = 0.95;
/// The compilers are quiet when they take less than this part of the brokers' CPU time.
const COMPILER_PART_MAX: f64 = 0.05;
/// The warm-up gives up after this many steps, unless they have been too short for the compilers to finish.
const STEPS_MAX: usize = 30;
const TOO_SHORT: Duration = Duration::from_secs(45);
const DURATION_MAX: Duration = Duration::from_secs(600);
const PAUSE_MAX: Duration = Duration::from_secs(30);
const PAUSE_CHECK_INTERVAL: Duration = Duration::from_millis(200);

impl ContenderBrokers {
    /// Runs `step`, which returns the number of its operations, until the CPU time for each has stopped falling and the
    /// compilers are quiet.
    pub(crate) async fn warm_up(
        &self,
        mut step: impl AsyncFnMut() -> Result<u64, String>,
    ) -> Result<(), String> {
        let (begun, mut costs) = (Instant::now(), Vec::new());
        loop {
            let compiled = self.compiler_time();
            let (operations, usage) = self.measure(step()).await?;
            let compiling = self.compiler_time().saturating_sub(compiled);
            let compiler_part = compiling.as_secs_f64() / usage.cpu.as_secs_f64().max(1e-9);
            costs.push(usage.cpu.as_secs_f64() / operations.max(1) as f64);
            self.wait_for_compilers().await;
            if is_stable(&costs) && compiler_part < COMPILER_PART_MAX {
                return Ok(());
            }
            let elapsed = begun.elapsed();
            if (costs.len() >= STEPS_MAX && elapsed > TOO_SHORT) || elapsed > DURATION_MAX {
                println!(
                    "warning: the brokers were not warm after {} steps; compilers took {:.0}% of the CPU time of the last one",
                    costs.len(),
                    compiler_part * 100.0
                );
                return Ok(());
            }
        }
    }

    async fn wait_for_compilers(&self) {
        let (begun, mut before) = (Instant::now(), Duration::ZERO);
        loop {
            let now = self.compiler_time();
            if now.saturating_sub(before) < PAUSE_CHECK_INTERVAL / 10 || begun.elapsed() > PAUSE_MAX
            {
                return;
            }
            before = now;
            tokio::time::sleep(PAUSE_CHECK_INTERVAL).await;
        }
    }
}

fn is_stable(costs: &[f64]) -> bool {
    let (earlier, last) = costs.split_at(costs.len().saturating_sub(STABLE_STEPS));
    let best = earlier.iter().copied().fold(f64::INFINITY, f64::min);
    !earlier.is_empty() && last.iter().all(|cost| *cost >= best * STABLE_ABOVE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warm_up_ends_after_two_steps_without_a_gain() {
        assert!(!is_stable(&[]) && !is_stable(&[100.0, 100.0]));
        assert!(is_stable(&[100.0, 97.0, 104.0]));
        assert!(!is_stable(&[900.0, 300.0, 310.0, 120.0]));
        assert!(is_stable(&[900.0, 300.0, 120.0, 118.0, 125.0]));
    }
}
