//! Random runs of the group coordinator with members of consumer and streams groups, and classic ones
//! among them, which send anything at any time, while topics change and leaders are lost. Nothing
//! panics, the log always replays to the same state, and nothing has two owners. Once the members
//! follow the protocol their groups become stable, and when they are gone nothing of them is left.
#![expect(clippy::unwrap_used, reason = "a test may fail where it stands")]

mod requests;
mod simulation;

use ottla_statemachine::harness::run_consecutive_seeds;
use simulation::ModernSimulation;

/// Steps with faults in each run.
const STEPS: u64 = 150;

/// `OTTLA_MODERN_GROUPS_STEPS` and `OTTLA_MODERN_GROUPS_SEED` set the number of steps and the first seed.
#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "a proof has no other way to tell a test"
)]
fn nothing_has_two_owners_groups_become_stable_and_nothing_leaks() {
    let variable = |name: &str| std::env::var(name).ok();
    run_consecutive_seeds("OTTLA_MODERN_GROUPS", (STEPS, 9_000), variable, |seed| {
        let mut world = ModernSimulation::new(seed);
        world.run_with_faults(STEPS);
        world.run_without_faults();
        world.assert_stable();
        world.assert_nothing_stays();
    });
}
