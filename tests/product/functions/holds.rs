//! Retention and compaction wait for jobs and for open dead letters, but not at the price of a full disk.

use std::collections::BTreeMap;

use ottla_tests::Requirement::{Program, Root};
use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::metrics_page::metric;
use ottla_tests::wait::until;
use ottla_tests::{BrokerSettings, ClusterProcesses, Suite, standalone_cases};
use tempfile::TempDir;

use crate::product::common::health::expect_console_to_agree;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::{SETTLED_WITHIN, expect_usage_error};
use crate::product::common::volumes::on_volumes;

const QUICK: [(&str, &str); 2] = [
    ("log.retention.check.interval.ms", "200"),
    ("log.cleaner.backoff.ms", "100"),
];
const EXPIRING: &str = "-c retention.ms=100";
const COMPACTED: &str = "-c cleanup.policy=compact -c segment.ms=50 -c delete.retention.ms=0 \
                         -c min.cleanable.dirty.ratio=0.01";
const FAILS_AT_BAD: &str = r#"if .value == "bad" then error end"#;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        retention_waits_for_a_function,
        compaction_waits_for_a_function_until_the_maximum_lag,
        a_forgotten_push_subscription_gives_way_and_says_so,
        open_dead_letters_outlast_their_retention,
        a_tenant_short_of_storage_gives_up_a_backlog_but_no_delayed_record,
    );
    suite.standalone_needing(
        &[Root, Program("unshare"), Program("mount")],
        "holds::three_brokers_keep_a_backlog_until_their_disks_run_short",
        small_disks,
    );
}

impl JobBroker {
    fn with_quick_cleaning(more: &[(&str, &str)]) -> JobBroker {
        let broker = JobBroker::with_settings(&[&QUICK[..], more].concat());
        broker.run(&format!("topic create expiring {EXPIRING}"));
        broker
    }

    fn write(&self, topic: &str, lines: &str) {
        let produce = format!("produce {topic} --key-separator : --null NULL");
        self.tool(&produce).stdin(lines).succeed();
    }

    fn wait_until_empty(&self, topic: &str) {
        until(&format!("{topic} is empty"), SETTLED_WITHIN, || {
            self.values(topic).is_empty().then_some(())
        });
    }

    /// Returns when retention has deleted a new record from the topic `expiring`, which no job reads.
    fn let_retention_pass(&self) {
        self.write("expiring", "k:1\n");
        self.wait_until_empty("expiring");
    }

    /// Returns when compaction has removed a new key and its tombstone from the topic `twin`, which no job reads. Both
    /// topics get the same records meanwhile.
    fn let_compaction_pass(&self, topic: &str) {
        let write = |lines| [topic, "twin"].map(|it| self.write(it, lines));
        write("gone:1\ngone:NULL\n");
        until("the tombstone is removed", SETTLED_WITHIN, || {
            write("filler:1\n");
            let records = self.records("twin");
            records.iter().all(|it| it["key"] != "gone").then_some(())
        });
    }

    /// The keys and values of a topic, in order.
    fn pairs(&self, topic: &str) -> Vec<String> {
        let records = self.records(topic).into_iter();
        records
            .map(|it| format!("{}={}", it["key"], it["value"]))
            .collect()
    }

    fn expect_health(&self, text: &str, job: &str) {
        let report = self.tool("cluster health").fail();
        report.expect_text(text).expect_text(job);
        expect_console_to_agree(&self.0);
    }
}

fn retention_waits_for_a_function() {
    let broker = JobBroker::with_quick_cleaning(&[]);
    broker.run("config alter topic in --yes --set retention.ms=100");
    broker
        .function("create f --topic in --to out", FAILS_AT_BAD)
        .succeed();
    let good = Vec::from_iter((0..50).map(|it| it.to_string()));
    broker.feed(&format!("\"bad\"\n{}\n", good.join("\n")));
    (0..2).for_each(|_| broker.let_retention_pass());
    assert_eq!(broker.values("in").len(), 51);
    broker.expect_job("f", "retention and compaction keep");
    broker.run("job skip f --yes");
    broker.expect_values("out", &Vec::from_iter(good.iter().map(String::as_str)));
    broker.wait_until_empty("in");
}

