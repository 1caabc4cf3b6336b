//! `ottla topic delete`, which asks for confirmation.

use ottla_tests::{BrokerProcess, Suite};

use crate::cli::run::{expect_usage_error, ottla};

pub(crate) fn add(suite: &mut Suite) {
    suite.case(
        "a_topic_is_deleted_after_confirmation_and_not_by_a_dry_run",
        deletion,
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
