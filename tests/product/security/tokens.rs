//! Clients with tokens of an authorization server.

use std::fs;

use ottla_tests::broker::ottla_program;
use ottla_tests::registry::RegistryClient;
use ottla_tests::{BrokerKind, BrokerProcess, Suite, Tool, standalone_cases};
use serde_json::{Value, json};

use crate::product::common::run::ottla_line;
use crate::product::gateway::run::cluster_path;
use crate::product::security::authorization_server::{now, shared};
use crate::product::security::clients::{self, Credentials};
use crate::product::security::settings;
use crate::product::security::steady_writer::{Writer, secured_config};

pub(crate) fn add_to(suite: &mut Suite) {
    for protocol in ["SASL_SSL", "SASL_PLAINTEXT"] {
        let name = |client: &str| format!("{client}_with_tokens_over_{}", protocol.to_lowercase());
        let token = Credentials::AccessToken;
        suite.case(&name("java"), move |broker| {
            clients::java(broker, protocol, token);
        });
        suite.case(&name("python"), move |broker| {
            clients::python(broker, protocol, token);
        });
        suite.case(&name("go"), move |broker| {
            clients::go(broker, protocol, token)
        });
    }
    suite.case("bad_tokens_are_refused", rejected);
    suite.case("the_authorization_server_gets_another_key", replaced_key);
    suite.case("the_command_line_has_tokens", command_line);
    suite.case("the_registry_takes_access_tokens", registry);
    standalone_cases!(suite; a_token_whose_groups_are_elsewhere_is_rejected, a_job_does_not_evade_an_acl_that_denies_a_group);
}

fn a_token_whose_groups_are_elsewhere_is_rejected() {
    let settings = settings().with("ottla.sasl.oauthbearer.groups.claim.name", "groups");
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    let with = |claim| {
        let header = format!("Authorization: Bearer {}", shared().token(&[claim]));
        RegistryClient::of(&broker).with(&header)
    };
    with(("groups", json!(["contractors"]))).get("/topics");
    with(("_claim_names", json!({"address": "src1"}))).get("/topics");
    for claim in [
        ("_claim_names", json!({"groups": "src1"})),
        ("hasgroups", json!(true)),
    ] {
        let message = with(claim).fail("GET /topics", &Value::Null, 401);
        assert!(message.contains("limit the groups"), "{message}");
    }
}

fn a_job_does_not_evade_an_acl_that_denies_a_group() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let settings = settings()
        .with("ottla.sasl.oauthbearer.groups.claim.name", "groups")
        .with("authorizer.class.name", authorizer)
        .with("allow.everyone.if.no.acl.found", "true");
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    let member_of = |group: &str| {
        let token = shared().token(&[("groups", json!([group]))]);
        RegistryClient::of(&broker).with(&format!("Authorization: Bearer {token}"))
    };
    let staff = member_of("staff");
    let cluster = cluster_path(&staff);
    let create = |path: &str, body: &Value| {
        let response = staff.send(&format!("POST {cluster}/{path}"), body);
        assert_eq!(response.status, 201, "{}", response.body);
    };
    create("topics", &json!({"topic_name": "salaries"}));
    for who in ["--deny Group:contractors", "--allow User:*"] {
        let create = format!("acl create {who} --operation write --topic salaries");
        ottla_line(&broker, &create).succeed();
    }
    let target = json!({"name": "ottla.forward.to", "value": "salaries"});
    let waiting = json!({"topic_name": "later", "configs": [target]});
    let denied = member_of("contractors").send(&format!("POST {cluster}/topics"), &waiting);
    assert!(
        denied.body.contains("denies one of your groups"),
        "{}",
        denied.body
    );
    create("topics", &waiting);
}

fn registry(broker: &BrokerProcess) {
    if broker.kind() != ottla_tests::BrokerKind::Ottla {
        return;
    }
    let registry = RegistryClient::of(broker);
    let with = |changes: &[_]| {
        registry.with(&format!(
            "Authorization: Bearer {}",
            shared().token(changes)
        ))
    };
    let body = json!({"compatibility": "NONE"});
    with(&[("sub", json!("stranger"))]).succeed("PUT /config", &body);
    let is_audited = |line: &str| line.contains("SetConfig") && line.contains("User:stranger");
    ottla_tests::wait::until(
        "its change is audited",
        std::time::Duration::from_secs(10),
        || broker.log().lines().any(is_audited).then_some(()),
    );
    let message = with(&[("aud", json!("others"))]).fail("PUT /config", &body, 401);
    assert!(
        message.starts_with("The access token is not valid"),
        "{message}"
    );
}

/// One of Kafka's tools with this token.
fn with_token(broker: &BrokerProcess, token: &str) -> Tool {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(file.path(), token).expect("a temporary file can be written");
    let (_, path) = file.keep().expect("a temporary file can stay");
    let settings = format!(
        "security.protocol=SASL_PLAINTEXT\n{}",
        clients::access_token_settings(&format!("file://{}", path.display()))
    );
    let files = "-Dorg.apache.kafka.sasl.oauthbearer.allowed";
    let allowed = format!("{files}.urls=file://{0} {files}.files={0}", path.display());
    clients::java_tool_with("TopicCommand", broker, "SASL_PLAINTEXT", &settings)
        .env("JDK_JAVA_OPTIONS", allowed)
        .arg("--list")
}

fn rejected(broker: &BrokerProcess) {
    let server = shared();
    with_token(broker, &server.token(&[])).succeed();
    let good = server.token(&[]);
    let (signed, signature) = good.rsplit_once('.').expect("three parts");
    let reversed: String = signature.chars().rev().collect();
    let bad = [
        server.token(&[("exp", json!(now() - 60)), ("iat", json!(now() - 600))]),
        server.token(&[("aud", json!("others"))]),
        server.token(&[("iss", json!("https://others.example"))]),
        format!("{signed}.{reversed}"),
    ];
    for token in bad {
        with_token(broker, &token).fail().expect_exception(
            "SaslAuthenticationException",
            "{\"status\":\"invalid_token\"}",
        );
    }
}

fn replaced_key(broker: &BrokerProcess) {
    clients::java(broker, "SASL_PLAINTEXT", Credentials::AccessToken);
    let settings = clients::access_token_settings(&shared().token_url());
    let mut settings: Vec<_> = settings
        .lines()
        .filter_map(|line| line.split_once('='))
        .collect();
    settings.retain(|(name, _)| !name.ends_with(".class"));
    settings.push(("security.protocol", "SASL_PLAINTEXT"));
    let at = broker.bootstrap_with("SASL_PLAINTEXT");
    let writer = Writer::start(secured_config(&at, &settings));
    shared().replace_key();
    clients::java(broker, "SASL_PLAINTEXT", Credentials::AccessToken);
    eprintln!("{:?}", writer.stop());
}

fn command_line(broker: &BrokerProcess) {
    if broker.kind() != BrokerKind::Ottla {
        return;
    }
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let settings = clients::access_token_settings(&shared().token_url());
    let settings = format!("security.protocol=SASL_PLAINTEXT\n{settings}");
    fs::write(file.path(), settings).expect("a temporary file can be written");
    Tool::program(ottla_program().expect("the program can be built"))
        .args(["cluster", "describe"])
        .args(["-b", &broker.bootstrap_with("SASL_PLAINTEXT")])
        .arg("--command-config")
        .arg(file.path())
        .succeed();
}
