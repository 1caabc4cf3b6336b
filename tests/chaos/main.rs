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
mod fault;
#[allow(dead_code, unused_imports, reason = "chaos_judged has the tests")]
mod history;
#[allow(dead_code, unused_imports, reason = "chaos_judged has the tests")]
mod judge;
mod namespaces;
mod network;
mod plan;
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

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;

use fault::FaultSet;
use libtest_mimic::{Arguments, Completion, Failed, Trial};
use ottla_tests::trial;
use plan::ChaosPlan;

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads = Some(1);
    let trials = match plan::requested_nemesis() {
        Some(nemesis) => vec![asked_for(nemesis)],
        None => {
            let named = FaultSet::NAMED.into_iter().map(ignored_trial);
            named.chain([run_trial(FaultSet::Unprivileged)]).collect()
        }
    };
    libtest_mimic::run(&arguments, trials).exit_code()
}

/// The trial of a requested run: if it cannot run here, it fails.
fn asked_for(nemesis: FaultSet) -> Trial {
    let ready = match namespaces::missing(nemesis) {
        Some(reason) => Err(reason),
        None => namespaces::enter(nemesis),
    };
    match ready {
        Ok(()) => run_trial(nemesis),
        Err(reason) => Trial::test(test_name(nemesis), move || Err(Failed::from(reason))),
    }
}

fn ignored_trial(nemesis: FaultSet) -> Trial {
    let reason = match namespaces::missing(nemesis) {
        Some(reason) => reason,
        None => format!(
            "a long test of its own: cargo xtask prove chaos --nemesis {}",
            nemesis.name()
        ),
    };
    Trial::ignorable_test(test_name(nemesis), move || {
        Ok(Completion::ignored_with(reason))
    })
}

fn run_trial(nemesis: FaultSet) -> Trial {
    Trial::test(test_name(nemesis), move || {
        let plan = ChaosPlan::new(nemesis);
        let outcome = catch_unwind(AssertUnwindSafe(|| run::run(&plan)));
        let outcome = outcome.unwrap_or_else(|panic| Err(trial::panic_message(&*panic).to_owned()));
        outcome.map_err(Failed::from)
    })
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
