//! How each client is told to use a listener, and what it does there: write, read, and read in a group.

use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

use ottla_tests::folders::key_store;
use ottla_tests::{BrokerProcess, Tool, compat};
use serde_json::{Map, Value, json};

use crate::product::security::authorization_server::{CLIENT, SECRET, allowed_urls, shared};

const USER: &str = "ann";
const PASSWORD: &str = "secret";
pub(crate) const OAUTH_MODULE: &str =
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";

/// What a client authenticates itself with.
#[derive(Clone, Copy)]
pub(crate) enum Credentials {
    Certificate,
    Password {
        mechanism: &'static str,
    },
    /// OAUTHBEARER with tokens of the authorization server.
    AccessToken,
}

pub(crate) fn kcat(broker: &BrokerProcess, protocol: &str, credentials: Credentials) {
    let topic = fresh_name("kcat");
    let tool = || kcat_tool(broker, protocol, credentials);
    tool()
        .args(["-P", "-t", &topic])
        .stdin("one\ntwo\n")
        .succeed();
    tool()
        .args(["-C", "-t", &topic, "-e", "-q"])
        .succeed()
        .expect_lines(&["one", "two"]);
}

pub(crate) fn kcat_tool(broker: &BrokerProcess, protocol: &str, credentials: Credentials) -> Tool {
    let settings = librdkafka_settings(protocol, credentials);
    let options = settings
        .iter()
        .flat_map(|(name, value)| ["-X".to_owned(), format!("{name}={}", text(value))]);
    let bootstrap = broker.bootstrap_with(protocol);
    let v4 = "broker.address.family=v4";
    Tool::program("kcat")
        .args(["-b", &bootstrap, "-X", v4])
        .args(options)
}

pub(crate) fn python(broker: &BrokerProcess, protocol: &str, credentials: Credentials) {
    let program = compat::python_program().expect("the suite states that it needs it");
    let cases = [
        "keys_values_and_headers_survive",
        "a_group_goes_on_where_it_committed",
        "a_committed_transaction_is_read_whole",
    ];
    run_cases(
        broker,
        protocol,
        credentials,
        || program_again(&program),
        &cases,
    );
}

pub(crate) fn go(broker: &BrokerProcess, protocol: &str, credentials: Credentials) {
    let program = compat::go_program().expect("the suite states that it needs it");
    let cases = [
        "keys_values_and_headers_survive",
        "a_group_goes_on_where_it_committed",
        "a_committed_transaction_is_read_whole",
    ];
    run_cases(
        broker,
        protocol,
        credentials,
        || program_again(&program),
        &cases,
    );
}

/// A name that no other case uses.
fn fresh_name(client: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    format!("{client}-{}", COUNT.fetch_add(1, Ordering::Relaxed))
}

fn run_cases(
    broker: &BrokerProcess,
    protocol: &str,
    credentials: Credentials,
    program: impl Fn() -> Command,
    cases: &[&str],
) {
    let settings = Value::from(librdkafka_settings(protocol, credentials)).to_string();
    for case in cases {
        Tool::from(program())
            .env("COMPAT_CLIENT_SETTINGS", &settings)
            .args([*case, &broker.bootstrap_with(protocol)])
            .succeed();
    }
}

/// The same program once more: commands cannot be cloned.
fn program_again(program: &Command) -> Command {
    let mut again = Command::new(program.get_program());
    again.args(program.get_args());
    if let Some(directory) = program.get_current_dir() {
        again.current_dir(directory);
    }
    again
}

pub(crate) fn java(broker: &BrokerProcess, protocol: &str, credentials: Credentials) {
    let topic = fresh_name("java");
    let tool = |class: &str| {
        let settings = java_settings(protocol, credentials);
        java_tool_with(class, broker, protocol, &settings)
    };
    tool("TopicCommand")
        .args(["--create", "--topic", &topic])
        .succeed();
    tool("ConsoleProducer")
        .args(["--topic", &topic])
        .stdin("one\ntwo\n")
        .succeed();
    tool("consumer.ConsoleConsumer")
        .args(["--topic", &topic, "--from-beginning", "--group", &topic])
        .args(["--max-messages", "2", "--timeout-ms", "60000"])
        .succeed()
        .expect_lines(&["one", "two"]);
}

