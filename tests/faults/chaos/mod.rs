//! The chaos test: three brokers as processes that are killed, paused and cut off from each other,
//! with power cuts, full, slow and failing disks and wrong clocks, while clients write and read.
//! Then the clients' observations are checked (`judge`), as Jepsen does it.
//!
//! By default a run is short and has only the faults that need no special rights: kill and pause.
//! `cargo xtask prove chaos` starts the long runs. It sets `OTTLA_CHAOS_NEMESIS` (see `fault`),
//! `OTTLA_CHAOS_SECONDS` and `OTTLA_CHAOS_SEED`, and `OTTLA_BIN` for faults that need fail points.
//! The faults and the clients' work follow from the seed; only the timing of the machine is not
//! reproducible.
#![allow(clippy::print_stdout, reason = "the test prints its results")]

mod cluster;
mod disks;
mod fail_points;
#[allow(dead_code, unused_imports, reason = "chaos_judged has the tests")]
pub(crate) mod fault;
#[allow(dead_code, unused_imports, reason = "chaos_judged has the tests")]
mod history;
#[allow(dead_code, unused_imports, reason = "chaos_judged has the tests")]
mod judge;
pub(crate) mod namespaces;
pub(crate) mod network;
pub(crate) mod plan;
mod power;
mod probers;
mod producers;
mod readers;
mod recorder;
mod recovery;
mod rot;
mod run;
mod summary;
mod topics;
mod transaction_clients;
#[allow(dead_code, unused_imports, reason = "chaos_judged has the tests")]
mod value;

use fault::FaultSet;
use libtest_mimic::Completion;
use ottla_tests::Suite;
use ottla_tests::suite::Outcome;
use plan::ChaosPlan;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]).at_once(1);
    if let Some(nemesis) = plan::requested_nemesis() {
        // A run that was requested fails if it cannot run here.
        let ready = namespaces::missing(nemesis).map_or_else(|| namespaces::enter(nemesis), Err);
        suite.with_outcome(&[], test_name(nemesis), move || {
            ready?;
            run_with(nemesis)
        });
        return suite;
    }
    let short = FaultSet::Unprivileged;
    suite.with_outcome(&[], test_name(short), move || run_with(short));
    for nemesis in FaultSet::NAMED {
        suite.with_outcome(&[], test_name(nemesis), move || ignore(nemesis));
    }
    suite
}

fn run_with(nemesis: FaultSet) -> Outcome {
    run::run(&ChaosPlan::new(nemesis))?;
    Ok(Completion::Completed)
}

fn ignore(nemesis: FaultSet) -> Outcome {
    let reason = namespaces::missing(nemesis).unwrap_or_else(|| {
        let name = nemesis.name();
        format!("a long test of its own: cargo xtask prove chaos --nemesis {name}")
    });
    Ok(Completion::ignored_with(reason))
}

fn test_name(nemesis: FaultSet) -> &'static str {
    match nemesis {
        FaultSet::Kill => "brokers_that_are_killed_lose_nothing",
        FaultSet::PowerCut => "power_cuts_lose_nothing",
        FaultSet::Pause => "brokers_that_are_paused_lose_nothing",
        FaultSet::Partition => "network_partitions_lose_nothing",
        FaultSet::SlowDisk => "slow_disks_lose_nothing",
        FaultSet::FullDisk => "full_disks_lose_nothing",
        FaultSet::FailingDisk => "a_failing_disk_loses_nothing",
        FaultSet::Clock => "clocks_that_jump_lose_nothing",
        FaultSet::Rot => "bit_rot_on_one_disk_is_repaired_from_the_others",
        FaultSet::ExhaustedResources => "exhausted_descriptors_and_disk_space_lose_nothing",
        FaultSet::Store => "a_failing_object_store_loses_nothing",
        FaultSet::Mixed => "all_faults_together_lose_nothing",
        FaultSet::Unprivileged => "unprivileged_faults_lose_nothing",
    }
}
