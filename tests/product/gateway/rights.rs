//! Users see and do only what ACLs allow.

use ottla_tests::broker::ottla_program;
use ottla_tests::registry::RegistryClient;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, Suite, Tool, standalone_cases};
use serde_json::json;

use crate::product::gateway::run::{
    HttpConsumer, NO_BODY, PATIENCE, cluster_path, in_format, post, settings, with_values,
};

const ADMIN: &str = "Authorization: Basic YWRtaW46c2VjcmV0"; // admin:secret
const ANN: &str = "Authorization: Basic YW5uOnNlY3JldA=="; // ann:secret
const AS_ADMIN: &str = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=admin -X sasl.password=secret";

fn administer(broker: &BrokerProcess, line: &str) {
    let line = format!(
        "{line} {AS_ADMIN} -b {}",
        broker.bootstrap_with("SASL_PLAINTEXT")
    );
    let program = Tool::program(ottla_program().expect("the program can be built"));
    program.args(line.split(' ')).stdin("secret\n").succeed();
}

fn allow(broker: &BrokerProcess, right: &str) {
    administer(broker, &format!("acl create --allow ann -o {right}"));
}

/// With a record in each of the topics orders and secret. Returns clients of the administrator and of ann.
fn start() -> (BrokerProcess, RegistryClient, RegistryClient) {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let settings = settings()
        .with_listener("SASL_PLAINTEXT")
        .with("sasl.enabled.mechanisms", "SCRAM-SHA-512")
        .with("ottla.founding.user", "admin")
        .with("ottla.founding.password", "secret")
        .with("ottla.gateway.consumers.max", "8")
        .with("authorizer.class.name", authorizer);
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    administer(&broker, "user create ann --password-file -");
    let http = RegistryClient::of(&broker);
    post(&http.with(ADMIN), "orders", [1]);
    post(&http.with(ADMIN), "secret", [2]);
    (broker, http.with(ADMIN), http.with(ANN))
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        topics_and_schemas_need_the_rights_of_any_client,
        a_consumer_belongs_to_its_user_and_has_that_users_rights,
        each_poll_is_judged_by_its_own_host,
        a_user_has_a_share_of_the_consumers_and_loses_them_when_deleted,
        a_user_has_a_share_of_the_waiting_reads,
    );
}

