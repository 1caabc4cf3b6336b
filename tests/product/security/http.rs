//! Whom the HTTP port serves.

use ottla_tests::Requirement::{Program, Root};
use ottla_tests::metrics_page::{http_address, http_get_with, metric};
use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, Suite, Tool, folders, standalone_cases,
};

use crate::product::common::run::ottla_line;
use crate::product::security::PLAIN_USERS;

const ANN: &str = "Authorization: Basic YW5uOnNlY3JldA=="; // ann:secret
const ANN_CHANGED: &str = "Authorization: Basic YW5uOmNoYW5nZWQ="; // ann:changed
const NOBODY: &str = "Accept: */*";

/// Runs the program `$0` with the settings `$1` in a network of its own, in which 192.0.2.1 stands for another machine.
const IN_OWN_NETWORK: &str = r#"
ip link set lo up && ip address add 192.0.2.1/32 dev lo || exit
"$0" serve --config "$1" --data "$3" --listen SSL://:9092 --set ssl.keystore.location="$2" &
trap "kill $!; wait" EXIT
until "$0" health --http 127.0.0.1:9680 > /dev/null 2>&1; do kill -0 $! || exit; sleep 0.1; done
for url in http://192.0.2.1:9680/topics https://192.0.2.1:9680/topics http://192.0.2.1:9680/livez http://127.0.0.1:9680/topics; do
  curl --silent --noproxy '*' --insecure --output /dev/null --write-out '%{http_code}\n' $url
done
true
"#;

pub(crate) fn add_to(suite: &mut Suite) {
    standalone_cases!(suite; a_user_whom_no_listener_accepts_cannot_use_the_http_port);
    suite.standalone_needing(
        &[Root, Program("unshare"), Program("ip"), Program("curl")],
        "the_http_port_of_the_image_requires_tls_if_the_listeners_do",
        only_tls,
    );
    suite
        .case(
            "metrics_follow_the_rule_of_the_other_paths",
            |shared| match shared.kind() {
                BrokerKind::Ottla => first_user(),
                BrokerKind::Kafka => {} // it has no such port
            },
        )
        .case(
            "passwords_cannot_be_guessed_at_the_http_port",
            |shared| match shared.kind() {
                BrokerKind::Ottla => guesses(),
                BrokerKind::Kafka => {}
            },
        );
}

/// Checks the status of /metrics for a request with this header. Returns the response.
fn check(broker: &BrokerProcess, header: &str, status: u16) -> String {
    let address = http_address(broker).expect("the log names it");
    let response = http_get_with(&address, "/metrics", header).expect("it answers");
    let found = response.split(' ').nth(1).unwrap_or_default();
    assert_eq!(found, status.to_string(), "{header}: {response}");
    response
}

/// Kafka's tool on the listener whose clients are super users.
fn administer(broker: &BrokerProcess, class: &str, arguments: &[&str]) {
    Tool::kafka(&format!("org.apache.kafka.tools.{class}"))
        .args(["--bootstrap-server", &broker.bootstrap()])
        .args(arguments)
        .succeed();
}

fn first_user() {
    let settings = BrokerSettings::quick()
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("super.users", "User:ANONYMOUS");
    let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    ottla_line(&broker, "user create bob").succeed();
    metric(&broker, "ottla_topics").expect("a user does not close an open cluster");
    broker.set_config("ottla.http.access", "authenticated");
    broker.restart().expect("it starts");
    let ann = ["--alter", "--entity-type", "users", "--entity-name", "ann"];
    let alter = |option, value| {
        administer(
            &broker,
            "ConfigCommand",
            &[&ann[..], &[option, value]].concat(),
        );
    };
    alter("--add-config", "SCRAM-SHA-256=[password=secret]");
    let rejected = check(&broker, NOBODY, 401);
    assert!(
        rejected.contains("www-authenticate: Basic realm=\"ottla\""),
        "{rejected}"
    );
    let rejected = check(&broker, ANN, 403);
    assert!(
        rejected.contains("User:ann is not authorized"),
        "{rejected}"
    );
    let acl = ["--add", "--allow-principal", "User:ann", "--cluster"];
    let acl = [&acl[..], &["--operation", "Describe"]].concat();
    administer(&broker, "AclCommand", &acl);
    check(&broker, ANN, 200);
    // Probes have no password.
    let program = ottla_tests::broker::ottla_program().expect("it is built");
    let address = http_address(&broker).expect("the log names it");
    let health = Tool::program(program).args(["health", "--http", &address]);
    health.succeed().expect_text("is healthy: ready");

    alter("--add-config", "SCRAM-SHA-256=[password=changed]");
    check(&broker, ANN, 401);
    check(&broker, ANN_CHANGED, 200);
    alter("--delete-config", "SCRAM-SHA-256");
    check(&broker, ANN_CHANGED, 401);
}

fn guesses() {
    let settings = BrokerSettings::quick()
        .with("ottla.http.access", "authenticated")
        .with("ottla.founding.user", "ann")
        .with("ottla.founding.password", "secret");
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    check(&broker, ANN, 200);
    for _ in 0..10 {
        check(&broker, ANN_CHANGED, 401);
    }
    let rejected = check(&broker, ANN, 429);
    assert!(rejected.contains("retry-after: "), "{rejected}");
}

fn a_user_whom_no_listener_accepts_cannot_use_the_http_port() {
    const BOB: &str = "Authorization: Basic Ym9iOnNlY3JldA=="; // bob:secret
    let settings = BrokerSettings::quick()
        .with_listener("SASL_PLAINTEXT")
        .with("sasl.enabled.mechanisms", "PLAIN")
        .with(
            "listener.name.sasl_plaintext.plain.sasl.jaas.config",
            PLAIN_USERS,
        );
    let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    ottla_line(&broker, "user create bob --password-file -")
        .stdin("secret")
        .succeed();
    check(&broker, ANN, 200);
    check(&broker, BOB, 401);
    broker.set_config("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512");
    broker.restart().expect("it starts");
    check(&broker, BOB, 200);
}

fn only_tls() {
    let data = tempfile::tempdir().expect("there is room for a folder");
    Tool::program("unshare")
        .args(["--net", "sh", "-c", IN_OWN_NETWORK])
        .arg(ottla_tests::broker::ottla_program().expect("it is built"))
        .arg(folders::workspace().join("docker/server.properties"))
        .arg(folders::key_store("plain.pem"))
        .arg(data.path())
        .succeed()
        .expect_lines(&["403", "200", "200", "200"]);
}
