//! Nobody gains a permission from what a link copies or sets aside.

use std::collections::BTreeSet;

use ottla_client::membership::{ConsumerMembership, GroupSubscription};
use ottla_protocol::messages::MetadataRequest;
use ottla_tests::wait::until;
use ottla_tests::{Suite, standalone_cases};

use crate::product::common::link_site::Site;
use crate::product::common::records::RecordAccess;
use crate::product::common::run::SETTLED_WITHIN;
use crate::product::common::user_site::UserSite;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        jobs_keep_their_user_through_a_failover,
        a_waiting_topic_gets_no_user_for_a_target_that_is_not_copied,
        a_topic_that_is_set_aside_keeps_its_acls_and_its_retention,
        a_topic_that_is_set_aside_uses_no_limit_and_matches_no_pattern,
        both_sides_name_a_topic_that_the_link_may_not_read,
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

/// The topics against which a consumer matches its pattern.
fn listed_for_consumers(site: &Site) -> Vec<String> {
    let access = RecordAccess::at(&site.0);
    let response = access.runtime.block_on(async {
        let broker = *access
            .client
            .view()
            .brokers
            .keys()
            .next()
            .expect("there is a broker");
        let connection = access
            .client
            .connection(broker)
            .await
            .expect("it is running");
        let request = MetadataRequest::default().with_topics(None);
        connection.call(&request).await.expect("it responds")
    });
    let names = response.topics.into_iter().filter(|it| !it.is_internal);
    names.filter_map(|it| Some(it.name?.to_string())).collect()
}

/// The topics that a member of a consumer group gets for a pattern.
fn assigned_by_coordinator(site: &Site, pattern: &str) -> Vec<String> {
    let access = RecordAccess::at(&site.0);
    let subscription = GroupSubscription::Pattern(pattern.to_owned());
    let mut member = ConsumerMembership::new(&access.client, "g", subscription, SETTLED_WITHIN);
    let assigned = until("the member has partitions", SETTLED_WITHIN, || {
        access
            .runtime
            .block_on(member.heartbeat(&access.client))
            .ok()?;
        Some(member.accept_assignment()).filter(|it| !it.is_empty())
    });
    Vec::from_iter(BTreeSet::from_iter(
        assigned.iter().map(|it| it.topic.to_string()),
    ))
}

fn a_topic_that_is_set_aside_uses_no_limit_and_matches_no_pattern() {
    let sites = [(); 2].map(|()| UserSite::start(&[]));
    let [east, west] = sites.each_ref().map(|it| &it.root);
    east.run("tenant create acme --partitions 10");
    east.run("topic create acme.t -p 6");
    east.run("produce acme.t --value old");
    east.link_to(west, "--acls --primary");
    west.link_to(east, "--acls");
    west.expect_records_of(east, "acme.t");
    east.run("topic delete acme.t --yes");
    east.run("topic create acme.t -p 6");
    east.run("produce acme.t --value new");
    west.run("link switchover dr");
    west.run("topic create acme.u -p 4");
    west.expect_error("topic create acme.v -p 1", "limit partitions=10");
    assert_eq!(listed_for_consumers(west), ["acme.t", "acme.u"]);
    assert_eq!(
        assigned_by_coordinator(west, r"acme\..*"),
        ["acme.t", "acme.u"]
    );
    west.run("topic list").expect_text("acme.t.deleted");
    assert_eq!(west.values("acme.t.deleted"), ["old"]);
    west.expect_error("produce acme.t.deleted --value free", "set aside");
    west.expect_error("topic alter acme.t.deleted --partitions 7", "set aside");
}

fn both_sides_name_a_topic_that_the_link_may_not_read() {
    let (primary, standby) = (UserSite::start(&["link"]), UserSite::start(&[]));
    let (east, west) = (&primary.root, &standby.root);
    let allow = |rest: &str| east.run(&format!("acl create --allow User:link --operation {rest}"));
    allow("describe-configs --cluster");
    allow("describe,describe-configs --group *");
    allow("read,describe-configs --topic hr");
    east.run("produce hr --value 1");
    east.run("produce payments --value 2");
    east.run("consume payments -f earliest -g billing -n 1");
    east.link_to(west, "--no-schemas --primary");
    let settings = UserSite::client_settings("link");
    let file = primary.broker.file("link.properties", settings.as_bytes());
    west.link_to(
        &Site(primary.broker.broker.bootstrap_with("SASL_PLAINTEXT")),
        &format!("--no-schemas --source-config {}", file.display()),
    );
    west.wait_for("link describe dr", "may not list all groups");
    allow("describe --cluster");
    east.wait_for("link describe dr", "no mirror of topic payments");
    for command in ["verify dr", "switchover dr --dry-run", "switchover dr"] {
        west.expect_error(
            &format!("link {command} --source {}", east.0),
            "topic payments is not copied",
        );
    }
    east.run("produce hr --value 3");

    west.run(&format!(
        "link switchover dr --accept-differences --source {}",
        east.0
    ));
    east.run("link verify dr")
        .expect_error_text("exist only in this cluster, and are writable: payments");
    assert_eq!(east.values("payments"), ["2"]);
    assert_eq!(east.offset_of("billing"), Some(1));
}