fn compaction_waits_for_a_function_until_the_maximum_lag() {
    let broker = JobBroker::with_quick_cleaning(&[]);
    broker.run(&format!("topic create table twin {COMPACTED}"));
    broker
        .function("create f --topic table --to out", FAILS_AT_BAD)
        .succeed();
    broker.write("table", "ann:1\nx:\"bad\"\nann:NULL\n");
    (0..2).for_each(|_| broker.let_compaction_pass("table"));
    broker.run("job skip f --yes");
    broker.wait_until_idle("f");
    assert_eq!(broker.pairs("out")[..2], [r#""ann"="1""#, r#""ann"=null"#]);

    broker.write("table", "y:\"bad\"\nsecret:1\nsecret:NULL\n");
    broker.run("config alter topic table --set max.compaction.lag.ms=100");
    until("compaction goes on", SETTLED_WITHIN, || {
        broker.write("table", "filler:1\n");
        let records = broker.records("table");
        records.iter().all(|it| it["key"] != "secret").then_some(())
    });
    broker.expect_job("f", "older than max.compaction.lag.ms");
}

fn a_forgotten_push_subscription_gives_way_and_says_so() {
    let endpoint = TestEndpoint::start(|_, _| status("200 OK"));
    let mut broker = JobBroker::with_quick_cleaning(&[("ottla.push.allowed.urls", &endpoint.url)]);
    broker.run("config alter topic in --yes --set retention.ms=100");
    broker.run(&format!("push create p --topic in --url {}", endpoint.url));
    broker.run("job pause p");
    broker.feed("1\n");
    (0..2).for_each(|_| broker.let_retention_pass());
    assert_eq!(broker.values("in"), ["1"]);
    broker.run("job resume p");
    endpoint.wait_for("1");
    broker.wait_until_empty("in");

    broker.run("job pause p");
    broker.feed("2\n");
    broker.0.set_config("ottla.job.hold.ms", "500");
    broker.0.restart().expect("the broker starts again");
    broker.wait_until_empty("in");
    broker.expect_job("p", "at offset 1 of in-0, because they had been kept");
    broker.expect_health("could not wait for them", "p");
    broker.expect_metric(r#"ottla_job_missed{job_name="p"}"#, 1.0);
    broker.run("config alter topic in --set retention.ms=-1");
    broker.feed("3\n");
    broker
        .run("job resume p")
        .expect_error_text("it has missed records");
    expect_usage_error(broker.tool("job skip p"), "--yes");
    assert!(endpoint.requests_with("3").is_empty());
    broker.run("job skip p --yes");
    endpoint.wait_for("3");
    broker.run("cluster health");
}

fn open_dead_letters_outlast_their_retention() {
    let broker = JobBroker::with_quick_cleaning(&[("log.retention.ms", "100")]);
    broker.run("config alter topic in --set retention.ms=-1");
    let create = "create f --topic in --to out --dead-letters dlq.f";
    broker.function(create, "error").succeed();
    broker.feed("1\n2\n");
    broker.wait_until_idle("f");
    (0..2).for_each(|_| broker.let_retention_pass());
    assert_eq!(broker.values("dlq.f"), ["1", "2"]);
    let held = r#"ottla_hold_bytes{group="ottla.job.f",kind="dead_letters"}"#;
    assert!(metric(&broker.0, held).is_ok_and(|it| it > 0.0));
    broker.run("group dead-letters discard ottla.job.f --letter 0:0 --execute");
    (0..2).for_each(|_| broker.let_retention_pass());
    assert!(broker.values("dlq.f").contains(&"2".to_owned()));
    broker.function("update f", "empty").succeed();
    broker.run("group dead-letters redrive ottla.job.f --execute");
    broker.wait_until_empty("dlq.f");
}

fn a_tenant_short_of_storage_gives_up_a_backlog_but_no_delayed_record() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let broker = JobBroker::with_quick_cleaning(&[
        ("authorizer.class.name", authorizer),
        ("super.users", "User:ANONYMOUS"),
    ]);
    broker.run("tenant create acme --storage 1000K --yes");
    broker.run(&format!("topic create acme.in acme.out {EXPIRING}"));
    broker
        .function("create f --topic acme.in --to acme.out", "error")
        .succeed();
    let most = format!("k:{}\n", "1".repeat(950_000));
    broker.write("acme.in", &most);
    broker.wait_until_empty("acme.in");
    broker.expect_job("f", "tenant ran short of storage");

    broker.run("topic create acme.later -c ottla.forward.to=acme.out");
    broker
        .tool("produce acme.later --delay 1h")
        .stdin(most)
        .succeed();
    broker.expect_metric(r#"ottla_hold_rejecting{topic="acme.later"}"#, 1.0);
    let impatient = "--value 1 -X delivery.timeout.ms=1000 -X request.timeout.ms=500";
    broker.expect_error(
        &format!("produce acme.later {impatient}"),
        "pending delayed records",
    );
    broker.run("produce acme.out --value 1");
    assert_eq!(broker.values("acme.later").len(), 1);
}

fn cluster_with_small_disks(mount_point: &TempDir) -> Vec<JobBroker> {
    let settings = QUICK
        .iter()
        .fold(BrokerSettings::quick(), |all, it| all.with(it.0, it.1));
    let settings = on_volumes(settings, mount_point.path(), &[160]);
    let cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    cluster.into_brokers().into_iter().map(JobBroker).collect()
}

#[allow(clippy::print_stdout, reason = "it shows what an operator sees")]
fn small_disks() {
    let mount_point = tempfile::tempdir().expect("a directory");
    let brokers = cluster_with_small_disks(&mount_point);
    let broker = &brokers[0];
    broker.run(&format!("topic create log expiring {EXPIRING}"));
    broker.run(&format!("topic create table twin {COMPACTED}"));
    broker.run("topic create log.out table.out");
    for topic in ["log", "table"] {
        let create = format!("create copy-{topic} --topic {topic} --to {topic}.out");
        broker.function(&create, FAILS_AT_BAD).succeed();
        broker.write(topic, "x:\"bad\"\n");
    }
    for period in 0..10 {
        for topic in ["log", "table"] {
            broker.write(topic, &format!("k:{period}\nd{period}:1\nd{period}:NULL\n"));
        }
        broker.let_retention_pass();
        broker.let_compaction_pass("table");
    }
    let mut results = BTreeMap::new();
    for topic in ["log", "table"] {
        let mut written = broker.pairs(topic);
        assert_eq!(written.remove(0), r#""x"="\"bad\"""#);
        assert_eq!(
            written.iter().filter(|it| it.starts_with(r#""k""#)).count(),
            10
        );
        broker.run(&format!("job skip copy-{topic} --yes"));
        broker.wait_until_idle(&format!("copy-{topic}"));
        assert_eq!(broker.pairs(&format!("{topic}.out")), written);
        results.insert(topic, written.len());
    }
    println!(
        "after ten periods, the targets have exactly the records that were written: {results:?}"
    );

    // This is more than the disks have room for.
    broker.write("log", "x:\"bad\"\n");
    let load = "perf produce --topic log --records 1500 --record-size 100000 --rate 200";
    println!("{}", broker.run(load).stdout);
    broker.expect_job("copy-log", "because a disk ran short of space");
    broker.expect_health("could not wait for them", "copy-log");
    println!("{}", broker.tool("cluster health").run().stdout);
    println!("{}", broker.run("job describe copy-log").stdout);
    let series = r#"ottla_job_missed{job_name="copy-log"}"#;
    assert!(brokers.iter().any(|it| metric(&it.0, series) == Ok(1.0)));
    assert_eq!(broker.job("copy-table")["state"], "running");
}
