//! Releases of one broker, for what needs no cluster.

use super::release::{Release, chart, until};

const SINGLE: &str = "image.tag=new,replicas=1";

pub(super) fn run() {
    apply_repeatedly();
    turn_on_authentication();
}

fn can_list_topics(release: &Release, user: &str) -> bool {
    let line = format!("topic list -X sasl.username={user} -X sasl.password={user}-secret");
    release.ottla(&line).run().code == Some(0)
}

fn apply_repeatedly() {
    let release = Release::new("rendered");
    ["admin", "ann", "bob"]
        .into_iter()
        .for_each(|it| release.create_user_secret(it));
    release.run(&format!(
        "create secret generic peers --from-literal secret={}",
        "0123456789".repeat(4)
    ));
    for users in ["ann", "ann", "ann,bob"] {
        let values = format!(
            "{SINGLE},peerSecretName=peers,auth.adminSecretName=admin,auth.userSecretNames={{{users}}}"
        );
        let objects = release.helm("template", &chart(), &values).succeed().stdout;
        release
            .kubectl("apply --filename -")
            .stdin(objects)
            .succeed();
    }
    until("the last user exists", || can_list_topics(&release, "bob"));
    release
        .ottla("cluster describe")
        .succeed()
        .expect_text("zone-a");
    println!("helm template: applied three times, and the broker has its zone as its rack");
}

fn turn_on_authentication() {
    let release = Release::new("open");
    let mistyped = format!(r"{SINGLE},config.num\.partition=3");
    release
        .helm("install", &chart(), &mistyped)
        .fail()
        .expect_error_text("num.partitions");
    release
        .helm("upgrade --install", &chart(), SINGLE)
        .succeed();
    release.wait_for_rollout();
    // A password that comes from a file often ends with a line break.
    release.run("create secret generic admin --from-literal username=admin --from-literal password=admin-secret\n");
    let values = "auth.adminSecretName=admin";
    let force = release.expect_rejection(values, "Turn on authentication later");
    release
        .ottla("user create admin --password-file -")
        .stdin("admin-secret")
        .succeed();
    let force = force.expect("the error says how to continue");
    release
        .upgrade(&format!(r"{values},config.super\.users=User:admin,{force}"))
        .succeed();
    release.wait_for_rollout();
    release.ottla("topic create secured").succeed();
    assert!(!can_list_topics(&release, "nobody"));
    println!("authentication: turned on for an existing release");
}
