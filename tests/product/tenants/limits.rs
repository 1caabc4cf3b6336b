//! The limits of a tenant. `timers tenant-rate` measures how exactly the rates are kept.

use std::thread;

use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::wait::until;
use ottla_tests::{Suite, standalone_cases};

use super::site::{OPERATOR, TenantSite, settings};
use crate::product::common::run::SETTLED_WITHIN;
use crate::product::registry::rights::{ADMIN, ANN};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        concurrent_requests_do_not_exceed_a_count,
        a_full_tenant_still_reads_commits_and_deletes,
        members_are_throttled_and_others_are_not,
        a_connection_beyond_the_limit_is_told_why,
    );
}

fn metric(site: &TenantSite, series: &str) -> f64 {
    let page = RegistryClient::of(&site.0)
        .with(ADMIN)
        .try_send("GET /metrics", b"")
        .unwrap()
        .body;
    let value = page
        .lines()
        .find_map(|it| it.strip_prefix(series)?.trim().parse().ok());
    value.unwrap_or_else(|| panic!("there is no series {series}"))
}

fn concurrent_requests_do_not_exceed_a_count() {
    let site = TenantSite::with_acme(
        settings(),
        "--partitions 7 --users 1 --acls 1 --quotas 1 --jobs 1 --schema-bytes 600",
    );
    thread::scope(|scope| {
        for number in 0..8 {
            let creation = site.tool("ann", &format!("topic create acme.t{number} -p 2"));
            scope.spawn(|| creation.run());
        }
    });
    assert_eq!(site.json("ann", "topic list").len(), 3);
    site.run("ann", "topic create acme.last");
    site.create_user("ann", "acme.one");
    for line in [
        "acl create --allow bob -o read --topic acme.last",
        "quota set --user acme.one --producer-byte-rate 1M",
        "quota set --user acme.one --consumer-byte-rate 1M",
    ] {
        site.run("ann", line);
    }
    site.tool("ann", "user password acme.one")
        .stdin("changed")
        .succeed();
    let other = site.json("ann", "topic list").pop().unwrap()["name"]
        .as_str()
        .unwrap()
        .to_owned();
    site.run(
        "ann",
        &format!("function create acme.f --topic acme.last --to {other} --jq ."),
    );
    for (line, text) in [
        ("topic alter acme.last --partitions 2", "limit partitions=7"),
        ("topic clone acme.last acme.copy", "limit partitions=7"),
        ("topic create dlq.acme.x", "limit partitions=7"),
        ("user create acme.two", "limit users=1"),
        (
            "acl create --allow bob -o write --topic acme.last",
            "limit acls=1",
        ),
        (
            "quota set --user acme.one --client-id x --producer-byte-rate 1M",
            "limit quotas=1",
        ),
        (
            &format!("function create acme.g --topic acme.last --to {other} --jq ."),
            "limit jobs=1",
        ),
    ] {
        site.expect_error("ann", line, text);
    }
    let registry = RegistryClient::of(&site.0).with(ANN);
    registry.register("acme.a", &avro_record("A", &[]));
    let message = registry.fail(
        "POST /subjects/acme.b/versions",
        &avro_record("B", &["x"]),
        42209,
    );
    assert!(message.contains("limit schema-bytes=600"), "{message}");
    // A lowered limit deletes nothing.
    site.run(OPERATOR, "tenant alter acme --partitions 1");
    assert_eq!(
        site.json("ann", "tenant describe acme")[0]["used"]["partitions"],
        7
    );
    assert_eq!(
        metric(
            &site,
            r#"ottla_tenant_used{tenant="acme",limit="partitions"}"#
        ),
        7.0
    );
}

