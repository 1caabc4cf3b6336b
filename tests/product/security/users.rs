//! Users with passwords: Kafka's tool makes them, and other people's clients sign in as them.

use ottla_tests::folders::key_store;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, Tool, ToolOutput};

use crate::product::security::clients::java_tool_as;

const LISTENER: &str = "SASL_PLAINTEXT";
const FOUNDER: &str = "founder";
const FOUNDERS_PASSWORD: &str = "first, and long";

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("a_user_signs_in_until_the_password_is_deleted", lifetime)
        .case("a_changed_password_replaces_the_old_one", changed)
        .case("a_new_cluster_has_its_founding_user", founding_user)
        .case(
            "the_file_of_the_local_administrator_is_enough",
            local_administrator,
        )
        .case("kafka_configs_reports_what_is_refused", rejected);
}

fn kafka_configs(broker: &BrokerProcess, user: &str, options: &[&str]) -> Tool {
    Tool::kafka("org.apache.kafka.tools.ConfigCommand")
        .args(["--bootstrap-server", &broker.bootstrap()])
        .args(["--entity-type", "users", "--entity-name", user])
        .args(options)
}

fn set_password(broker: &BrokerProcess, user: &str, config: &str) {
    kafka_configs(broker, user, &["--alter", "--add-config", config])
        .succeed()
        .expect_lines(&[&format!("Completed updating config for user {user}.")]);
}

/// Asks for the topics, after signing in.
fn sign_in(broker: &BrokerProcess, mechanism: &str, user: &str, password: &str) -> ToolOutput {
    java_tool_as("TopicCommand", broker, LISTENER, mechanism, user, password)
        .arg("--list")
        .run()
}

fn check_accepted(broker: &BrokerProcess, mechanism: &str, user: &str, password: &str) {
    let output = sign_in(broker, mechanism, user, password);
    assert_eq!(output.code, Some(0), "{output}");
}

fn check_rejected(broker: &BrokerProcess, mechanism: &str, user: &str, password: &str) {
    let output = sign_in(broker, mechanism, user, password);
    assert_ne!(output.code, Some(0), "{output}");
    let text = format!("{}{}", output.stdout, output.stderr);
    assert!(text.contains("Authentication failed"), "{output}");
}

fn lifetime(broker: &BrokerProcess) {
    let (user, password) = ("dora", "secret-of-dora");
    let config = format!("SCRAM-SHA-512=[iterations=8192,password={password}]");
    set_password(broker, user, &config);
    kafka_configs(broker, user, &["--describe"])
        .succeed()
        .expect_lines(&[
            "SCRAM credential configs for user-principal 'dora' are SCRAM-SHA-512=iterations=8192",
        ]);
    check_accepted(broker, "SCRAM-SHA-512", user, password);
    check_rejected(broker, "SCRAM-SHA-512", user, "wrong");
    check_rejected(broker, "SCRAM-SHA-256", user, password);
    kafka_configs(
        broker,
        user,
        &["--alter", "--delete-config", "SCRAM-SHA-512"],
    )
    .succeed();
    check_rejected(broker, "SCRAM-SHA-512", user, password);
    kafka_configs(broker, user, &["--describe"])
        .succeed()
        .expect_lines(&[]);
    assert!(!broker.log().contains(password), "the log has a password");
}

fn changed(broker: &BrokerProcess) {
    let user = "bob";
    set_password(broker, user, "SCRAM-SHA-256=[password=old]");
    set_password(broker, user, "SCRAM-SHA-256=[password=new]");
    check_accepted(broker, "SCRAM-SHA-256", user, "new");
    check_rejected(broker, "SCRAM-SHA-256", user, "old");
}

/// The user can use PLAIN too, because the listener has no users of its own.
fn founding_user(shared: &BrokerProcess) {
    if shared.kind() == BrokerKind::Kafka {
        return; // its storage tool makes such users
    }
    let settings = BrokerSettings::quick()
        .with_listener(LISTENER)
        .with(
            "sasl.enabled.mechanisms",
            "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        )
        .with("ottla.founding.user", FOUNDER)
        .with("ottla.founding.password", FOUNDERS_PASSWORD);
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"] {
        check_accepted(&broker, mechanism, FOUNDER, FOUNDERS_PASSWORD);
        check_rejected(&broker, mechanism, FOUNDER, "x");
    }
    assert!(
        !broker.log().contains(FOUNDERS_PASSWORD),
        "the log has a password"
    );
}

/// Nobody has a password or an ACL, and the client knows nothing of the certificate.
fn local_administrator(shared: &BrokerProcess) {
    if shared.kind() == BrokerKind::Kafka {
        return; // it has none
    }
    let settings = BrokerSettings::quick()
        .with_listener("SASL_SSL")
        .with("ssl.keystore.location", &key_store("openssl.p12"))
        .with("ssl.keystore.password", "secret")
        .with("sasl.enabled.mechanisms", "SCRAM-SHA-512")
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        );
    let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    let file = broker.data_directory().join("admin.properties");
    let create = |topic: &str| {
        Tool::kafka("org.apache.kafka.tools.TopicCommand")
            .args(["--bootstrap-server", &broker.bootstrap_with("SASL_SSL")])
            .args(["--create", "--topic", topic, "--command-config"])
            .arg(&file)
    };
    create("one").succeed();
    let program = ottla_tests::broker::ottla_program().expect("it is built");
    Tool::program(program)
        .args(["topic", "list", "--command-config"])
        .arg(&file)
        .succeed()
        .expect_text("one");
    broker.terminate().expect("a clean shutdown");
    assert!(!file.exists());
}

fn rejected(broker: &BrokerProcess) {
    kafka_configs(
        broker,
        "cy",
        &["--alter", "--delete-config", "SCRAM-SHA-512"],
    )
    .fail()
    .expect_exception(
        "ResourceNotFoundException",
        "Attempt to delete a user credential that does not exist",
    );
}