fn topics_and_schemas_need_the_rights_of_any_client() {
    let (broker, admin, ann) = start();
    let (json, one) = (in_format(&ann, "json"), with_values([1]));
    assert_eq!(ann.get("/topics"), json!([]));
    for topic in ["orders", "none"] {
        ann.fail(&format!("GET /topics/{topic}"), NO_BODY, 40301);
        ann.fail(
            &format!("GET /topics/{topic}/partitions/0/offsets"),
            NO_BODY,
            40301,
        );
        json.fail(&format!("POST /topics/{topic}"), &one, 40301);
    }
    RegistryClient::of(&broker).fail("GET /topics/orders", NO_BODY, 401);

    allow(&broker, "describe --topic orders --topic none");
    assert_eq!(ann.get("/topics"), json!(["orders"]));
    assert_eq!(ann.get("/topics/orders")["configs"], json!({}));
    let (avro, read) = (
        in_format(&ann, "avro"),
        "GET /topics/orders/partitions/0/records",
    );
    let with_text = json!({"value_schema": r#""int""#, "records": [{"value": 1}]});
    ann.fail(read, NO_BODY, 40301);
    json.fail("POST /topics/orders", &one, 40301);
    json.fail("POST /topics/none", &one, 40301);
    avro.fail("POST /topics/orders", &with_text, 40301);
    assert_eq!(admin.get("/subjects"), json!([]));
    assert_eq!(admin.get("/topics"), json!(["orders", "secret"]));

    allow(&broker, "write -o read --topic orders");
    avro.succeed("POST /topics/orders", &with_text);
    assert_eq!(
        avro.succeed(&format!("{read}?offset=1"), NO_BODY)[0]["value"],
        1
    );
    let id = admin.register("secret-value", &json!({"schema": r#""long""#}));
    let with_id = json!({"value_schema_id": id, "records": [{"value": 1}]});
    avro.fail("POST /topics/orders", &with_id, 42207);
    let admin = in_format(&admin, "avro");
    admin.fail("POST /topics/orders", &with_id, 42207);
    let by_subject = json!({"value": {"subject": "secret-value", "data": 1}});
    let records = format!("POST {}/topics/orders/records", cluster_path(&admin));
    assert_eq!(avro.succeed(&records, &by_subject)["error_code"], 42207);
    assert_eq!(admin.succeed(&records, &by_subject)["error_code"], 200);
    avro.fail(&format!("{read}?offset=2"), NO_BODY, 40801);
}

fn a_consumer_belongs_to_its_user_and_has_that_users_rights() {
    let (broker, admin, ann) = start();
    let named = json!({"name": "c"});
    let others = HttpConsumer::new(&admin, "g", &named);
    ann.fail("POST /consumers/g", &named, 40301);
    allow(&broker, "read --group g");
    for line in [
        "GET /records",
        "GET /subscription",
        "POST /offsets",
        "DELETE",
    ] {
        ann.fail(&others.line(line), NO_BODY, 40403);
    }
    let own = HttpConsumer::new(&ann, "g", &named);
    own.fail("POST /subscription", &json!({"topics": ["orders"]}), 40301);
    let secret = json!({"partitions": [{"topic": "secret", "partition": 0}]});
    own.fail("POST /assignments", &secret, 40301);

    allow(&broker, "read --topic orders");
    own.change("POST /subscription", &json!({"topic_pattern": ".*"}));
    assert_eq!(own.values(1), [1]);
    assert_eq!(own.get("/subscription"), json!({"topics": ["orders"]}));
    assert_eq!(others.get("/subscription"), json!({"topics": []}));

    administer(&broker, "acl create --deny ann -o read --topic orders");
    post(&admin, "orders", [3]);
    own.fail("GET /records?timeout=30000", NO_BODY, 40301);
    own.fail("POST /offsets", NO_BODY, 40301);
}

fn each_poll_is_judged_by_its_own_host() {
    let (broker, admin, ann) = start();
    allow(&broker, "read --group g");
    allow(&broker, "read --topic orders --host 127.0.0.1");
    let own = HttpConsumer::new(&ann, "g", &json!({"name": "c"}));
    let partitions = json!({"partitions": [{"topic": "orders", "partition": 0}]});
    own.change("POST /assignments", &partitions);
    assert_eq!(own.values(1), [1]);
    post(&admin, "orders", [2]);
    let poll = own.line("GET /records?timeout=30000");
    own.http.on_loopback_host(2).fail(&poll, NO_BODY, 40301);
    assert_eq!(own.values(1), [2]);

    let long = json!({"topic_pattern": "a".repeat(100_000)});
    let message = own.http.fail(&own.line("POST /subscription"), &long, 422);
    assert!(message.contains("32767 bytes"), "{message}");
}

fn a_user_has_a_share_of_the_consumers_and_loses_them_when_deleted() {
    let (broker, admin, ann) = start();
    allow(&broker, "read --group g");
    for _ in 0..6 {
        ann.succeed("POST /consumers/g", &json!({}));
    }
    let message = ann.fail("POST /consumers/g", &json!({}), 503);
    assert!(message.contains("your share"), "{message}");
    admin.succeed("POST /consumers/g", &json!({}));
    administer(&broker, "user delete ann --yes");
    administer(&broker, "user create ann --password-file -");
    until(
        "the consumers of the deleted user are gone",
        PATIENCE,
        || {
            let metrics = admin.send("GET /metrics", NO_BODY).body;
            metrics
                .contains("\nottla_gateway_consumers 1\n")
                .then_some(())
        },
    );
}

fn a_user_has_a_share_of_the_waiting_reads() {
    let (broker, admin, ann) = start();
    administer(&broker, "topic create quiet");
    allow(&broker, "read --topic quiet");
    let (line, header) = (
        "GET /topics/quiet/partitions/0/records?timeout=30000",
        format!("{ANN}\r\n"),
    );
    ann.get("/topics/quiet");
    let _waiting = Vec::from_iter((0..192).map(|_| super::limits::begin(&ann, line, &header)));
    until("the reads wait", PATIENCE, || {
        let metrics = admin.send("GET /metrics", NO_BODY).body;
        metrics
            .contains("\nottla_gateway_reads 192\n")
            .then_some(())
    });
    let message = ann.fail(line, NO_BODY, 503);
    assert!(message.contains("your share"), "{message}");
    admin.get("/topics/quiet/partitions/0/records?timeout=1");
}
