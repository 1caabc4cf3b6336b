//! The parameters of a run, from the environment.

use std::time::Duration;

use ottla_platform::seed::Random;

use crate::faults::chaos::fault::FaultSet;

/// The default duration of the faults.
const DEFAULT_SECONDS: u64 = 12;
/// Runs that are shorter have short faults.
const SHORT_RUN: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug)]
pub(crate) struct ChaosPlan {
    pub(crate) nemesis: FaultSet,
    pub(crate) seed: u64,
    /// How long faults are injected.
    pub(crate) duration: Duration,
}

impl ChaosPlan {
    /// Reads `OTTLA_CHAOS_SECONDS` and `OTTLA_CHAOS_SEED`.
    pub(crate) fn new(nemesis: FaultSet) -> ChaosPlan {
        let seconds = number("OTTLA_CHAOS_SECONDS").unwrap_or(DEFAULT_SECONDS);
        ChaosPlan {
            nemesis,
            seed: number("OTTLA_CHAOS_SEED").unwrap_or_else(|| Random::from_system().next_u64()),
            duration: Duration::from_secs(seconds),
        }
    }

    /// Whether the run has short faults.
    pub(crate) fn is_brief(&self) -> bool {
        self.duration < SHORT_RUN
    }
}

/// The nemesis that `OTTLA_CHAOS_NEMESIS` selects, if it is set.
pub(crate) fn requested_nemesis() -> Option<FaultSet> {
    let name = std::env::var("OTTLA_CHAOS_NEMESIS").ok()?;
    let found = FaultSet::NAMED.into_iter().find(|one| one.name() == name);
    Some(found.unwrap_or_else(|| panic!("OTTLA_CHAOS_NEMESIS={name} is unknown")))
}

fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    let number = text.parse();
    Some(number.unwrap_or_else(|_| panic!("{name}={text} is not a number")))
}
