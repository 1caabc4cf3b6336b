//! No permission grows by a detour, and one user cannot use up what all share.

use std::os::unix::fs::PermissionsExt;

use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{Suite, standalone_cases};
use serde_json::json;

use crate::product::registry::rights::{ADMIN, ANN, administer, broker_logs, settings, start};
use crate::product::registry::run::{NO_BODY, and, ottla, start_with};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_private_plaintext_listener_does_not_open_the_http_port,
        a_topic_prefix_covers_no_subject,
        only_an_administrator_chooses_schema_ids_and_the_highest_one_ends_nothing,
        a_resolved_schema_needs_the_right_to_read_its_references,
        one_user_cannot_fill_the_registry,
        a_deleted_user_loses_its_tokens,
        each_deleted_topic_is_audited_although_its_request_has_failed_in_part,
        secrets_on_disk_are_hidden_from_other_users_and_from_dumps,
    );
}

fn a_private_plaintext_listener_does_not_open_the_http_port() {
    let settings = || settings().with("super.users", "User:ANONYMOUS");
    let (broker, anonymous) = start(settings());
    broker_logs(
        &broker,
        &[
            "The HTTP port at",
            "to authenticated clients only; ACLs apply",
        ],
    );
    anonymous.fail("GET /topics", NO_BODY, 401);
    anonymous.fail("DELETE /subjects/secret-value", NO_BODY, 401);
    assert_eq!(anonymous.send("GET /metrics", NO_BODY).status, 401);
    assert_eq!(anonymous.send("GET /readyz", NO_BODY).status, 200);
    let (_broker, anonymous) = start(settings().with("ottla.http.access", "anonymous"));
    assert_eq!(anonymous.get("/subjects/secret-value/versions"), json!([1]));
    assert_eq!(anonymous.send("GET /metrics", NO_BODY).status, 200);
}

fn a_topic_prefix_covers_no_subject() {
    let (broker, registry) = start(settings());
    let ann = registry.with(ANN);
    administer(
        &broker,
        "acl create --allow ann -o all --topic sub* --topic subject*",
    );
    assert_eq!(ann.get("/subjects"), json!([]));
    ann.fail("DELETE /subjects/secret-value", NO_BODY, 40301);
    administer(
        &broker,
        "acl create --allow ann -o read --topic subject:ord*",
    );
    administer(&broker, "acl create --deny ann -o all --topic su*");
    assert_eq!(ann.get("/subjects"), json!(["orders-value"]));
    ann.fail("DELETE /subjects/orders-value", NO_BODY, 40301);
}

fn only_an_administrator_chooses_schema_ids_and_the_highest_one_ends_nothing() {
    let (broker, registry) = start(settings());
    let (admin, ann) = (registry.with(ADMIN), registry.with(ANN));
    administer(&broker, "acl create --allow ann -o all --topic ann*");
    ann.succeed("PUT /mode/ann-value", &json!({"mode": "IMPORT"}));
    let highest = and(avro_record("Last", &[]), &json!({"id": i32::MAX}));
    let message = ann.fail("POST /subjects/ann-value/versions", &highest, 40301);
    assert!(
        message.contains("ALTER_CONFIGS on the cluster"),
        "{message}"
    );
    assert_eq!(admin.register("ann-value", &highest), i32::MAX);
    let first = admin.register("first", &avro_record("First", &[]));
    admin.succeed("DELETE /subjects/first", NO_BODY);
    admin.succeed("DELETE /subjects/first?permanent=true", NO_BODY);
    let second = admin.register("second", &avro_record("Second", &[]));
    assert!(
        first > 2 && second > 2 && first != second,
        "{first}, {second}"
    );
}

fn a_resolved_schema_needs_the_right_to_read_its_references() {
    let (broker, registry) = start(settings());
    let (admin, ann) = (registry.with(ADMIN), registry.with(ANN));
    let referring = |name: &str, target: &str, subject: &str| {
        let fields = json!([{"name": "inner", "type": target}]);
        let schema = json!({"type": "record", "name": name, "fields": fields}).to_string();
        json!({"schema": schema, "references": [{"name": target, "subject": subject, "version": 1}]})
    };
    admin.register("ann-key", &referring("Middle", "Secret", "secret-value"));
    let id = admin.register("ann-value", &referring("Outer", "Middle", "ann-key"));
    administer(&broker, "acl create --allow ann -o read --topic ann");
    ann.get("/subjects/ann-value/versions/1");
    let paths = [
        "/subjects/ann-value/versions/1".to_owned(),
        format!("/schemas/ids/{id}"),
    ];
    for path in &paths {
        ann.fail(&format!("GET {path}?format=resolved"), NO_BODY, 40301);
    }
    administer(&broker, "acl create --allow ann -o read --topic secret");
    let resolved = ann.get(&format!("{}?format=resolved", paths[0]));
    assert!(
        resolved["schema"].to_string().contains("Secret"),
        "{resolved}"
    );
}

