//! Commands beside a second cluster, and with addresses that do not lead to the cluster.

use ottla_tests::metrics_page::{http_address, http_get};
use ottla_tests::ports::free_port;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite, wait};

use crate::product::common::run::{
    SETTLED_WITHIN, create_topic_with, ottla_at, ottla_line, own_broker,
};

/// Each of these needs a broker at its advertised address.
const COMMANDS: [&str; 7] = [
    "topic create new",
    "topic delete t --yes",
    "topic alter t --partitions 2",
    "topic trim t --before latest --yes",
    "produce t --value x",
    "consume t --from earliest --exit-at-end",
    "config describe broker 1",
];
/// These could also do without one.
const OTHER_COMMANDS: [&str; 9] = [
    "topic list",
    "config alter topic t --set retention.ms=1 --yes",
    "group reset-offsets g --topic t --to earliest --execute",
    "user create ann",
    "quota set --user ann --producer-byte-rate 1",
    "schema mode --set READONLY",
    "function create f --topic t --to u --jq .",
    "tenant create shop",
    "store pause --yes",
];

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "no_command_touches_a_cluster_at_the_advertised_address",
        decoy,
    );
    suite.standalone(
        "an_advertised_address_that_nothing_listens_on_is_explained",
        unreachable,
    );
    suite.standalone(
        "one_unreachable_broker_is_named_and_fails_a_read_with_a_timeout",
        one_unreachable,
    );
    suite.case("the_http_port_is_recognized", http_port);
}

/// A broker with the topic `t`, and the address that it listens on.
fn advertising(advertised: &str) -> (BrokerProcess, String) {
    let settings = BrokerSettings::quick()
        .with("ottla.initial.topics", "t:1")
        .with("advertised.listeners", &format!("PLAINTEXT://{advertised}"));
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    let address = broker.bootstrap();
    (broker, address)
}

/// The counts of a broker's requests, except those that only negotiate versions.
fn requests(broker: &BrokerProcess) -> Vec<String> {
    let page = http_get(&http_address(broker).unwrap(), "/metrics").unwrap();
    let lines = page
        .lines()
        .filter(|it| it.starts_with("ottla_requests_total") && !it.contains("ApiVersions"));
    lines.map(str::to_owned).collect()
}

fn decoy() {
    let decoy = own_broker(BrokerKind::Ottla);
    create_topic_with(&decoy, "t", 1, "kept\n");
    let (_named, address) = advertising(&decoy.bootstrap());
    let before = requests(&decoy);
    assert!(!before.is_empty());
    for line in COMMANDS.into_iter().chain(OTHER_COMMANDS) {
        let failed = ottla_at(&address, line).fail();
        failed
            .expect_error_text("leads to another broker")
            .expect_error_text("advertised.listeners");
    }
    let health = ottla_at(&address, "health").succeed();
    health.expect_error_text("leads to another broker");
    assert_eq!(requests(&decoy), before);
    let read = ottla_line(&decoy, "consume t --from earliest --exit-at-end");
    read.succeed().expect_lines(&["kept"]);
}

fn unreachable() {
    let advertised = format!("127.0.0.1:{}", free_port());
    let (_broker, address) = advertising(&advertised);
    let explanation = format!("The cluster responds at {address}, but advertises this address");
    for line in COMMANDS {
        let failed = ottla_at(&address, line).fail();
        let last = failed.stderr.lines().last().unwrap_or_default();
        assert!(
            last.contains(&advertised) && last.contains(&explanation),
            "{line}: {failed}"
        );
        assert!(!last.contains("gave up"), "{line}: {failed}");
    }
    // The health checks of containers rely on these.
    for line in ["topic list", "health"] {
        ottla_at(&address, line)
            .succeed()
            .expect_error_text(&explanation);
    }
    let health = ottla_at(&address, "cluster health").fail();
    health.expect_text(&explanation);
    assert!(!health.stdout.contains("recover"), "{health}");
}

fn one_unreachable() {
    let mut cluster =
        ClusterProcesses::start(3, BrokerSettings::quick()).expect("the cluster starts");
    let at = cluster.brokers()[0].bootstrap();
    ottla_at(&at, "topic create t --replica-assignment 1,3").succeed();
    for partition in 0..2 {
        ottla_at(
            &at,
            &format!("produce t -p {partition} --value {partition}"),
        )
        .succeed();
    }
    let lost = format!("127.0.0.1:{}", free_port());
    let third = &mut cluster.brokers()[2];
    third.set_config("advertised.listeners", &format!("PLAINTEXT://{lost}"));
    third.restart().expect("the broker starts again");
    wait::until("the partition has a leader", SETTLED_WITHIN, || {
        let read = ottla_at(&at, "consume t -p 1 --timeout 1ms").fail();
        read.stderr.contains(&lost).then_some(())
    });
    let read = ottla_at(&at, "consume t --from earliest --timeout 6s").fail();
    read.expect_lines(&["0"]);
    read.expect_error_text(&format!("waiting for a connection to the broker at {lost}"))
        .expect_error_text("records of t-1 may be missing");
}

fn http_port(broker: &BrokerProcess) {
    let failed = ottla_at(&http_address(broker).unwrap(), "topic list").fail();
    failed.expect_error_text("this port speaks HTTP");
}
