//! A job keeps its user until somebody transfers it.

use ottla_tests::{Suite, standalone_cases};

use crate::product::common::tiered_topic::eventually;
use crate::product::common::user_site::UserSite;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        an_update_by_a_super_user_leaves_a_job_with_its_user,
        another_user_has_to_take_a_job_over,
        a_restore_leaves_jobs_with_their_users,
        a_job_without_a_user_waits,
    );
}

const JOBS: [&str; 2] = ["copy", "forward.bob.later"];

fn an_update_by_a_super_user_leaves_a_job_with_its_user() {
    let site = UserSite::start(&["bob"]);
    site.create_jobs_of_bob();
    site.root
        .run("function update copy --dead-letters dlq.copy");
    site.root
        .run("config alter topic bob.later --set ottla.forward.dead.to=bob.out");
    // The jobs have read their new configs once they have carried out a later change.
    for job in JOBS {
        site.root.run(&format!("job pause {job}"));
        site.root.run(&format!("job resume {job}"));
    }
    site.expect_jobs_of_bob_to_wait();
    assert!(site.root.values("bob.out").is_empty());
    assert_eq!(site.root.values("salaries"), ["100"]);
}

fn another_user_has_to_take_a_job_over() {
    let site = UserSite::start(&["ann", "bob"]);
    site.create_jobs_of_bob();
    site.allow_all("ann");
    for (user, line, text) in [
        (
            "ann",
            "function update copy --jq .value=1",
            "belongs to User:bob",
        ),
        (
            "ann",
            "config alter group ottla.job.copy --set ottla.job.redrive.topic=x.redrive",
            "belongs to User:bob",
        ),
        (
            "ann",
            "config alter topic bob.later --set ottla.forward.to=bob.out",
            "belongs to User:bob",
        ),
        (
            "ann",
            "config alter topic bob.later --unset ottla.job.principal",
            "must be set to self",
        ),
        (
            "bob",
            "job transfer forward.bob.later --to ann",
            "only a super user",
        ),
        (
            "bob",
            "topic create b -c ottla.forward.to=salaries -c ottla.job.principal=User:ann",
            "only a super user",
        ),
        (
            "bob",
            "job transfer copy",
            "does not have the READ permission",
        ),
    ] {
        site.tool(user, line).fail().expect_error_text(text);
    }
    site.run("ann", "config alter topic bob.later --set retention.ms=1d");
    site.expect_jobs_of_bob_to_wait();
    site.run("ann", "job transfer copy");
    site.root.run("job transfer forward.bob.later --to ann");
    for job in JOBS {
        site.expect_user(job, "User:ann");
    }
    eventually("both jobs run", || {
        site.root.values("bob.out") == ["100", "999"]
    });
    site.run("ann", "function update copy --jq .value=1");
}

fn a_restore_leaves_jobs_with_their_users() {
    let [old, new, other] = [(); 3].map(|()| UserSite::start(&["ann", "bob"]));
    old.create_jobs_of_bob();
    let folder = tempfile::tempdir().expect("there is room");
    let file = folder.path().join("backup").display().to_string();
    old.root.run(&format!("backup {file}"));
    // Ann is no super user, but has the permissions of a founding user.
    new.allow_all("ann");
    new.root
        .run("acl create --allow User:ann --operation all --cluster");
    new.run("ann", &format!("restore {file}"));
    for job in JOBS {
        new.root.run(&format!("job resume {job}"));
    }
    new.expect_jobs_of_bob_to_wait();
    assert!(new.root.values("bob.out").is_empty());

    other.allow_all("ann");
    let restore = format!("restore {file} --topic salaries,bob.later");
    other
        .tool("ann", &restore)
        .fail()
        .expect_error_text("only a super user may make a job run as User:bob");
    assert!(!other.root.run("topic list").stdout.contains("salaries"));
    other.run("ann", &format!("{restore} --take-over-jobs"));
    other.expect_user("forward.bob.later", "User:ann");
}

/// A backup by a user who may not describe the job's group lacks its user, as do the backups of release 0.3.0.
fn a_job_without_a_user_waits() {
    let site = UserSite::start(&["ann"]);
    site.root
        .run("acl create --allow User:ann --operation all --topic *");
    site.root
        .run("acl create --allow User:ann --operation describe --group *");
    site.root.run("topic create now");
    site.root.run("topic create later -c ottla.forward.to=now");
    let folder = tempfile::tempdir().expect("there is room");
    let file = folder.path().join("backup").display().to_string();
    site.run(
        "ann",
        &format!("backup {file} --topic later --skip schemas"),
    );
    site.root.run("topic delete later --yes");
    site.root.run(&format!("restore {file} --topic later"));
    site.root.run("job resume forward.later");
    site.root.run("produce later --value one");
    site.root
        .wait_for("job describe forward.later", "the job has no user");
    site.root.run("job transfer forward.later --to ann");
    eventually("it runs", || site.root.values("now") == ["one"]);
}
