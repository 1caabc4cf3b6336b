//! `ottla apply`.

use std::path::Path;

use ottla_tests::dead_letters::FailingQueue;
use ottla_tests::wait::until;
use ottla_tests::{BrokerProcess, Suite, Tool};

use crate::product::common::authorized_broker::{APPLIED_WITHIN, AuthorizedBroker};
use crate::product::common::run::{
    expect_usage_error, json_lines, json_of, ottla_line, own_broker,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("files_are_applied_changed_exported_and_pruned", applied)
        .case(
            "pruning_keeps_the_state_of_redrives_and_streams",
            dependents,
        )
        .case("files_that_cannot_be_applied_change_nothing", rejected);
}

const FIRST: &str = r#"
[[topic]]
name = "orders"
partitions = 2
config.retention.ms = 86400000
config.cleanup.policy = ["compact", "delete"]

[[acl]]
principal = "ann"
allow = ["read", "describe"]
topic = "orders*"

[[quota]]
user = "ann"
consumer-byte-rate = "10M"
"#;

fn apply(broker: &AuthorizedBroker, file: &Path, options: &[&str]) -> Tool {
    broker.admin(&["apply"]).arg(file).args(options)
}

fn wait_until_applied(broker: &AuthorizedBroker, file: &Path, options: &[&str]) {
    until("nothing differs", APPLIED_WITHIN, || {
        (apply(broker, file, options).arg("--check").run().code == Some(0)).then_some(())
    });
}

fn incomplete_export(broker: &AuthorizedBroker) {
    let password = broker.create_user("auditor");
    for line in [
        "acl create --allow User:auditor --cluster --operation describe,describe-configs",
        "config alter group hidden --set share.delivery.count.limit=3",
    ] {
        broker.admin(&Vec::from_iter(line.split(' '))).succeed();
    }
    broker
        .user("auditor", &password, &["apply", "--export"])
        .fail()
        .expect_text("User:auditor")
        .expect_error_text("the export lacks jobs and the settings of groups");
}

fn applied(shared: &BrokerProcess) {
    let broker = &AuthorizedBroker::like(shared);
    let founded = broker.admin(&["apply", "--export"]).succeed().stdout;
    let file = &broker.file("cluster.toml", FIRST.as_bytes());
    let shown = apply(broker, file, &["--dry-run"]).succeed();
    shown
        .expect_text("+ topic orders")
        .expect_text("+ ACL allow User:ann READ on topic orders*");
    expect_usage_error(apply(broker, file, &[]), "--yes to make 4 changes");
    apply(broker, file, &["--check"])
        .fail()
        .expect_error_text("by 4 changes");
    apply(broker, file, &["--yes"]).succeed();
    wait_until_applied(broker, file, &[]);

    let exported = broker.admin(&["apply", "--export"]).succeed();
    exported
        .expect_text("config.\"retention.ms\" = \"86400000\"")
        .expect_text("consumer-byte-rate = \"10M\"");
    let all = ["--prune", "topics,acls,quotas"];
    wait_until_applied(
        broker,
        &broker.file("exported.toml", exported.stdout.as_bytes()),
        &all,
    );

    broker.admin(&["topic", "create", "stray"]).succeed();
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let second = "[[topic]]\r\nname = 'orders'\r\npartitions = 3\r\nconfig.retention.ms = 5000\r\n";
    for (name, text) in [
        ("Orders.TOML", second),
        ("._Orders.toml", "\0"),
        ("README.md", "# ours"),
    ] {
        std::fs::write(directory.path().join(name), text).expect("there is room for a file");
    }
    let changes = json_lines(&apply(broker, directory.path(), &["--yes", "--json"]).succeed());
    assert_eq!(changes.len(), 2, "{changes:?}");
    assert_eq!(
        changes[1]["values"]["cleanup.policy"]["old"],
        "compact,delete"
    );
    wait_until_applied(broker, directory.path(), &[]);
    if !founded.is_empty() {
        let rejected = apply(broker, directory.path(), &all).arg("--yes").fail();
        rejected.expect_error_text("only super.users could then change ACLs");
    }
    std::fs::write(directory.path().join("founder.toml"), founded)
        .expect("there is room for a file");
    let pruned = apply(broker, directory.path(), &all).arg("--yes").succeed();
    pruned
        .expect_text("- topic stray, with all its records")
        .expect_error_text("made 4 changes");
    wait_until_applied(broker, directory.path(), &all);
    assert!(
        !broker
            .admin(&["acl", "list"])
            .succeed()
            .stdout
            .contains("ann")
    );
    broker.expect_json(&["quota", "list"], &[]);
    broker
        .admin(&["topic", "list"])
        .succeed()
        .expect_lines(&["orders"]);
    incomplete_export(broker);
}

