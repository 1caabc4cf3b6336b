//! Random runs of the group coordinator with clients that join, assign, go silent and return, while
//! commits lag and leaders are lost: the log always replays to the same state, the invariants hold,
//! and once the faults end every group becomes stable.
#![expect(clippy::unwrap_used, reason = "a test may fail where it stands")]

mod client;
mod invariants;
mod simulation;

use ottla_statemachine::harness::{TestRandom, run_consecutive_seeds};
use proptest::prelude::*;
use simulation::GroupSimulation;

/// Steps with faults in each run.
const STEPS: u64 = 400;

fn run(seed: u64) {
    let mut world = GroupSimulation::new();
    let mut random = TestRandom::new(seed);
    world.run_with_faults(&mut random, STEPS);
    world.run_without_faults(&mut random);
    world.assert_stable();
}

/// Runs consecutive seeds. `cargo xtask prove groups` sets the number of steps and the first seed.
#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "a proof has no other way to tell a test"
)]
fn invariants_hold_in_runs_of_consecutive_seeds() {
    let variable = |name: &str| std::env::var(name).ok();
    run_consecutive_seeds("OTTLA_GROUPS", (STEPS, 4_000), variable, run);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_and_groups_become_stable_after_faults(seed: u64) {
        run(seed);
    }

    #[test]
    fn the_same_seed_gives_the_same_run(seed: u64) {
        let run = || {
            let mut world = GroupSimulation::new();
            world.run_with_faults(&mut TestRandom::new(seed), 150);
            (world.machine.records().to_vec(), world.machine.state().clone())
        };
        prop_assert_eq!(run(), run());
    }
}
