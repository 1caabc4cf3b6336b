//! `ottla health`.

use ottla_tests::metrics_page::http_address;
use ottla_tests::ports::free_port;
use ottla_tests::{BrokerProcess, BrokerSettings, ClusterProcesses, Suite, wait};
use rustix::process::{Pid, Signal, kill_process};

use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, offline, ottla, ottla_at, produce_numbers, wait_for_in_sync,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("a_broker_that_responds_is_healthy", healthy)
        .case("the_http_port_reports_whether_a_broker_is_ready", ready)
        .standalone(
            "a_broker_waits_for_another_to_catch_up_before_it_stops",
            second_stop,
        )
        .case("an_unreachable_broker_is_not_healthy", unhealthy);
}

fn healthy(broker: &BrokerProcess) {
    let output = ottla(broker, &["health"]).succeed();
    assert_eq!(output.lines().len(), 1, "{output}");
    output.expect_text("is healthy");
    ottla(broker, &["health", "--json"])
        .succeed()
        .expect_text("\"healthy\":true");
    offline(&["health", "--json", "--http", &broker.bootstrap()])
        .fail()
        .expect_text("\"healthy\":false");
}

fn ready(broker: &BrokerProcess) {
    let at = http_address(broker).unwrap_or_else(|reason| panic!("{reason}"));
    offline(&["health", "--http", &at])
        .succeed()
        .expect_text("is healthy: ready");
    offline(&["health", "--http", &at, "--live"])
        .succeed()
        .expect_text("is healthy: alive");
    // The port for Kafka clients does not support HTTP.
    offline(&["health", "--http", &broker.bootstrap(), "--timeout", "5s"])
        .fail()
        .expect_error_text("is not healthy");
}

fn unhealthy(_: &BrokerProcess) {
    let unreachable = format!("127.0.0.1:{}", free_port());
    let rejected = offline(&["health", "-b", &unreachable, "--timeout", "2s"]).fail();
    assert!(rejected.stderr.contains("is not healthy"), "{rejected}");
}

fn second_stop() {
    let settings = BrokerSettings::quick().with("ottla.shutdown.wait.ms", "600000");
    let mut cluster = ClusterProcesses::start(3, settings).expect("the cluster starts");
    let at = cluster.bootstrap();
    ottla_at(&at, "topic create t --replication-factor 3").succeed();
    wait_for_in_sync(&at, "t", 3);
    let [first, second, third] = &mut cluster.brokers()[..] else {
        panic!("there are three brokers");
    };
    first.kill();
    wait_for_in_sync(&second.bootstrap(), "t", 2);
    let process = Pid::from_raw(second.process_id().cast_signed()).expect("it is positive");
    kill_process(process, Signal::TERM).expect("the broker runs");
    wait::until("the broker waits", SETTLED_WITHIN, || {
        second
            .log()
            .contains("The shutdown is waiting")
            .then_some(())
    });
    produce_numbers(&at, "t", 0..100);
    assert_eq!(second.ended(), None);

    first.start_again().expect("the broker starts again");
    let status = wait::until("the broker stops", SETTLED_WITHIN, || second.ended());
    assert!(status.success());
    // The broker that is down does not keep the other from being ready.
    let probe = [
        "health",
        "--replicas",
        "--http",
        &http_address(first).expect("the log names it"),
    ]
    .map(str::to_owned);
    wait::until("the replicas have caught up", SETTLED_WITHIN, || {
        (offline(&probe.each_ref().map(String::as_str)).run().code == Some(0)).then_some(())
    });
    expect_numbers(&at, "t", 0..100);

    third.kill();
    wait::until("the last broker is not ready", SETTLED_WITHIN, || {
        let output = offline(&probe.each_ref().map(String::as_str)).run();
        output
            .stderr
            .contains("cannot reach a majority")
            .then_some(())
    });
}
