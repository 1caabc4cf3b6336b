//! Faults of the network that last, with brokers in network namespaces and librdkafka as the client.
//!
//! `cargo xtask prove lasting` starts one of these cases. It sets `OTTLA_LASTING` to the case's name, and
//! `OTTLA_LASTING_BROKERS`, `OTTLA_CHAOS_SECONDS` and `OTTLA_CHAOS_SEED`. `OTTLA_LASTING_ONLY` lists the
//! numbers of the faults that `each` tries, and `OTTLA_CLIENT_DEBUG` is the producers' setting `debug`. The simulator's workload `lasting` makes the same
//! demands in every test run.
#![allow(clippy::print_stdout, reason = "the test prints its results")]

#[cfg(feature = "rdkafka")]
mod cases;
#[cfg(feature = "rdkafka")]
mod clients;
#[cfg(feature = "rdkafka")]
mod load;
#[cfg(feature = "rdkafka")]
mod site;

use libtest_mimic::Completion;
use ottla_tests::Suite;

use crate::faults::chaos::fault::FaultSet;
use crate::faults::chaos::namespaces;

const CASES: [&str; 3] = ["each", "random", "upgrade"];

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]).at_once(1);
    let requested = std::env::var("OTTLA_LASTING").ok();
    for name in CASES {
        if requested.as_deref() != Some(name) {
            let reason = format!("a long test of its own: cargo xtask prove lasting {name}");
            suite.with_outcome(&[], name, move || Ok(Completion::ignored_with(&reason)));
            continue;
        }
        let needs = FaultSet::Partition;
        let ready = namespaces::missing(needs).map_or_else(|| namespaces::enter(needs), Err);
        suite.with_outcome(&[], name, move || {
            ready.and_then(|()| run(name))?;
            Ok(Completion::Completed)
        });
    }
    suite
}

#[cfg(feature = "rdkafka")]
use cases::run;

#[cfg(not(feature = "rdkafka"))]
fn run(_name: &str) -> Result<(), String> {
    Err("this test needs the feature rdkafka".to_owned())
}
