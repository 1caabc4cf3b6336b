//! A tenant with limits and rules, two functions, a push subscription, a capture and a topic that has grown. Each job has
//! handled one record, and was paused before the second.

use std::path::Path;

use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::{BrokerProcess, folders};
use serde_json::json;

use crate::product::upgrade::features::broker;
use crate::product::upgrade::features::commands::{eventually, ottla, table};
use crate::product::upgrade::place;

/// The names in the archive.
const DATA: &str = "data";
const BACKUP: &str = "tenant.backup";
const TABLES: &str = "tables";

const JOBS: [&str; 4] = ["acme.jq", "acme.push", "acme.table", "acme.wasm"];
/// The subscription has this URL only while it is paused, because the port of an endpoint differs in each run.
const UNUSED_URL: &str = "https://ship.example/hook";

fn start(directory: &Path, data: &str) -> (BrokerProcess, TestEndpoint) {
    let endpoint = TestEndpoint::start(|_, _| status("204 No Content"));
    let allowed = format!("{UNUSED_URL},{}", endpoint.url);
    // An Iceberg table contains absolute paths. This one is the same wherever the archive is unpacked.
    let mut settings = place::settings(&directory.join(data))
        .with(
            "ottla.capture.url",
            &format!("file:///proc/self/cwd/{TABLES}"),
        )
        .with("ottla.push.allowed.urls", &allowed)
        .with_quick_shares();
    settings.launch.command_prefix =
        vec!["env".to_owned(), format!("--chdir={}", directory.display())];
    (broker::start(settings), endpoint)
}

pub(crate) fn fill(directory: &Path) {
    std::fs::create_dir(directory.join(TABLES)).expect("the directory can be created");
    let (mut broker, endpoint) = start(directory, DATA);
    let run = |line: &str| ottla(&broker, line).succeed();
    run(
        "tenant create acme --admin User:ann --storage 1G --partitions 20 --produce-rate 1M --require partitions<=4",
    );
    run("topic create acme.in acme.doubled acme.masked");
    run("topic create acme.grown -c ottla.partitions.max=4 -c ottla.partitions.quiet.ms=1000");
    run("topic grow acme.grown --wait");
    run("function create acme.jq --topic acme.in --to acme.doubled --jq .value*=2");
    ottla(
        &broker,
        "function create acme.wasm --topic acme.in --to acme.masked --env SECRET=0",
    )
    .arg("--wasm")
    .arg(folders::workspace().join("tests/compat/transform/transform.wasm"))
    .succeed();
    run(&format!(
        "push create acme.push --topic acme.in --url {}",
        endpoint.url
    ));
    run("capture create acme.table --topic acme.in");
    run("produce acme.in --value 10");
    endpoint.wait_for("10");
    wait_for_jobs(&broker);
    for job in JOBS {
        run(&format!("job pause {job}"));
    }
    run(&format!("push update acme.push --url {UNUSED_URL}"));
    run("produce acme.in --value 20");
    ottla(&broker, "backup --data")
        .arg(directory.join(BACKUP))
        .succeed();
    broker.kill();
}

pub(crate) fn check_data(directory: &Path) {
    let (broker, endpoint) = start(directory, DATA);
    ottla(&broker, "job resume acme.table").succeed();
    check(&broker, &endpoint);
}

pub(crate) fn check_backup(directory: &Path) {
    let (broker, endpoint) = start(directory, "restored");
    ottla(&broker, "restore")
        .arg(directory.join(BACKUP))
        .succeed();
    // These backups do not name the users of their jobs.
    for job in JOBS {
        ottla(&broker, &format!("job transfer {job}")).succeed();
    }
    ottla(&broker, "push rotate-secret acme.push").succeed();
    ottla(&broker, "job resume acme.table --from table --yes").succeed();
    check(&broker, &endpoint);
}

fn check(broker: &BrokerProcess, endpoint: &TestEndpoint) {
    let run = |line: &str| ottla(broker, line).succeed();
    run(&format!("push update acme.push --url {}", endpoint.url));
    for job in JOBS {
        run(&format!("job resume {job}"));
    }
    assert!(
        endpoint
            .wait_for("20")
            .headers
            .contains_key("webhook-signature")
    );
    wait_for_jobs(broker);
    assert!(endpoint.requests_with("10").is_empty());
    for (topic, values) in [
        ("acme.doubled", "20\n40\n"),
        ("acme.masked", "1***\n2***\n"),
    ] {
        eventually(&json!(values), || {
            json!(run(&format!("consume {topic} -f earliest -e")).stdout)
        });
    }
    eventually(&json!([[2]]), || {
        table(ottla(broker, "job describe acme.table"), &["/table/rows"])
    });

    let grown = table(ottla(broker, "topic grow acme.grown"), &["/partitions"]);
    assert_eq!(grown, json!([[4]]));
    ottla(broker, "topic create acme.wide --partitions 5")
        .fail()
        .expect_error_text("POLICY_VIOLATION");
    let tenant = table(
        ottla(broker, "tenant describe acme"),
        &[
            "/admins",
            "/limits/storage/ceiling",
            "/limits/partitions/ceiling",
        ],
    );
    assert_eq!(tenant, json!([[["User:ann"], 1 << 30, 20]]));
    broker::expect_no_errors(broker);
}

fn wait_for_jobs(broker: &BrokerProcess) {
    ottla(broker, "capture flush acme.table").succeed();
    eventually(&json!(JOBS.map(|it| (it, "running", 0))), || {
        table(
            ottla(broker, "job list"),
            &["/name", "/state", "/pending_records"],
        )
    });
}
