//! Delegation tokens, with Kafka's own tool.

use ottla_tests::{BrokerProcess, Suite, Tool, ToolOutput};

use crate::product::security::clients::{java_tool_as, java_tool_with};

const LISTENER: &str = "SASL_PLAINTEXT";
const NOT_AUTHENTICATED: &str = "SaslAuthenticationException";
const NOT_ALLOWED: &str = "UnsupportedByAuthenticationException";

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("a_delegation_token_signs_in_until_it_is_deleted", lifetime)
        .case("tokens_need_a_client_that_has_signed_in", anonymous);
}

fn delegation_tokens(broker: &BrokerProcess, arguments: &[&str]) -> Tool {
    java_tool_as(
        "DelegationTokenCommand",
        broker,
        LISTENER,
        "PLAIN",
        "ann",
        "secret",
    )
    .args(arguments)
}

/// The id and the HMAC in the table of tokens.
fn id_and_hmac(output: &ToolOutput) -> (String, String) {
    let mut rows = output
        .stdout
        .lines()
        .filter(|line| line.contains("User:ann"));
    let row = rows.next_back();
    let row = row.unwrap_or_else(|| panic!("no token of ann: {output}"));
    let mut columns = row.split_whitespace().map(str::to_owned);
    let both = columns.next().zip(columns.next());
    both.expect("the first two columns")
}

/// One of Kafka's tools, signed in with a token.
fn with_token(class: &str, broker: &BrokerProcess, id: &str, hmac: &str) -> Tool {
    let settings = format!(
        "security.protocol={LISTENER}\nsasl.mechanism=SCRAM-SHA-256\n\
         sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
         username=\"{id}\" password=\"{hmac}\" tokenauth=\"true\";\n"
    );
    java_tool_with(class, broker, LISTENER, &settings)
}

fn list_topics(broker: &BrokerProcess, id: &str, hmac: &str) -> Tool {
    with_token("TopicCommand", broker, id, hmac).arg("--list")
}

fn lifetime(broker: &BrokerProcess) {
    let create = ["--create", "--max-life-time-period", "3600000"];
    let created = delegation_tokens(broker, &create)
        .args(["--renewer-principal", "User:bob"])
        .succeed();
    let (id, hmac) = id_and_hmac(&created);
    list_topics(broker, &id, &hmac).succeed();
    list_topics(broker, &id, "d3Jvbmc=")
        .fail()
        .expect_exception(NOT_AUTHENTICATED, "Authentication failed");
    list_topics(broker, "unknown", &hmac)
        .fail()
        .expect_exception(NOT_AUTHENTICATED, "Authentication failed");

    let describe = ["--describe", "--owner-principal", "User:ann"];
    let described = delegation_tokens(broker, &describe).succeed();
    assert_eq!(id_and_hmac(&described), (id.clone(), hmac.clone()));
    assert!(described.stdout.contains("User:bob"), "{described}");
    let renew = ["--renew", "--renew-time-period", "60000", "--hmac", &hmac];
    delegation_tokens(broker, &renew).succeed();
    // A token cannot get others.
    with_token("DelegationTokenCommand", broker, &id, &hmac)
        .args(create)
        .fail()
        .expect_exception(NOT_ALLOWED, "");
    let expire = ["--expire", "--expiry-time-period", "-1", "--hmac", &hmac];
    delegation_tokens(broker, &expire).succeed();
    list_topics(broker, &id, &hmac)
        .fail()
        .expect_exception(NOT_AUTHENTICATED, "Authentication failed");
    delegation_tokens(broker, &renew)
        .fail()
        .expect_exception("DelegationTokenNotFoundException", "");
}

fn anonymous(broker: &BrokerProcess) {
    let settings = "security.protocol=PLAINTEXT\n";
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), settings).expect("a temporary file can be written");
    Tool::kafka("org.apache.kafka.tools.DelegationTokenCommand")
        .args([
            "--bootstrap-server",
            &broker.bootstrap(),
            "--command-config",
        ])
        .arg(file.path())
        .args(["--create", "--max-life-time-period", "-1"])
        .fail()
        .expect_exception(NOT_ALLOWED, "");
}
