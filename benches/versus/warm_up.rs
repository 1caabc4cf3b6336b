//! Repeats a load until the brokers' figures are stable. A JVM needs about ten times as much CPU time for a request in its
//! first seconds as after it has compiled its code.

use std::time::{Duration, Instant};

use crate::brokers::ContenderBrokers;

/// The warm-up ends when this many steps in a row ...
const STABLE_STEPS: usize = 2;
/// ... have not lowered the CPU time for each operation below this part of the best earlier step.
const STABLE_ABOVE: f64 = 0.95;
const STEPS_MAX: usize = 15;
const DURATION_MAX: Duration = Duration::from_secs(120);

impl ContenderBrokers {
    /// Runs `step`, which returns the number of its operations, until the CPU time for each has stopped falling.
    pub(crate) async fn warm_up(
        &self,
        mut step: impl AsyncFnMut() -> Result<u64, String>,
    ) -> Result<(), String> {
        let (begun, mut costs) = (Instant::now(), Vec::new());
        while !is_stable(&costs) {
            if costs.len() == STEPS_MAX || begun.elapsed() > DURATION_MAX {
                println!(
                    "warning: the CPU time was still falling after {} steps of the warm-up",
                    costs.len()
                );
                break;
            }
            let (operations, usage) = self.measure(step()).await?;
            costs.push(usage.cpu.as_secs_f64() / operations.max(1) as f64);
        }
        Ok(())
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
