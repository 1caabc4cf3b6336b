//! `ottla health`.

use ottla_tests::metrics_page::http_address;
use ottla_tests::ports::free_port;
use ottla_tests::{BrokerProcess, Suite};

use crate::product::common::run::{offline, ottla};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("a_broker_that_responds_is_healthy", healthy)
        .case("the_http_port_reports_whether_a_broker_is_ready", ready)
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
