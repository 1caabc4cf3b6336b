//! Users see and do only what ACLs allow.

use ottla_tests::folders::key_store;
use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{BrokerProcess, BrokerSettings, Suite, ToolOutput, standalone_cases};
use serde_json::json;

use crate::product::registry::run::{NO_BODY, and, ottla, start_with};

pub(crate) const ADMIN: &str = "Authorization: Basic YWRtaW46c2VjcmV0"; // admin:secret
pub(crate) const ANN: &str = "Authorization: Basic YW5uOnNlY3JldA=="; // ann:secret
const ANN_WRONG: &str = "Authorization: Basic YW5uOndyb25n"; // ann:wrong
const AS_ADMIN: &str = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=admin -X sasl.password=secret";

pub(crate) fn settings() -> BrokerSettings {
    BrokerSettings::quick()
        .with_listener("SASL_PLAINTEXT")
        .with("sasl.enabled.mechanisms", "SCRAM-SHA-512")
        .with("ottla.founding.user", "admin")
        .with("ottla.founding.password", "secret")
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
}

pub(super) fn administer(broker: &BrokerProcess, line: &str) -> ToolOutput {
    let address = broker.bootstrap_with("SASL_PLAINTEXT");
    ottla(&format!("{line} {AS_ADMIN} -b {address}"))
        .stdin("secret\n")
        .succeed()
}

/// With the subjects orders-value and secret-value, and the user ann.
pub(super) fn start(settings: BrokerSettings) -> (BrokerProcess, RegistryClient) {
    let (broker, registry) = start_with(settings);
    administer(&broker, "user create ann --password-file -");
    let admin = registry.with(ADMIN);
    assert_eq!(
        admin.register("orders-value", &avro_record("Order", &[])),
        1
    );
    assert_eq!(
        admin.register("secret-value", &avro_record("Secret", &[])),
        2
    );
    (broker, registry)
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        what_a_user_may_not_read_looks_as_if_it_did_not_exist,
        each_change_needs_its_right_and_is_audited,
        a_subject_is_not_open_to_everybody_if_its_topic_is_not,
        wrong_passwords_are_limited_and_a_deleted_user_is_out_at_once,
        an_address_with_tls_takes_passwords_and_certificates,
    );
}

fn what_a_user_may_not_read_looks_as_if_it_did_not_exist() {
    let (broker, registry) = start(settings());
    let (admin, ann) = (registry.with(ADMIN), registry.with(ANN));
    admin.register(":.hidden:a", &avro_record("Order", &[]));
    admin.register("secret-key", &avro_record("Order", &[]));
    admin.succeed(
        "PUT /config/secret-value",
        &json!({"compatibility": "NONE"}),
    );
    assert_eq!(
        (ann.get("/subjects"), ann.get("/schemas")),
        (json!([]), json!([]))
    );
    administer(&broker, "acl create --allow ann -o read --topic orders");
    assert_eq!(
        (ann.get("/subjects"), ann.get("/contexts")),
        (json!(["orders-value"]), json!(["."]))
    );
    assert_eq!(ann.get("/schemas/ids/1/subjects"), json!(["orders-value"]));
    assert_eq!(
        ann.get("/config/secret-value?defaultToGlobal=true"),
        json!({"compatibilityLevel": "BACKWARD"})
    );
    let guid = admin.get("/schemas/ids/2")["guid"]
        .as_str()
        .unwrap()
        .to_owned();
    for (path, code) in [
        ("/subjects/secret-value/versions", 40401),
        ("/subjects/secret-value/versions/1/schema", 40401),
        ("/schemas/ids/2", 40403),
        (&format!("/schemas/guids/{guid}"), 40403),
        ("/config/secret-value", 40408),
        ("/_schemas", 40301),
    ] {
        ann.fail(&format!("GET {path}"), NO_BODY, code);
    }
    ann.fail(
        "POST /subjects/secret-value",
        &avro_record("Secret", &[]),
        40401,
    );
    ann.fail(
        "POST /compatibility/subjects/secret-value/versions",
        &avro_record("A", &[]),
        40301,
    );

    // Neither a reference nor an alias is a way around.
    administer(&broker, "acl create --allow ann -o all --topic subject:own");
    let references =
        json!({"references": [{"name": "Secret", "subject": "secret-value", "version": 1}]});
    ann.fail(
        "POST /subjects/own/versions",
        &and(avro_record("A", &[]), &references),
        42201,
    );
    ann.succeed("PUT /config/own", &json!({"alias": "secret-value"}));
    ann.fail("GET /subjects/own/versions", NO_BODY, 40401);
    ann.fail("DELETE /subjects/own", NO_BODY, 40301);

    administer(
        &broker,
        "acl create --deny ann -o all --topic subject:orders-value",
    );
    ann.fail("GET /schemas/ids/1", NO_BODY, 40403);
}

