//! Roles, which Kafka's tool manages, and ACLs that are only tried out.

use std::time::Duration;

use ottla_tests::{BrokerKind, BrokerProcess, Suite, wait};
use serde_json::Value;

use crate::product::security::acls::{PLAIN, TOPIC_DENIED, acls, produce};
use crate::product::security::clients::kcat_tool;
use crate::product::security::settings;

const LOGGED_WITHIN: Duration = Duration::from_secs(10);
/// The logger of the audit log.
const AUDIT: &str = "ottla_audit: ";

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("members_of_a_role_have_its_rights", |broker| {
            // To Apache Kafka, such ACLs mean nothing.
            if broker.kind() == BrokerKind::Ottla {
                members(broker);
            }
        })
        .case("acls_can_be_tried_out", |broker| {
            if broker.kind() == BrokerKind::Ottla {
                trial();
            }
        });
}

fn members(broker: &BrokerProcess) {
    let allow = |principal: &str, operation: &str, on: &[&str]| {
        let acl = [
            "--add",
            "--allow-principal",
            principal,
            "--operation",
            operation,
        ];
        acls(broker, &[&acl[..], on].concat());
    };
    let on_topic = ["--topic", "ledger"];
    allow("Role:writer", "Write", &on_topic);
    allow("Role:writer", "Create", &on_topic);
    produce(broker, "ledger")
        .fail()
        .expect_error_text(TOPIC_DENIED);
    allow("User:ann", "All", &["--user-principal", "Role:writer"]);
    produce(broker, "ledger").succeed();
    // Other tests use this broker, too.
    let rejected = audited(broker, "a refusal of ann", |event| {
        event["status_id"] == 2 && event["resources"][0]["name"] == "ledger"
    });
    assert_eq!(rejected["actor"]["user"]["name"], "User:ann");
    let changed = audited(broker, "a new ACL", |event| {
        event["api"]["operation"] == "CreateAcls" && event["status_id"] == 1
    });
    assert_eq!(changed["actor"]["user"]["name"], "User:ANONYMOUS");
    let signed_in = audited(broker, "a sign-in of ann", |event| {
        event["class_uid"] == 3002 && event["user"]["name"] == "ann" && event["status_id"] == 1
    });
    assert!(signed_in["auth_protocol"].is_string(), "{signed_in}");
}

/// A cluster with an ACL that excludes ann, taken from `log` to `enforce`.
fn trial() {
    let settings = settings().with("ottla.authorizer.mode", "log");
    let started = BrokerProcess::start(BrokerKind::Ottla, settings);
    let mut broker = started.expect("a broker starts");
    let of_bob = [
        "--add",
        "--allow-principal",
        "User:bob",
        "--operation",
        "All",
    ];
    acls(&broker, &[&of_bob[..], &["--topic", "guarded"]].concat());
    produce(&broker, "guarded").succeed();
    let told = audited(&broker, "what would be refused", |event| {
        let detail = event["status_detail"].as_str().unwrap_or_default();
        detail.contains("WRITE on topic guarded would be refused")
    });
    assert_eq!(told["actor"]["user"]["name"], "User:ann");
    assert_eq!(told["status_id"], 1);
    let list = || {
        kcat_tool(&broker, "SASL_PLAINTEXT", PLAIN)
            .arg("-L")
            .succeed()
    };
    assert!(list().stdout.contains("guarded"));
    broker.set_config("ottla.authorizer.mode", "enforce");
    broker.restart().expect("it starts again");
    produce(&broker, "guarded")
        .fail()
        .expect_error_text(TOPIC_DENIED);
    let listed = kcat_tool(&broker, "SASL_PLAINTEXT", PLAIN)
        .arg("-L")
        .succeed();
    assert!(!listed.stdout.contains("guarded"), "{listed}");
}

/// Waits for an event in the audit log.
fn audited(broker: &BrokerProcess, what: &str, is_it: impl Fn(&Value) -> bool) -> Value {
    wait::until(what, LOGGED_WITHIN, || {
        let log = broker.log();
        let lines = log.lines().filter_map(|line| line.split_once(AUDIT));
        let mut events = lines.map(|(_, event)| serde_json::from_str(event).expect("JSON"));
        events.find(|event| is_it(event))
    })
}
