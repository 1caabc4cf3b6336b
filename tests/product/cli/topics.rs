//! `ottla topic delete`, which asks for confirmation.

use ottla_tests::{BrokerProcess, Suite};

use crate::product::common::run::{expect_usage_error, ottla, ottla_line, own_broker};

pub(crate) fn add(suite: &mut Suite) {
    suite.case(
        "a_topic_is_deleted_after_confirmation_and_not_by_a_dry_run",
        deletion,
    );
    suite.case(
        "a_deletion_names_readers_and_needs_a_flag_for_internal_topics",
        guarded,
    );
}

fn deletion(broker: &BrokerProcess) {
    ottla(broker, &["topic", "create", "doomed"]).succeed();
    let question = format!(
        "--yes to delete doomed and all associated records on the cluster at {} (ID ",
        broker.bootstrap()
    );
    expect_usage_error(ottla(broker, &["topic", "delete", "doomed"]), &question);
    ottla(broker, &["topic", "delete", "doomed", "--dry-run"]).succeed();
    ottla(broker, &["topic", "list"])
        .succeed()
        .expect_text("doomed");
    ottla(broker, &["topic", "delete", "doomed", "--yes"]).succeed();
    ottla(broker, &["topic", "delete", "doomed", "--dry-run"])
        .fail()
        .expect_error_text("UNKNOWN_TOPIC_OR_PARTITION");
}

fn guarded(shared: &BrokerProcess) {
    let broker = own_broker(shared.kind());
    let run = |line: &str| ottla_line(&broker, line);
    run("topic create orders").succeed();
    run("group reset-offsets billing --topic orders --to latest --execute").succeed();
    let both = "topic delete orders __consumer_offsets --yes";
    expect_usage_error(run(both), "use --allow-internal");
    // The topic and the group still exist.
    run("topic delete orders --dry-run")
        .succeed()
        .expect_error_text("topic orders is read by group billing");
    run(both)
        .arg("--allow-internal")
        .succeed()
        .expect_error_text("deletes all groups and their committed offsets")
        .expect_error_text("deleted topic __consumer_offsets");
}