fn rejected(shared: &BrokerProcess) {
    let broker = &AuthorizedBroker::like(shared);
    broker
        .admin(&["topic", "create", "wide", "--partitions", "3"])
        .succeed();
    let with = |more: &str| {
        apply(
            broker,
            &broker.file("wrong.toml", format!("{FIRST}\n{more}").as_bytes()),
            &["--yes"],
        )
    };
    for (more, expected) in [
        (
            "[[topic]]\nname = 'wide'\npartitions = 2",
            "cannot be reduced",
        ),
        (
            "[[topic]]\nname = 'z'\nreplication-factor = 3",
            "INVALID_REPLICATION_FACTOR",
        ),
        (
            "[[topic]]\nname = 'wide'\nconfig.retention.sm = 1",
            "retention.sm",
        ),
        (
            "[[quota]]\nip = '10.0.0.1'\nproducer-byte-rate = 5",
            "producer_byte_rate",
        ),
    ] {
        with(more)
            .fail()
            .expect_error_text(expected)
            .expect_error_text("nothing was changed");
    }
    expect_usage_error(
        with("[[topic]]\nname = 'orders'"),
        "wrong.toml: topic \"orders\" is defined twice",
    );
    expect_usage_error(
        apply(
            broker,
            &broker.file("empty.toml", b""),
            &["--yes", "--prune", "topics"],
        ),
        "would delete everything",
    );
    broker
        .admin(&["topic", "list"])
        .succeed()
        .expect_lines(&["wide"]);
    assert!(
        !broker
            .admin(&["acl", "list"])
            .succeed()
            .stdout
            .contains("ann")
    );

    // Rights to ACLs cannot be checked in advance.
    let password = broker.create_user("team");
    let rights = "[[acl]]\nprincipal = 'team'\nallow = ['all']\ntopic = 'orders'\n\
                  [[acl]]\nprincipal = 'team'\nallow = ['describe', 'describe-configs', 'alter-configs']\ncluster = true";
    let rights = &broker.file("rights.toml", rights.as_bytes());
    apply(broker, rights, &["--yes"]).succeed();
    wait_until_applied(broker, rights, &[]);
    let file = broker.file("cluster.toml", FIRST.as_bytes());
    let half = broker
        .user("team", &password, &["apply", "--yes"])
        .arg(&file)
        .fail();
    half.expect_error_text("ALTER on the cluster")
        .expect_error_text("2 of 4 changes were made");
}

fn dependents(shared: &BrokerProcess) {
    let broker = &own_broker(shared.kind());
    let _queue = FailingQueue::rejected(broker, "jobs", 1, 1);
    let redrive = || json_of(broker, "group dead-letters redrive jobs --execute").remove(0);
    assert_eq!(redrive()["redriven"], 1);
    for line in [
        "topic create app-counts-changelog",
        "topic create gone-counts-changelog",
        "group reset-offsets app --topic jobs --to latest --execute",
    ] {
        ottla_line(broker, line).succeed();
    }
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let file = directory.path().join("cluster.toml");
    let prune = |text: &str| {
        std::fs::write(&file, text).expect("it can be written");
        ottla_line(broker, "apply --prune topics --yes")
            .arg(&file)
            .succeed()
    };
    prune("[[topic]]\nname = 'jobs'\n[[topic]]\nname = 'dlq.jobs'\n")
        .expect_text("- topic gone-counts-changelog")
        .expect_error_text("topic dlq.jobs.handled is not pruned");
    assert_eq!(redrive()["redriven"], 0);
    prune("[[topic]]\nname = 'jobs'\n")
        .expect_text("- topic dlq.jobs.handled")
        .expect_error_text("app-counts-changelog is not pruned, because it belongs to group app");
}
