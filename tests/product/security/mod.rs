//! Other people's clients on listeners with encryption and authentication.

mod acls;
pub(crate) mod authority;
mod authorization_server;
mod certificates;
mod chart;
mod clients;
mod delegation_tokens;
mod http;
mod key_sets;
mod key_stores;
mod peers;
mod quotas;
mod roles;
mod running_cluster;
mod steady_writer;
mod tokens;
mod users;

use ottla_tests::folders::key_store;
use ottla_tests::suite::cores;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Requirement, Suite, Tool};

use crate::product::security::authorization_server::{AUDIENCE, ISSUER, allowed_urls};
use crate::product::security::clients::{Credentials, OAUTH_MODULE, go, java, kcat, python};

const PLAIN_USERS: &str =
    "org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=\"secret\";";

/// Kafka demands it, though there is nothing to say.
const SCRAM_LOGIN: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required;";

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[
        Requirement::KafkaTools,
        Requirement::PythonProgram,
        Requirement::GoProgram,
        Requirement::Program("kcat"),
    ])
    .with_settings(settings())
    .at_once(2 * cores());
    let mutual = Credentials::Certificate;
    suite.case("java_with_a_certificate", move |broker| {
        java(broker, "SSL", mutual)
    });
    suite.case("kcat_with_a_certificate", move |broker| {
        kcat(broker, "SSL", mutual)
    });
    suite.case("python_with_a_certificate", move |broker| {
        python(broker, "SSL", mutual)
    });
    suite.case("go_with_a_certificate", move |broker| {
        go(broker, "SSL", mutual)
    });
    for protocol in ["SASL_SSL", "SASL_PLAINTEXT"] {
        let login = Credentials::Password { mechanism: "PLAIN" };
        let name = |client: &str| format!("{client}_with_plain_over_{}", protocol.to_lowercase());
        suite.case(&name("java"), move |broker| java(broker, protocol, login));
        suite.case(&name("kcat"), move |broker| kcat(broker, protocol, login));
        suite.case(&name("python"), move |broker| {
            python(broker, protocol, login)
        });
        suite.case(&name("go"), move |broker| go(broker, protocol, login));
    }
    suite.case("a_wrong_password_is_refused", wrong_password);
    suite.case("users_of_the_cluster_sign_in_with_scram", scram);
    users::add_to(&mut suite);
    acls::add_to(&mut suite);
    roles::add_to(&mut suite);
    quotas::add_to(&mut suite);
    certificates::add_to(&mut suite);
    key_stores::add_to(&mut suite);
    key_sets::add_to(&mut suite);
    peers::add_to(&mut suite);
    running_cluster::add_to(&mut suite);
    tokens::add_to(&mut suite);
    delegation_tokens::add_to(&mut suite);
    http::add_to(&mut suite);
    chart::add_to(&mut suite);
    suite
}

/// The listener SSL asks for certificates, the other two for passwords.
fn settings() -> BrokerSettings {
    let login = |listener: &str, mechanism: &str| {
        format!("listener.name.{listener}.{mechanism}.sasl.jaas.config")
    };
    let mut settings = BrokerSettings::quick()
        .with(
            "sasl.oauthbearer.jwks.endpoint.url",
            &authorization_server::shared().keys_url(),
        )
        .with("sasl.oauthbearer.expected.audience", AUDIENCE)
        .with("sasl.oauthbearer.expected.issuer", ISSUER);
    let options = ("JDK_JAVA_OPTIONS".to_owned(), allowed_urls());
    settings.launch.environment.push(options);
    for listener in ["sasl_ssl", "sasl_plaintext"] {
        settings = settings
            .with(&login(listener, "plain"), PLAIN_USERS)
            .with(&login(listener, "scram-sha-256"), SCRAM_LOGIN)
            .with(&login(listener, "scram-sha-512"), SCRAM_LOGIN)
            .with(&login(listener, "oauthbearer"), OAUTH_MODULE)
            .with(
                &format!("listener.name.{listener}.oauthbearer.sasl.server.callback.handler.class"),
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
            );
    }
    settings
        .with_listener("SSL")
        .with_listener("SASL_SSL")
        .with_listener("SASL_PLAINTEXT")
        .with("ssl.keystore.location", &key_store("key.jks"))
        .with("ssl.keystore.password", "secret")
        .with("ssl.key.password", "key-secret")
        .with("ssl.truststore.location", &key_store("trust.jks"))
        .with("ssl.truststore.password", "secret")
        .with("listener.name.ssl.ssl.client.auth", "required")
        .with(
            "sasl.enabled.mechanisms",
            "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
        )
        .with("delegation.token.secret.key", "the same on all brokers")
        // Clients of the listener without security are administrators.
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("super.users", "User:ANONYMOUS")
        .with("allow.everyone.if.no.acl.found", "true")
        .with("group.initial.rebalance.delay.ms", "0")
}

fn scram(broker: &BrokerProcess) {
    for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
        Tool::kafka("org.apache.kafka.tools.ConfigCommand")
            .args(["--bootstrap-server", &broker.bootstrap()])
            .args(["--alter", "--entity-type", "users", "--entity-name", "ann"])
            .arg("--add-config")
            .arg(format!("{mechanism}=[iterations=8192,password=secret]"))
            .succeed();
        let login = Credentials::Password { mechanism };
        for listener in ["SASL_SSL", "SASL_PLAINTEXT"] {
            java(broker, listener, login);
            python(broker, listener, login);
            go(broker, listener, login);
            // Kafka rejects the SCRAM of the old librdkafka in distributions.
            if broker.kind() == BrokerKind::Ottla {
                kcat(broker, listener, login);
            }
        }
    }
}

fn wrong_password(broker: &BrokerProcess) {
    let rejected =
        clients::java_tool_as("TopicCommand", broker, "SASL_SSL", "PLAIN", "ann", "wrong")
            .arg("--list")
            .fail();
    rejected.expect_exception(
        "SaslAuthenticationException",
        "Authentication failed: Invalid username or password",
    );
}