/// One of Kafka's tools, as this user.
pub(crate) fn java_tool_as(
    class: &str,
    broker: &BrokerProcess,
    protocol: &str,
    mechanism: &str,
    user: &str,
    password: &str,
) -> Tool {
    let settings = format!(
        "{}{}",
        java_tls_settings(protocol),
        java_login(mechanism, user, password)
    );
    java_tool_with(class, broker, protocol, &settings)
}

pub(crate) fn java_tool_with(
    class: &str,
    broker: &BrokerProcess,
    protocol: &str,
    settings: &str,
) -> Tool {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), settings).expect("a temporary file can be written");
    let (_, path) = file.keep().expect("a temporary file can stay");
    Tool::kafka(&format!("org.apache.kafka.tools.{class}"))
        .args(["--bootstrap-server", &broker.bootstrap_with(protocol)])
        .arg("--command-config")
        .arg(path)
        .env("JDK_JAVA_OPTIONS", allowed_urls())
}

fn librdkafka_settings(protocol: &str, credentials: Credentials) -> Map<String, Value> {
    let mut settings = json!({ "security.protocol": protocol.to_lowercase() });
    if protocol.ends_with("SSL") {
        settings["ssl.ca.location"] = json!(key_store("ca.pem"));
    }
    match credentials {
        Credentials::Certificate => {
            settings["ssl.certificate.location"] = json!(key_store("plain.pem"));
            settings["ssl.key.location"] = json!(key_store("plain.pem"));
        }
        Credentials::Password { mechanism } => {
            settings["sasl.mechanism"] = json!(mechanism);
            settings["sasl.username"] = json!(USER);
            settings["sasl.password"] = json!(PASSWORD);
        }
        Credentials::AccessToken => {
            settings["sasl.mechanism"] = json!("OAUTHBEARER");
            settings["sasl.oauthbearer.method"] = json!("oidc");
            settings["sasl.oauthbearer.client.id"] = json!(CLIENT);
            settings["sasl.oauthbearer.client.secret"] = json!(SECRET);
            settings["sasl.oauthbearer.token.endpoint.url"] = json!(shared().token_url());
        }
    }
    match settings {
        Value::Object(settings) => settings,
        _ => unreachable!("it was made as an object"),
    }
}

fn text(value: &Value) -> &str {
    value.as_str().expect("all settings are texts")
}

fn java_settings(protocol: &str, credentials: Credentials) -> String {
    let own = match credentials {
        Credentials::Certificate => format!(
            "ssl.keystore.location={}\nssl.keystore.password=secret\n",
            key_store("keytool.p12")
        ),
        Credentials::Password { mechanism } => java_login(mechanism, USER, PASSWORD),
        Credentials::AccessToken => access_token_settings(&shared().token_url()),
    };
    format!("{}{own}", java_tls_settings(protocol))
}

fn java_tls_settings(protocol: &str) -> String {
    let trust_store = if protocol.ends_with("SSL") {
        format!(
            "ssl.truststore.location={}\nssl.truststore.password=secret\n",
            key_store("trust.jks")
        )
    } else {
        String::new()
    };
    format!("security.protocol={protocol}\n{trust_store}")
}

/// The settings of Kafka's clients for tokens from this address.
pub(crate) fn access_token_settings(url: &str) -> String {
    format!(
        "sasl.mechanism=OAUTHBEARER\n\
         sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n\
         sasl.jaas.config={OAUTH_MODULE}\n\
         sasl.oauthbearer.token.endpoint.url={url}\n\
         sasl.oauthbearer.client.credentials.client.id={CLIENT}\n\
         sasl.oauthbearer.client.credentials.client.secret={SECRET}\n"
    )
}

fn java_login(mechanism: &str, user: &str, password: &str) -> String {
    let module = match mechanism {
        "PLAIN" => "plain.PlainLoginModule",
        _ => "scram.ScramLoginModule",
    };
    format!(
        "sasl.mechanism={mechanism}\nsasl.jaas.config=org.apache.kafka.common.security.{module} required \
         username=\"{user}\" password=\"{password}\";\n"
    )
}
