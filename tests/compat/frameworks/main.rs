//! Frameworks with exactly-once semantics, on three brokers that are killed in the meantime: Kafka
//! Streams with exactly_once_v2, and Kafka Connect with exactly-once sources. Both are unmodified.
//! The input is known, so the expected output is known to the record. MirrorMaker runs without
//! faults.

mod broker_kills;
mod connect;
mod mirror_maker;
mod read;
mod streams;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use ottla_tests::suite::broker_kinds;
use ottla_tests::{BrokerKind, Requirement, trial};

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads = Some(1);
    let missing = Requirement::JavaSuites.missing_reason();
    let trial = |kind, name, body: fn(BrokerKind)| trial_for(kind, name, missing.clone(), body);
    let trials_of_kind = |kind| {
        [
            trial(kind, "streams_counts_and_joins_each_record_once", |kind| {
                streams::run(kind, "classic")
            }),
            trial(
                kind,
                "streams_protocol_counts_and_joins_each_record_once",
                |kind| streams::run(kind, "streams"),
            ),
            trial(kind, "connect_copies_each_line_once", connect::run),
            trial(
                kind,
                "mirror_maker_copies_records_configs_and_offsets",
                mirror_maker::run,
            ),
        ]
    };
    let trials = broker_kinds()
        .into_iter()
        .flat_map(trials_of_kind)
        .chain([Trial::test("wrong_counts_are_found", || {
            streams::wrong_counts_are_found();
            Ok(())
        })])
        .collect();
    libtest_mimic::run(&arguments, trials).exit_code()
}

fn trial_for(kind: BrokerKind, name: &str, missing: Option<String>, body: fn(BrokerKind)) -> Trial {
    let name = match kind {
        BrokerKind::Ottla => name.to_owned(),
        BrokerKind::Kafka => format!("apache_kafka::{name}"),
    };
    trial::trial_unless_missing(&name, missing, move || {
        let result = catch_unwind(AssertUnwindSafe(|| body(kind)));
        let message =
            |panic: Box<dyn std::any::Any + Send>| trial::panic_message(&*panic).to_owned();
        result.map_err(|panic| Failed::from(message(panic)))?;
        Ok(Completion::Completed)
    })
}