fn one_user_cannot_fill_the_registry() {
    let (broker, registry) = start(settings().with("ottla.schemas.bytes.max", "100000"));
    administer(&broker, "acl create --allow ann -o write --topic ann*");
    let register = |http: &RegistryClient, number: usize| {
        let schema = json!({"type": "record", "name": format!("R{number}"), "fields": [], "doc": "x".repeat(9_000)});
        let line = format!("POST /subjects/ann{number}-value/versions");
        http.send(&line, &json!({"schema": schema.to_string()}))
    };
    let mut attempts = (0..20).map(|number| register(&registry.with(ANN), number));
    let rejected = attempts
        .find(|it| it.status != 200)
        .expect("there is a limit");
    assert!(
        rejected.body.contains("their share of the registry"),
        "{rejected:?}"
    );
    assert_eq!(register(&registry.with(ADMIN), 100).status, 200);
}

fn a_deleted_user_loses_its_tokens() {
    let (broker, _) =
        start(settings().with("delegation.token.secret.key", "the same on all brokers"));
    let address = broker.bootstrap_with("SASL_PLAINTEXT");
    let login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=ann -X sasl.password=secret";
    let token = ottla(&format!("token create {login} -b {address}")).succeed();
    broker_logs(&broker, &["CreateDelegationToken", "token of User:ann"]);
    let file = tempfile::NamedTempFile::new().expect("there is room");
    std::fs::write(&file, token.stdout).expect("there is room");
    let with_token =
        || ottla(&format!("topic list -b {address} --command-config")).arg(file.path());
    with_token().succeed();
    administer(&broker, "user delete ann --yes");
    broker_logs(
        &broker,
        &[
            "AlterUserScramCredentials",
            "\"activity_id\":4",
            "password deleted",
        ],
    );
    administer(&broker, "user create ann --password-file -");
    with_token()
        .fail()
        .expect_error_text("uthentication failed");
}

fn each_deleted_topic_is_audited_although_its_request_has_failed_in_part() {
    let (broker, _) = start(settings());
    for topic in ["first", "second", "third"] {
        administer(&broker, &format!("topic create {topic}"));
    }
    administer(&broker, "topic clone first copy");
    broker_logs(&broker, &["CreateTopics", "clone of first"]);
    administer(
        &broker,
        "acl create --allow User:ANONYMOUS -o delete --topic *",
    );
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let client = ottla_tests::client::connect(&broker).await;
        for topic in ["second", "third", "copy"] {
            let names = [topic, "missing"];
            client.admin().delete_topics(&names).await.expect("it responds");
            let deleted = format!(r#"{{"data":{{"result":"applied"}},"name":"{topic}""#);
            let failed = r#"{"data":{"error":"UNKNOWN_TOPIC_OR_PARTITION","result":"failed"},"name":"missing""#;
            broker_logs(&broker, &["DeleteTopics", &deleted, failed]);
        }
    });
}

fn secrets_on_disk_are_hidden_from_other_users_and_from_dumps() {
    let (broker, _) = start_with(ottla_tests::BrokerSettings::quick());
    let alter = "config alter broker 1 --set my.plugin.password=not-for-dumps --set log.retention.ms=123456789";
    ottla(&format!("{alter} -b {}", broker.bootstrap())).succeed();
    let entries = std::fs::read_dir(broker.data_directory()).expect("it exists");
    let mut logs = entries.flatten().map(|it| it.path());
    let metadata =
        logs.find(|it| it.is_dir() && it.to_string_lossy().contains("__cluster_metadata"));
    let metadata = metadata.expect("there is a metadata log");
    let mode = metadata.metadata().expect("it exists").permissions().mode();
    assert_eq!(mode & 0o007, 0, "{mode:o}");
    let warns = || {
        let doctor = ottla("doctor --no-cluster --data").arg(broker.data_directory());
        doctor.run().stdout.contains("chmod o-rwx")
    };
    assert!(!warns());
    for directory in metadata.ancestors().take(3) {
        std::fs::set_permissions(directory, PermissionsExt::from_mode(0o755)).expect("it is ours");
    }
    let is_open = |it: &std::path::Path| {
        it.metadata()
            .is_ok_and(|it| it.permissions().mode() & 0o001 != 0)
    };
    assert_eq!(warns(), metadata.ancestors().all(is_open));
    let dump = ottla("dump --records").arg(&metadata).succeed();
    dump.expect_text("my.plugin.password")
        .expect_text("123456789");
    assert!(!dump.stdout.contains("not-for-dumps"), "{dump}");
}
