//! kafka-client-metrics, and what real clients push then. Kafka needs a plug-in for that, and is left out.

use ottla_tests::group_member::MemberKind;
use ottla_tests::metrics_page::{http_address, http_get};
use ottla_tests::{BrokerKind, BrokerProcess, Suite, wait};

use crate::compat::kafka_tools::new_groups::{MEMBER_MAX, fill, join, leave};
use crate::compat::kafka_tools::tool;

pub(crate) fn add_to(suite: &mut Suite) {
    suite.case("java_and_librdkafka_push_what_is_subscribed_to", pushed);
}

fn pushed(shared: &BrokerProcess) {
    if shared.kind() != BrokerKind::Ottla {
        return;
    }
    let settings = ottla_tests::BrokerSettings::quick().with_quick_groups();
    let broker =
        &BrokerProcess::start(shared.kind(), settings).unwrap_or_else(|reason| panic!("{reason}"));
    let address = http_address(broker).unwrap_or_else(|reason| panic!("{reason}"));
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    tool("ClientMetricsCommand", broker)
        .args(["--alter", "--name", "consumers", "--interval", "200"])
        .args([
            "--metrics",
            "org.apache.kafka.consumer.co",
            "--match",
            "client_software_name=apache-kafka-java|confluent-kafka-python",
        ])
        .succeed();
    for (kind, name) in [
        (MemberKind::JavaConsumer, "java"),
        (MemberKind::Librdkafka, "librdkafka"),
    ] {
        fill(broker, name);
        let member = join(broker, kind, name, directory.path());
        let page = || http_get(&address, "/metrics").expect("the broker responds");
        let has = |page: &str, series: &str, holds: fn(f64) -> bool| {
            let mut lines = page
                .lines()
                .filter(|it| it.starts_with(series) && it.contains(r#"client_id="tester""#));
            lines.any(|it| {
                it.rsplit(' ')
                    .next()
                    .and_then(|it| it.parse().ok())
                    .is_some_and(holds)
            })
        };
        let is_pushed = wait::poll(MEMBER_MAX, || {
            let page = page();
            let assigned = r#"ottla_client_gauge{name="org.apache.kafka.consumer.coordinator.assigned.partitions""#;
            let connections = r#"ottla_client_counter_total{name="org.apache.kafka.consumer.connection.creation.total""#;
            (has(&page, assigned, |it| it == 1.0) && has(&page, connections, |it| it >= 1.0))
                .then_some(())
        });
        assert!(is_pushed.is_some(), "{name}: {}", page());
        assert!(!page().contains("consumer.fetch.manager"), "{}", page());
        leave(member);
        wait::until("its series are gone", MEMBER_MAX, || {
            page().contains("\nottla_client_series 0\n").then_some(())
        });
    }
}