fn a_full_tenant_still_reads_commits_and_deletes() {
    let site = TenantSite::with_acme(settings(), "--storage 100K");
    site.run("ann", "topic create acme.big acme.small acme.copies");
    site.run("ann", "topic create acme.keys -c cleanup.policy=compact");
    site.produce("ann", "acme.small", "1\n");
    site.produce("ann", "acme.big", &format!("{}\n", "x".repeat(200_000)));
    site.wait_for(
        "ann",
        "tenant describe acme",
        "has reached its storage limit",
    );
    assert_eq!(metric(&site, r#"ottla_tenant_full{tenant="acme"}"#), 1.0);
    site.expect_error(
        "ann",
        "produce acme.small",
        "has reached its limit storage=102400",
    );
    site.produce(OPERATOR, "other", "1\n");
    site.run("ann", "consume acme.small -f earliest -e")
        .expect_lines(&["1"]);
    site.run(
        "ann",
        "group reset-offsets acme.readers --topic acme.small --to latest --execute",
    );
    site.tool("ann", "produce acme.keys --key-separator : --null NULL")
        .stdin("k:NULL\n")
        .succeed();
    site.tool("ann", "produce acme.keys --key-separator :")
        .stdin("k:v\n")
        .fail();
    // A job waits, and loses nothing.
    site.run(
        "ann",
        "function create acme.copy --topic acme.small --to acme.copies --from earliest --jq .",
    );
    thread::sleep(crate::product::common::job_broker::QUIET);
    site.run("ann", "consume acme.copies -f earliest -e")
        .expect_lines(&[]);
    site.run("ann", "topic delete acme.big -y");
    site.wait_for("ann", "tenant list", "active");
    site.produce("ann", "acme.small", "2\n");
    site.wait_for("ann", "consume acme.copies -f earliest -e", "1\n2\n");
}

fn members_are_throttled_and_others_are_not() {
    let capacity = settings().with("ottla.capacity.produce.bytes.per.second", "1000000");
    let site = TenantSite::with_acme(capacity, "--produce-rate 100K..200K --consume-rate 200K");
    let throttled = |limit| {
        metric(
            &site,
            &format!(r#"ottla_tenant_throttle_seconds_total{{tenant="acme",limit="{limit}"}}"#),
        )
    };
    site.run("ann", "topic create acme.orders");
    let records = format!("{}\n", "x".repeat(999)).repeat(500);
    site.produce(OPERATOR, "acme.orders", &records);
    assert_eq!(throttled("produce-rate"), 0.0);
    assert_eq!(
        site.run("ann", "consume acme.orders -f earliest -e")
            .lines()
            .len(),
        500
    );
    site.produce("ann", "acme.orders", &records);
    assert!(throttled("produce-rate") > 0.0 && throttled("consume-rate") > 0.0);
    assert!(metric(&site, r#"ottla_tenant_produced_bytes_total{tenant="acme"}"#) > 500_000.0);
    site.run(OPERATOR, "tenant alter acme --produce-rate 2M")
        .expect_error_text("but the capacity of the brokers is 1000000");
}

fn a_connection_beyond_the_limit_is_told_why() {
    let (site, directory) = (
        TenantSite::with_acme(settings(), ""),
        tempfile::tempdir().unwrap(),
    );
    site.produce("ann", "acme.orders", "first\n");
    let mut reader = site
        .tool("ann", "consume acme.orders -f earliest")
        .spawn(&directory.path().join("reader.log"))
        .unwrap();
    let has_read = |reader: &ottla_tests::process::ChildProcess, text| {
        until("the reader has the record", SETTLED_WITHIN, || {
            reader.log().contains(text).then_some(())
        })
    };
    has_read(&reader, "first");
    site.run(OPERATOR, "tenant alter acme --connections 1");
    site.expect_error("ann", "topic list", "has reached its limit connections=1");
    site.produce(OPERATOR, "acme.orders", "second\n");
    has_read(&reader, "second");
    reader.kill();
    let connections = || metric(&site, r#"ottla_tenant_connections{tenant="acme"}"#);
    until(
        "the connections are no longer counted",
        SETTLED_WITHIN,
        || (connections() == 0.0).then_some(()),
    );
}
