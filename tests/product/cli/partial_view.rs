//! A command that sees only a part of the cluster, or two clusters, does not take that for the whole.

use ottla_tests::{BrokerKind, BrokerSettings, ClusterProcesses, Suite};

use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::run::{
    create_topic_with, expect_usage_error, offline, ottla_at, ottla_line, own_broker,
};

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "groups_without_a_coordinator_are_not_silently_missing",
        groups,
    );
    suite.standalone(
        "topics_that_a_user_may_not_see_are_not_silently_lost",
        hidden_topics,
    );
    suite.standalone(
        "the_registry_of_a_file_is_not_used_for_other_brokers",
        registry,
    );
    suite.standalone(
        "a_change_that_endangers_a_table_needs_a_confirmation",
        tables,
    );
}

fn groups() {
    let mut cluster = ClusterProcesses::start(3, BrokerSettings::quick()).expect("it starts");
    let (all, file) = (cluster.bootstrap(), tempfile::tempdir().unwrap());
    ottla_at(&all, "topic create t").succeed();
    ottla_at(
        &all,
        "group reset-offsets g --topic t --to earliest --execute",
    )
    .succeed();
    ottla_at(&all, "group list").succeed();
    for broker in &mut cluster.brokers()[..2] {
        broker.terminate().expect("it stops");
    }
    let last = cluster.brokers()[2].bootstrap();
    let backup =
        ottla_at(&last, "backup --data=false --skip schemas").arg(file.path().join("backup"));
    for command in [
        ottla_at(&last, "group list"),
        ottla_at(&last, "group lag"),
        backup,
    ] {
        command.fail().expect_error_text("their groups are missing");
    }
    let deleted = ottla_at(&last, "topic delete t --dry-run").succeed();
    deleted.expect_error_text("some groups could not be checked");
}

fn hidden_topics() {
    let broker = AuthorizedBroker::start(BrokerKind::Ottla, BrokerSettings::quick());
    let words = |line: &'static str| Vec::from_iter(line.split(' '));
    let password = broker.create_user("ann");
    for line in [
        "topic create hidden seen",
        "acl create --allow User:ann --operation describe-configs --topic seen",
        "acl create --allow User:ann --operation describe --topic seen",
        "acl create --allow User:ann --operation alter-configs --cluster",
    ] {
        broker.admin(&words(line)).succeed();
    }
    let change = words("config alter broker --default --set log.retention.ms=1000");
    let dry_run = [&change[..], &["--dry-run"]].concat();
    broker.wait_for_success("ann", &password, &dry_run);
    expect_usage_error(
        broker.user("ann", &password, &change),
        "any topics that you may not see",
    );
    broker.admin(&change).succeed();

    let file = broker.file("none.toml", b"[[topic]]\nname = 'seen'\n");
    broker.admin(&words("topic create extra")).succeed();
    broker
        .admin(&words(
            "acl create --allow User:ann --operation describe,describe-configs --topic extra",
        ))
        .succeed();
    broker.wait_for_success("ann", &password, &words("config describe topic extra"));
    let prune = broker.user("ann", &password, &words("apply --prune topics --dry-run"));
    prune.arg(file).fail().expect_error_text("extra");
}

fn registry() {
    let (broker, directory) = (own_broker(BrokerKind::Ottla), tempfile::tempdir().unwrap());
    let file = directory.path().join("client.properties");
    let url = format!(
        "http://{}",
        ottla_tests::registry::RegistryClient::of(&broker).address
    );
    let text = format!(
        "bootstrap.servers={}\nschema.registry.url={url}\n",
        broker.bootstrap()
    );
    std::fs::write(&file, text).unwrap();
    let list = |options: &[&str]| {
        offline(&["schema", "list", "--command-config"])
            .arg(&file)
            .args(options)
    };
    list(&[]).succeed();
    list(&["-b", &broker.bootstrap()]).succeed();
    list(&["-b", "127.0.0.1:1", "--registry", &url]).succeed();
    expect_usage_error(
        list(&["-b", "127.0.0.1:1"]),
        "cannot tell which registry to use",
    );
}

fn tables() {
    let broker = &own_broker(BrokerKind::Ottla);
    create_topic_with(broker, "t", 1, "a\n");
    let alter = |options: &str| ottla_line(broker, &format!("config alter topic t {options}"));
    alter("--set cleanup.policy=compact --yes").succeed();
    alter("--set min.compaction.lag.ms=7d").succeed();
    for change in [
        "--unset min.compaction.lag.ms",
        "--set delete.retention.ms=0",
        "--unset cleanup.policy",
    ] {
        expect_usage_error(alter(change), "delete existing records of t");
    }
}
