//! ACLs that Kafka's tool creates, and what they allow a client.

use ottla_tests::{BrokerProcess, Suite, Tool, ToolOutput};

use crate::product::security::clients::{Credentials, kcat_tool};

pub(crate) const PLAIN: Credentials = Credentials::Password { mechanism: "PLAIN" };
/// How kcat prints TOPIC_AUTHORIZATION_FAILED.
pub(crate) const TOPIC_DENIED: &str = "Broker: Topic authorization failed";

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("acls_allow_and_deny_topics", topics)
        .case("acls_are_listed_and_removed", listed);
}

/// Kafka's tool on the listener whose clients are super users.
pub(crate) fn acls(broker: &BrokerProcess, arguments: &[&str]) -> ToolOutput {
    Tool::kafka("org.apache.kafka.tools.AclCommand")
        .args(["--bootstrap-server", &broker.bootstrap()])
        .args(arguments)
        .succeed()
}

/// Produces as the user ann.
pub(crate) fn produce(broker: &BrokerProcess, topic: &str) -> Tool {
    kcat_tool(broker, "SASL_PLAINTEXT", PLAIN)
        .args(["-P", "-t", topic])
        .stdin("one\n")
}

fn topics(broker: &BrokerProcess) {
    produce(broker, "open").succeed();
    let of_bob = [
        "--add",
        "--allow-principal",
        "User:bob",
        "--operation",
        "All",
    ];
    let guarded = ["--topic", "guarded", "--resource-pattern-type", "prefixed"];
    acls(broker, &[&of_bob[..], &guarded[..]].concat());
    produce(broker, "guarded-1")
        .fail()
        .expect_error_text(TOPIC_DENIED);

    let of_ann = [
        "--add",
        "--allow-principal",
        "User:ann",
        "--operation",
        "Write",
        "--operation",
        "Create",
    ];
    acls(broker, &[&of_ann[..], &["--topic", "guarded-1"]].concat());
    produce(broker, "guarded-1").succeed();
    produce(broker, "guarded-2")
        .fail()
        .expect_error_text(TOPIC_DENIED);
    kcat_tool(broker, "SASL_PLAINTEXT", PLAIN)
        .args(["-C", "-t", "guarded-1", "-e", "-q"])
        .fail()
        .expect_error_text(TOPIC_DENIED);

    let denied = [
        "--add",
        "--deny-principal",
        "User:*",
        "--operation",
        "Write",
    ];
    acls(broker, &[&denied[..], &["--topic", "guarded-1"]].concat());
    produce(broker, "guarded-1")
        .fail()
        .expect_error_text(TOPIC_DENIED);
}

fn listed(broker: &BrokerProcess) {
    let acl = [
        "--allow-principal",
        "User:cy",
        "--operation",
        "Read",
        "--group",
        "listed",
    ];
    acls(broker, &[&["--add"], &acl[..]].concat());
    let text = "(principal=User:cy, host=*, operation=READ, permissionType=ALLOW)";
    acls(broker, &["--list", "--group", "listed"]).expect_text(text);
    acls(broker, &[&["--remove", "--force"], &acl[..]].concat());
    let left = acls(broker, &["--list", "--group", "listed"]);
    assert!(!left.stdout.contains("User:cy"), "{left}");
}