fn each_change_needs_its_right_and_is_audited() {
    let (broker, registry) = start(settings());
    let ann = registry.with(ANN);
    let level = json!({"compatibility": "NONE"});
    for (line, body, acl) in [
        (
            "POST /subjects/orders-value/versions",
            &avro_record("Order", &["a?"]),
            "write --topic orders",
        ),
        (
            "PUT /config/orders-value",
            &level,
            "alter-configs --topic orders",
        ),
        (
            "DELETE /subjects/orders-value",
            NO_BODY,
            "delete --topic subject:*",
        ),
        ("PUT /config", &level, "alter-configs --cluster"),
    ] {
        registry.fail(line, body, 401);
        let message = ann.fail(line, body, 40301);
        assert!(
            message.starts_with("Permission denied: User:ann needs an ACL"),
            "{message}"
        );
        administer(&broker, &format!("acl create --allow ann -o {acl}"));
        ann.succeed(line, body);
    }
    let removal =
        br#"{"keytype":"SCHEMA","subject":"secret-value","version":2} {"id":9,"schema":"x"}"#;
    assert_eq!(ann.try_send("POST /_schemas", removal).unwrap().status, 403);
    broker_logs(
        &broker,
        &["DeleteSubject", "User:ann", "\"name\":\"orders-value\""],
    );
    broker_logs(
        &broker,
        &["RegisterSchema", "subject:orders-value was refused"],
    );
}

pub(super) fn broker_logs(broker: &BrokerProcess, parts: &[&str]) {
    let has_line = || {
        broker
            .log()
            .lines()
            .any(|line| parts.iter().all(|it| line.contains(it)))
    };
    let found = ottla_tests::wait::poll(std::time::Duration::from_secs(10), || {
        has_line().then_some(())
    });
    assert!(found.is_some(), "no {parts:?} in {}", broker.log_tail());
}

fn a_subject_is_not_open_to_everybody_if_its_topic_is_not() {
    let (broker, registry) = start(settings().with("allow.everyone.if.no.acl.found", "true"));
    administer(&broker, "acl create --allow bob -o read --topic secret");
    assert_eq!(registry.with(ANN).get("/subjects"), json!(["orders-value"]));
}

fn wrong_passwords_are_limited_and_a_deleted_user_is_out_at_once() {
    let (broker, registry) = start(settings());
    registry.with(ANN).get("/subjects");
    administer(&broker, "user delete ann --yes");
    let rejected = registry.with(ANN).send("GET /subjects", NO_BODY);
    assert!(
        rejected.status == 401 && rejected.head.contains("www-authenticate: Basic"),
        "{rejected:?}"
    );
    for _ in 1..10 {
        registry.with(ANN_WRONG).fail("GET /subjects", NO_BODY, 401);
    }
    registry.with(ANN_WRONG).fail("GET /subjects", NO_BODY, 429);
    registry.with(ADMIN).get("/subjects");
}

fn an_address_with_tls_takes_passwords_and_certificates() {
    let settings = settings()
        .with("ottla.http.address", "https://127.0.0.1:0, 127.0.0.1:0")
        .with(
            "listener.name.http.ssl.keystore.location",
            &key_store("plain.pem"),
        )
        .with(
            "listener.name.http.ssl.truststore.location",
            &key_store("ca.pem"),
        )
        .with("listener.name.http.ssl.client.auth", "requested")
        .with(
            "listener.name.http.ssl.principal.mapping.rules",
            "RULE:^.*$/certified/",
        )
        .with("super.users", "User:certified");
    let (broker, _) = start(settings);
    let log = broker.log();
    let url = log
        .lines()
        .find_map(|line| line.split_once("Serving the schema registry on "));
    let export = format!(
        "schema export --registry {} -X ssl.ca.location={}",
        url.unwrap().1,
        key_store("ca.pem")
    );
    assert!(export.contains("https://"), "{export}");
    ottla(&export)
        .fail()
        .expect_error_text("Authentication is required");
    ottla(&format!("{export} {AS_ADMIN}"))
        .succeed()
        .expect_text("secret-value");
    let certificate = format!(
        "{export} -X ssl.keystore.location={}",
        key_store("plain.pem")
    );
    ottla(&certificate).succeed().expect_text("secret-value");
}
