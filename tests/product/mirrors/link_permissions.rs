//! Nobody gains a permission from what a link copies or sets aside.

use ottla_tests::{Suite, standalone_cases};

use crate::product::common::user_site::UserSite;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        jobs_keep_their_user_through_a_failover,
        a_waiting_topic_gets_no_user_for_a_target_that_is_not_copied,
        a_topic_that_is_set_aside_keeps_its_acls_and_its_retention,
    );
}

fn jobs_keep_their_user_through_a_failover() {
    let [east, west] = [(); 2].map(|()| UserSite::start(&["bob"]));
    east.create_jobs_of_bob();
    west.root.link_to(&east.root, "--acls");
    west.root.expect_records_of(&east.root, "bob.later");
    west.root.run("link verify dr");
    west.root.run("link failover dr --yes");
    west.root.run("job resume copy");
    west.root.run("job resume forward.bob.later");
    west.expect_jobs_of_bob_to_wait();
    assert_eq!(west.root.values("salaries"), ["100"]);
}

fn a_waiting_topic_gets_no_user_for_a_target_that_is_not_copied() {
    let [east, west] = [(); 2].map(|()| UserSite::start(&[]));
    east.root.run("topic create now");
    west.root.run("topic create now");
    east.root.run("topic create later -c ottla.forward.to=now");
    west.root.run(&format!(
        "link create dr --source {} --topic later",
        east.root.0
    ));
    west.root.expect_error(
        "link promote dr --idle 100ms",
        "job forward.later has no user here",
    );
    west.root.run("job transfer forward.later");
    west.root.run("link promote dr --idle 100ms");
    west.expect_user("forward.later", "User:ANONYMOUS");
}

fn a_topic_that_is_set_aside_keeps_its_acls_and_its_retention() {
    let [east, west] = [(); 2].map(|()| UserSite::start(&["ann", "bob"]));
    east.allow_all("ann");
    east.allow_all("bob");
    east.root
        .run("acl create --deny User:bob --operation read --topic hr.salaries");
    east.root.run("topic create hr.salaries -c retention.ms=1h");
    east.root.run("produce hr.salaries --value 100");
    east.root.link_to(&west.root, "--acls --primary");
    west.root.link_to(&east.root, "--acls");
    west.root.expect_records_of(&east.root, "hr.salaries");
    east.root.run("topic delete hr.salaries --yes");
    let read = "consume hr.salaries.deleted -f earliest -e";
    west.root.wait_for(read, "100");
    west.tool("bob", read)
        .fail()
        .expect_error_text("hr.salaries.deleted");
    west.run("ann", read).expect_text("100");
    west.root
        .run("config describe topic hr.salaries.deleted")
        .expect_text("3600000");
}
