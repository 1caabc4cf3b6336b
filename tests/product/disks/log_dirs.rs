//! Brokers with several log directories, of which one is missing, lost, or in the wrong place. Moves between them are
//! tested with Kafka's tool.

use std::path::{Path, PathBuf};

use ottla_tests::metrics_page::metric;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite};

use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, ottla_at, partitions_of, produce_numbers, wait_for_in_sync,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "new_logs_spread_over_the_directories_that_are_not_cordoned",
            spread,
        )
        .case(
            "a_broker_does_not_start_with_a_directory_missing_or_out_of_order",
            rejected,
        )
        .case(
            "the_replicas_of_a_lost_directory_are_rebuilt_and_never_start_empty",
            lost,
        );
}

fn list(directory: &Path, names: &[&str]) -> String {
    let paths: Vec<String> = names
        .iter()
        .map(|name| directory.join(name).display().to_string())
        .collect();
    paths.join(",")
}

fn logs_of(directory: PathBuf, topic: &str) -> usize {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries
        .filter(|it| {
            it.file_name()
                .to_string_lossy()
                .starts_with(&format!("{topic}-"))
        })
        .count()
}

fn start_on(directory: &Path, names: &[&str]) -> BrokerProcess {
    let settings = BrokerSettings::quick().with("log.dirs", &list(directory, names));
    BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts")
}

/// Starts a broker that has to reject; returns its log.
fn rejection(broker: &mut BrokerProcess, log_dirs: &str) -> String {
    broker.set_config("log.dirs", log_dirs);
    broker.spawn().expect("it is run");
    assert!(!until("it ends", SETTLED_WITHIN, || broker.ended()).success());
    broker.kill();
    broker.log_tail()
}

fn spread(_: &BrokerProcess) {
    let directory = tempfile::tempdir().expect("a folder");
    let (directory, names) = (directory.path(), ["a", "b", "c"]);
    let mut broker = start_on(directory, &names);
    let at = broker.bootstrap();
    ottla_at(&at, "topic create t --partitions 8").succeed();
    // The first one has the metadata log too.
    assert_eq!(names.map(|it| logs_of(directory.join(it), "t")), [2, 3, 3]);
    produce_numbers(&at, "t", 0..500);

    let cordon = |names: &[&str]| {
        ottla_at(
            &at,
            &format!(
                "config alter broker 1 --set cordoned.log.dirs={}",
                list(directory, names)
            ),
        )
    };
    cordon(&["a", "c"]).succeed();
    ottla_at(&at, "topic create later --partitions 3").succeed();
    assert_eq!(
        names.map(|it| logs_of(directory.join(it), "later")),
        [0, 3, 0]
    );
    cordon(&["d"])
        .fail()
        .expect_error_text("directories from log.dirs");
    cordon(&names).succeed();
    ottla_at(&at, "topic create refused")
        .fail()
        .expect_error_text("cordoned");

    broker.kill();
    broker.set_config("log.dirs", &list(directory, &["a", "c", "new", "b"]));
    broker
        .start_again()
        .expect("the others may be in any order");
    expect_numbers(&at, "t", 0..500);
}

fn rejected(_: &BrokerProcess) {
    let directory = tempfile::tempdir().expect("a folder");
    let directory = directory.path();
    let mut broker = start_on(directory, &["a", "b"]);
    let at = broker.bootstrap();
    ottla_at(&at, "topic create t --partitions 4").succeed();
    produce_numbers(&at, "t", 0..100);
    broker.terminate().expect("it stops");
    for (names, message) in [
        (&["a"][..], "were in a log directory that is missing"),
        (&["a", "unmounted"], "mount its disk"),
        (&["b", "a"], "restore the original order"),
        (
            &["empty", "b"],
            "contains logs, but is not one of the log directories that this broker last used",
        ),
    ] {
        let log = rejection(&mut broker, &list(directory, names));
        assert!(log.contains(message), "{names:?}: {log}");
    }
    broker.set_config("log.dirs", &list(directory, &["a", "b"]));
    broker.start_again().expect("it starts");
    expect_numbers(&at, "t", 0..100);
}

fn lost(_: &BrokerProcess) {
    let temporary = tempfile::tempdir().expect("a folder");
    let (directory, of_settings) = (temporary.path(), temporary.path().to_owned());
    let settings = move |id| {
        BrokerSettings::quick().with(
            "log.dirs",
            &list(&of_settings, &[&format!("{id}a"), &format!("{id}b")]),
        )
    };
    let mut cluster =
        ClusterProcesses::start_with_settings(3, settings).expect("three brokers form a cluster");
    let at = cluster.bootstrap();
    ottla_at(&at, "topic create alone --replica-assignment 1").succeed();
    ottla_at(&at, "topic create t --partitions 6 --replication-factor 3").succeed();
    produce_numbers(&at, "t", 0..1_000);
    produce_numbers(&at, "alone", 0..10);
    assert_eq!(
        (
            logs_of(directory.join("1b"), "alone"),
            logs_of(directory.join("1b"), "t")
        ),
        (1, 3)
    );

    let first = &mut cluster.brokers()[0];
    first.kill();
    std::fs::rename(directory.join("1b"), directory.join("old")).expect("it is moved away");
    let log = rejection(first, &list(directory, &["1a", "1b"]));
    let id = log
        .split("ottla.lost.log.dirs=")
        .nth(1)
        .and_then(|rest| rest.split(' ').next());
    first.set_config("ottla.lost.log.dirs", id.unwrap_or_else(|| panic!("{log}")));
    first.start_again().expect("it starts");
    until("the replicas are back", SETTLED_WITHIN, || {
        (metric(first, "ottla_online_replicas") == Ok(6.0)).then_some(())
    });
    wait_for_in_sync(&at, "t", 3);
    assert_eq!(metric(first, "ottla_offline_replicas"), Ok(1.0));
    assert!(partitions_of(&at, "alone")[0]["leader"].is_null());

    first.terminate().expect("it stops");
    assert!(
        rejection(first, &list(directory, &["1a", "1b", "old"]))
            .contains("contains logs, but is not one of")
    );
    first.set_config("log.dirs", &list(directory, &["1a", "1b"]));
    first.start_again().expect("it starts");
    assert_eq!(metric(first, "ottla_offline_replicas"), Ok(1.0));
    wait_for_in_sync(&at, "t", 3);
    ottla_at(&at, "recover partition alone --yes").succeed();
    produce_numbers(&at, "alone", 10..20);
    ottla_at(&at, "cluster rebalance-leaders").run();
    cluster.brokers()[1].kill();
    wait_for_in_sync(&at, "t", 2);
    expect_numbers(&at, "t", 0..1_000);
}
