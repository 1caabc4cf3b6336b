//! Brokers are killed with SIGKILL at random points while records are produced: all acknowledged
//! records must still be there, once, in order, without gaps.
//!
//! `OTTLA_CRASH_ROUNDS` (default 3) is the number of kills. `OTTLA_CRASH_SEED` repeats the kill
//! times and payloads of an earlier run; only the timing of the machine is not reproducible.
//! `OTTLA_CRASH_RATE` limits the records per second that a producer sends to a partition (otherwise
//! a long run fills a disk). With `OTTLA_CRASH_JAVA=1`, Java consumers read as well: the final log
//! of a single broker, and during the load of three.
#![allow(clippy::print_stdout, reason = "the test prints its rounds")]

pub(crate) mod background;
mod check;
mod cluster;
mod growth;
mod load;
mod mixed;
mod racks;
mod readers;
mod run;
mod value;
mod wal;

use std::path::PathBuf;
use std::str::FromStr;

use cluster::StopMethod;
use libtest_mimic::Completion;
use ottla_platform::seed::Random;
use ottla_tests::BrokerSettings;
use ottla_tests::suite::{Outcome, broker_kinds};
use ottla_tests::{Suite, standalone_cases};
use run::CrashPlan;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    standalone_cases!(suite;
        sigkill_loses_no_acknowledged_records,
        sigkill_loses_no_acknowledged_records_with_asynchronous_flush,
        sigkill_of_each_of_three_brokers_loses_no_acknowledged_records,
        the_first_of_three_brokers_loses_its_disk,
        a_rolling_restart_of_three_brokers_loses_no_records,
    );
    suite.with_outcome(
        &[],
        "a_cluster_of_released_and_new_brokers_loses_no_acknowledged_records",
        a_cluster_of_released_and_new_brokers_loses_no_acknowledged_records,
    );
    suite.with_outcome(
        &[],
        "a_cluster_that_is_rolled_back_to_a_release_loses_no_acknowledged_records",
        a_cluster_that_is_rolled_back_to_a_release_loses_no_acknowledged_records,
    );
    suite.with_outcome(
        &[],
        "fifteen_brokers_lose_nothing_in_an_upgrade_the_loss_of_a_rack_and_a_decommission",
        fifteen_brokers_lose_nothing_in_an_upgrade_the_loss_of_a_rack_and_a_decommission,
    );
    value::add(&mut suite);
    wal::add(&mut suite);
    suite
}

/// With the default settings, an acknowledged record is on disk.
fn sigkill_loses_no_acknowledged_records() {
    for kind in broker_kinds() {
        run::run(kind, &plan(BrokerSettings::default()));
    }
}

/// The page cache of the operating system survives the process.
fn sigkill_loses_no_acknowledged_records_with_asynchronous_flush() {
    for kind in broker_kinds() {
        run::run(
            kind,
            &plan(BrokerSettings::default().with("ottla.flush", "async")),
        );
    }
}

/// One of three brokers is killed: the others continue, and it restarts with its data.
fn sigkill_of_each_of_three_brokers_loses_no_acknowledged_records() {
    cluster::run(&plan(BrokerSettings::default()), StopMethod::Killed);
}

/// A broker with a group and data gets two more brokers, which replicate everything; then it loses
/// its disk.
fn the_first_of_three_brokers_loses_its_disk() {
    growth::run(&plan(BrokerSettings::default()));
}

/// Each of three brokers is shut down and restarted in turn, as in a rolling upgrade.
fn a_rolling_restart_of_three_brokers_loses_no_records() {
    cluster::run(&plan(BrokerSettings::default()), StopMethod::CleanShutdown);
}

/// Three brokers of a release are upgraded one by one, and leaders of both versions are killed.
fn a_cluster_of_released_and_new_brokers_loses_no_acknowledged_records() -> Outcome {
    upgrade_from_release(false)
}

/// After the same upgrade, each broker is shut down cleanly and started with the release again.
fn a_cluster_that_is_rolled_back_to_a_release_loses_no_acknowledged_records() -> Outcome {
    upgrade_from_release(true)
}

fn fifteen_brokers_lose_nothing_in_an_upgrade_the_loss_of_a_rack_and_a_decommission() -> Outcome {
    let mut plan = plan(BrokerSettings::default());
    plan.rate = plan.rate.or(std::num::NonZeroU32::new(200));
    with_release(|released| racks::run(&plan, released))
}

fn upgrade_from_release(rolls_back: bool) -> Outcome {
    with_release(|released| mixed::run(&plan(BrokerSettings::default()), released, rolls_back))
}

fn with_release(run: impl FnOnce(PathBuf)) -> Outcome {
    let Some(released) = std::env::var_os("OTTLA_RELEASED_BIN") else {
        return Ok(Completion::ignored_with(
            "needs the program of a release in OTTLA_RELEASED_BIN",
        ));
    };
    run(released.into());
    Ok(Completion::Completed)
}

fn plan(settings: BrokerSettings) -> CrashPlan {
    fn number<T: FromStr>(name: &str) -> Option<T> {
        let text = std::env::var(name).ok()?;
        let number = text.parse().ok();
        Some(number.unwrap_or_else(|| panic!("{name}={text} is not a number")))
    }
    CrashPlan {
        rounds: number("OTTLA_CRASH_ROUNDS").unwrap_or(3),
        seed: number("OTTLA_CRASH_SEED").unwrap_or_else(|| Random::from_system().next_u64()),
        rate: number("OTTLA_CRASH_RATE"),
        with_java_consumers: std::env::var_os("OTTLA_CRASH_JAVA").is_some(),
        settings,
    }
}
