//! Stateful functions: their results, and what keeps their state right.

use ottla_client::{ClientError, TopicPartition};
use ottla_protocol::partitioner::{key_hashes, partition_for_key};
use ottla_protocol::{ErrorCode, Offset};
use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::metrics_page::metric;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, Suite, standalone_cases};
use serde_json::json;

use crate::product::capture::lake::Lake;
use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::link_site::Site;
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{SETTLED_WITHIN, offline, own_broker};

pub(super) const SUM: &str = ".value+=(.previous//0)";

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_state_outlasts_a_crash_an_update_and_compaction_and_is_rebuilt,
        only_its_function_changes_a_state,
        a_record_that_would_spoil_a_state_waits_until_it_is_skipped,
        a_rebuild_follows_the_partitioner_of_most_keys,
        states_that_do_not_fit_into_the_cache_are_looked_up,
        a_function_waits_if_its_backlog_is_trimmed,
        a_program_can_leave_out_records_without_a_key,
        a_state_does_not_expire_while_a_record_waits_for_it,
        a_state_expires_only_with_the_retention_of_its_function,
        a_stateful_function_is_tested_and_applied_from_a_file,
        a_stateful_function_needs_permissions_on_its_target,
        other_jobs_feed_a_stateful_function_and_read_its_states,
    );
}

impl Site {
    /// Each record is `KEY:VALUE`, and they are separated by spaces.
    pub(super) fn write(&self, topic: &str, records: &str) {
        let produce = self.tool(&format!("produce {topic} --key-separator : --null NULL"));
        produce.stdin(records.replace(' ', "\n")).succeed();
    }

    /// Waits until a lookup in the topic `sums` gives this value, or none for "".
    pub(super) fn expect_state(&self, key: &str, expected: &str) {
        let mut last = String::new();
        let found = ottla_tests::wait::poll(SETTLED_WITHIN, || {
            last = self.tool(&format!("get sums {key}")).run().stdout;
            (last.trim() == expected).then_some(())
        });
        assert!(
            found.is_some(),
            "{key} has {last:?} instead of {expected:?}\n{}",
            self.tool("job describe f").run()
        );
    }

    /// The function `f` from `in` to `sums`.
    pub(super) fn create_stateful(&self, program: &str, options: &str) {
        let line = format!("function create f --topic in --to sums --stateful {options}");
        self.tool(line.trim()).args(["--jq", program]).succeed();
    }
}

pub(super) fn start(settings: &[(&str, &str)]) -> (JobBroker, Site) {
    let quick = [
        ("log.cleaner.backoff.ms", "100"),
        ("log.retention.check.interval.ms", "200"),
    ];
    let broker = JobBroker::with_settings(&[&quick[..], settings].concat());
    let site = Site(broker.0.bootstrap());
    (broker, site)
}

/// Empties the target as a Kafka tool would.
fn trim(site: &Site) -> Result<Offset, ClientError> {
    let (access, partition) = (RecordAccess::at(&site.0), TopicPartition::new("sums", 0));
    let admin = access.client.admin();
    let mut deleted = access
        .runtime
        .block_on(admin.delete_records([(partition.clone(), Offset::NONE)].into()));
    deleted.remove(&partition).unwrap()
}

fn a_state_outlasts_a_crash_an_update_and_compaction_and_is_rebuilt() {
    let (mut broker, site) = start(&[]);
    site.write("in", "ann:1 bob:5 ann:2 ann:0 bob:NULL cy:NULL bob:7 ann:3");
    site.create_stateful(&format!("select(.value != 0) | {SUM}"), "");
    broker.expect_values("sums", &["1", "5", "3", "null", "7", "6"]);
    site.run("consume sums -f earliest -n 1 --json")
        .expect_text("ottla-source");

    site.run(
        "config alter topic sums --set max.compaction.lag.ms=100 --set delete.retention.ms=0 --yes",
    );
    site.write("in", "bob:1 bob:NULL");
    until("the target is compacted", SETTLED_WITHIN, || {
        (broker.values("sums") == ["6", "null"]).then_some(())
    });
    site.run("config alter topic sums --unset max.compaction.lag.ms");
    broker.0.kill();
    broker.0.start_again().unwrap();
    site.write("in", "ann:4");
    site.expect_state("ann", "10");

    broker
        .function("update f", ".value = (.previous // 0) + 1")
        .succeed()
        .expect_error_text("ottla function rebuild f");
    site.write("in", "ann:50");
    site.expect_state("ann", "11");
    site.run("function rebuild f --dry-run")
        .expect_error_text("would delete the state in topic sums");
    site.run("function rebuild f --yes");
    site.run("get sums ann").expect_lines(&["6"]);

    // An interrupted rebuild, and a target that was deleted.
    site.run("config alter group ottla.job.f --set ottla.job.rebuilding=true");
    broker.expect_job("f", "a rebuild has not finished");
    assert!(trim(&site).is_ok());
    site.run("config alter group ottla.job.f --unset ottla.job.rebuilding");
    site.write("in", "ann:1");
    broker.expect_job("f", "because it has been trimmed");
    site.run("topic delete sums --yes")
        .expect_error_text("has the state of function f");
    broker.expect_job("f", "which had the state, does not exist");
    site.run("topic create sums -c cleanup.policy=compact -c ottla.key.index=latest");
    broker.expect_job("f", "has been created again: compute it again");
    site.run("topic delete sums --yes");
    site.run("topic trim in --before 1 --yes");
    site.expect_error("function rebuild f --yes", "--accept-loss");
    site.run("function rebuild f --yes --accept-loss");
    site.run("get sums ann").expect_lines(&["6"]);
}

fn only_its_function_changes_a_state() {
    let (broker, site) = start(&[]);
    site.run("topic create growing -c ottla.partitions.max=4");
    site.run("topic create full -c cleanup.policy=compact -c ottla.key.index=latest");
    site.write("full", "k:1");
    for (options, text) in [
        ("--topic in --to out", "cleanup.policy=compact"),
        ("--topic in --to full", "has records"),
        ("--topic in --to sums,out", "exactly one target"),
        ("--topic growing --to sums", "can grow"),
        (
            "--topic in --to sums --dead-letters dlq.f",
            "order of its records",
        ),
    ] {
        site.expect_error(
            &format!("function create f --stateful --jq . {options}"),
            text,
        );
    }
    site.expect_error("topic describe sums", "does not exist");
    site.create_stateful(SUM, "");
    site.write("in", "ann:1");
    site.expect_state("ann", "1");
    for line in [
        "produce sums --key ann --value 100",
        "function create g --topic out --to sums --jq .",
        "topic create later -c ottla.forward.to=sums",
        "topic trim sums --before latest --yes",
        "topic alter in --partitions 2 --yes",
        "topic alter sums --partitions 2 --yes",
        "config alter topic in --set ottla.partitions.max=4",
        "config alter topic sums --set cleanup.policy=compact,delete --yes",
        "config alter topic sums --set ottla.key.index=none --yes",
        "config alter topic sums --set ottla.expected.offsets=true --yes",
    ] {
        site.expect_error(line, "function f");
    }
    assert_eq!(
        trim(&site).unwrap_err().code(),
        Some(ErrorCode::PolicyViolation)
    );
    site.expect_error("function update f --to out", "cannot be changed");
    site.run("job pause f");
    site.expect_error(
        "group reset-offsets ottla.job.f --topic in --to earliest --execute",
        "ottla function rebuild f",
    );
    // A Kafka tool can still remove the position.
    site.run("group delete-offsets ottla.job.f --topic in --yes");
    site.run("job resume f");
    site.write("in", "ann:2");
    broker.expect_values("sums", &["1", "3"]);
    site.run("job delete f --yes");
    site.run("produce sums --key ann --value 100");
    site.run("function create plain --topic in --to out --jq .value=.previous")
        .expect_error_text("--stateful");
    site.expect_error(
        "function update plain --stateful",
        "was created without state",
    );
    site.expect_error("function rebuild plain --yes", "has no state");
}

fn a_record_that_would_spoil_a_state_waits_until_it_is_skipped() {
    let (broker, site) = start(&[]);
    site.run("topic delete in --yes");
    site.run("topic create in -p 4");
    let program = r#"if .value == -1 then ., . elif .value == -2 then .key = "other" elif .value == -3 then .previous = 0
        elif .value == -4 then .value = "x" * 2000000 elif .value == -5 then error else .value += (.previous // 0) end"#;
    site.write(
        "in",
        "ann:1 ann:-1 ann:1 ann:-2 ann:1 ann:-3 ann:-4 ann:1 ann:-5 ann:1",
    );
    site.create_stateful(program, "");
    let home = partition_for_key(b"ann", 4);
    site.run(&format!("produce in --value 1 --partition {home}"));
    for text in [
        "at most one result",
        "must keep the key",
        "cannot change .previous",
        r#"state of the key "ann""#,
        "The error is",
        "records with a key",
    ] {
        broker.expect_job("f", text);
        site.run("job skip f --yes");
    }
    broker.expect_values("sums", &["1", "2", "3", "4", "5"]);
    site.run("function rebuild f --yes");
    // A producer with another partitioner would give the key a second state.
    site.run(&format!(
        "produce in --key ann --value 1 --partition {}",
        (home + 1) % 4
    ));
    broker.expect_job("f", "could get a second state");
    broker.expect_values("sums", &["1", "2", "3", "4", "5"]);
}

fn a_rebuild_follows_the_partitioner_of_most_keys() {
    let (broker, site) = start(&[]);
    site.run("topic delete in --yes");
    site.run("topic create in -p 4");
    site.create_stateful(SUM, "");
    let mut keys = (0..).map(|it| {
        (
            format!("k{it}"),
            key_hashes(format!("k{it}").as_bytes()).map(|it| it % 4),
        )
    });
    let mut keys = keys
        .by_ref()
        .filter(|(_, [java, c, go])| java != c && c != go);
    // Someone tries the function with the command, before an application with librdkafka starts.
    let (first, _) = keys.next().unwrap();
    site.write("in", &format!("{first}:1"));
    site.expect_state(&first, "1");
    let others = Vec::from_iter(keys.take(3));
    for (key, [_, partition, _]) in &others {
        site.run(&format!(
            "produce in --key {key} --value 2 --partition {partition}"
        ));
    }
    broker.expect_job("f", "run `ottla function rebuild`");
    site.expect_error("function rebuild f --yes", &format!("{first:?}"));
    site.run("job skip f --yes");
    others
        .iter()
        .for_each(|(key, _)| site.expect_state(key, "2"));
}

fn states_that_do_not_fit_into_the_cache_are_looked_up() {
    let (broker, site) = start(&[("ottla.memory.budget.bytes", "67108864")]);
    // The states take 8 MiB, which is twice the cache, and twice what one lookup returns.
    site.create_stateful(
        r#".value = {count: ((.previous.count // 0) + 1), padding: ("x" * 16000)}"#,
        "",
    );
    let round = Vec::from_iter((0..512).map(|it| format!("k{it}:1"))).join(" ");
    site.write("in", &[&*round; 3].join(" "));
    site.run("function create counts --topic sums --to out --from earliest --jq .value|=.count");
    let expected = Vec::from_iter(["1", "2", "3"].into_iter().flat_map(|it| [it; 512]));
    broker.expect_values("out", &expected);
    assert!(
        metric(
            &broker.0,
            r#"ottla_function_state_reads_total{from="target"}"#
        )
        .unwrap()
            > 512.0
    );
    assert!(metric(&broker.0, "ottla_function_state_cache_bytes").unwrap() <= f64::from(4 << 20));
}

fn a_state_expires_only_with_the_retention_of_its_function() {
    let (broker, site) = start(&[]);
    site.create_stateful(SUM, "--retention 1h");
    // Retention counts from the writing of a result, and not from the time of its record.
    site.tool("produce in --input records")
        .stdin(r#"{"key":"ann","value":"1","timestamp":1000}"#)
        .succeed();
    site.expect_state("ann", "1");
    assert!(broker.records("sums")[0]["timestamp"].as_i64() > Some(1000));
    assert!(trim(&site).is_err());
    site.expect_error(
        "config alter topic sums --set retention.ms=1 --yes",
        "--retention",
    );
    site.expect_error("function update f --retention 1s", "--accept-loss");
    site.tool("config alter group ottla.job.f --set ottla.function.state.retention.ms=1000")
        .run()
        .expect_error_text("delete older states");
    site.expect_error("function update f --retention 0 --accept-loss", "at least");
    site.run("function update f --retention 1s --accept-loss");
    site.expect_state("ann", "");
    site.run("function update f --no-retention");
    assert!(
        !site
            .run("config describe topic sums")
            .stdout
            .contains("compact,delete")
    );
    site.run("job pause f");
    site.run("job resume f");
    site.write("in", "ann:1");
    broker.expect_values("sums", &["1"]);
}

fn a_stateful_function_is_tested_and_applied_from_a_file() {
    let records = r#"{"key":"a","value":1} {"key":"b","value":5} {"key":"a","value":2} {"key":"a","value":null} {"key":"a","value":4}"#;
    let tested = offline(&["function", "test", "--stateful", "--jq", SUM])
        .stdin(records.replace(' ', "\n"))
        .succeed();
    let values = tested
        .lines()
        .into_iter()
        .map(|it| serde_json::from_str::<serde_json::Value>(it).unwrap()["value"].clone());
    assert_eq!(json!(Vec::from_iter(values)), json!([1, 5, 3, null, 4]));

    let ((_broker, site), directory) = (start(&[]), tempfile::tempdir().unwrap());
    let file = directory.path().join("jobs.toml");
    site.run("topic create moves -p 3");
    let apply = |text: &str, options: &str| {
        std::fs::write(&file, text).unwrap();
        site.run(&format!("apply {} {options}", file.display()))
    };
    let text = format!(
        "[[topic]]\nname = 'moves'\n[[group]]\nname = 'ottla.job.f'\n[group.config]\nottla.function.topic = 'moves'\n\
         ottla.function.to = 'sums'\nottla.function.stateful = true\nottla.function.jq = '{SUM}'\n"
    );
    for retention in [
        "",
        "ottla.function.state.retention.ms = 7200000",
        "ottla.function.state.retention.ms = 3600000",
        "",
    ] {
        apply(&format!("{text}{retention}"), "--yes --prune topics");
        apply(&format!("{text}{retention}"), "--check");
        apply(&site.run("apply --export").stdout, "--check");
        site.write("moves", "ann:1 bob:2");
    }
    site.expect_state("bob", "8");
    // A function that is defined again continues with the state that it has left.
    site.run("job delete f --yes");
    apply(&text, "--yes");
    site.write("moves", "bob:1");
    site.expect_state("bob", "9");
}

fn a_stateful_function_needs_permissions_on_its_target() {
    let broker = AuthorizedBroker::like(&own_broker(BrokerKind::Ottla));
    let password = broker.create_user("ann");
    let admin = |line: &str| broker.admin(&Vec::from_iter(line.split(' '))).succeed();
    let ann = |line: &str| broker.user("ann", &password, &Vec::from_iter(line.split(' ')));
    let allow = |operation: &str| {
        admin(&format!(
            "acl create --allow User:ann --topic sums --operation {operation}"
        ))
    };
    admin("topic create in");
    admin("topic create sums -c cleanup.policy=compact -c ottla.key.index=latest");
    admin("acl create --allow User:ann --topic in --group ottla.job.f --operation all");
    allow("write");
    let create = format!("function create f --topic in --to sums --stateful --jq {SUM}");
    ann(&create)
        .fail()
        .expect_error_text("READ permission on topic sums");
    allow("read");
    ann(&create)
        .fail()
        .expect_error_text("ALTER_CONFIGS permission on topic sums");
    allow("alter-configs");
    ann(&create).succeed();
    admin("produce in --key k --value 1");
    admin("consume sums -f earliest -n 1");
    ann("function rebuild f --yes")
        .fail()
        .expect_error_text("TOPIC_AUTHORIZATION_FAILED");
    admin("produce in --key k --value 1");
    admin("consume sums -f earliest -n 2").expect_lines(&["1", "2"]);
}

fn other_jobs_feed_a_stateful_function_and_read_its_states() {
    let (endpoint, lake) = (
        TestEndpoint::start(|_, _| status("204 No Content")),
        Lake(tempfile::tempdir().unwrap()),
    );
    let broker = lake.broker(&[("ottla.push.allowed.urls", &endpoint.url)]);
    let site = Site(broker.0.bootstrap());
    site.run("config alter topic in --set ottla.expected.offsets=true");
    site.run("topic create later -c ottla.forward.to=in");
    site.create_stateful(SUM, "");
    site.run(&format!(
        "push create p --topic sums --url {}",
        endpoint.url
    ));
    site.run("capture create c --topic sums --from earliest --value text");
    site.run(
        "function create second --topic sums --to counts --stateful --jq .value=(.previous//0)+1",
    );
    site.run("produce in --key ann --value 10 --header ottla-source=0:0");
    site.run("produce later --key ann --value 5 --delay 300ms");
    endpoint.wait_for("15");
    assert_eq!(lake.column(&broker, "value"), ["10", "15"]);
    broker.expect_values("counts", &["1", "2"]);

    site.expect_error("function rebuild f --yes", "--accept-repeats");
    site.expect_error("job resume f --accept-repeats", "does not apply to job f");

    // A clone is an ordinary topic, with the states of its moment.
    site.run("topic clone sums earlier");
    site.run("produce earlier --key bob --value 1");
    site.write("in", "ann:1");
    site.expect_state("ann", "16");
    site.run("get earlier ann").expect_lines(&["15"]);
}

fn a_function_waits_if_its_backlog_is_trimmed() {
    let (broker, site) = start(&[]);
    site.create_stateful(SUM, "");
    site.write("in", "ann:1");
    site.expect_state("ann", "1");
    site.run("job pause f");
    site.write("in", "ann:10 ann:100");
    site.run("topic trim in --before 2 --yes");
    site.run("job resume f");
    broker.expect_job("f", "lacks the results from offset 1");
    site.run("function keep-state f --yes");
    broker.expect_values("sums", &["1", "101"]);
}

fn a_program_can_leave_out_records_without_a_key() {
    let (broker, site) = start(&[]);
    site.write("in", "ann:1 :10");
    site.run("produce in --value 100");
    site.write("in", "ann:2");
    site.create_stateful(SUM, "");
    broker.expect_job("f", "a key that is not empty");
    let filtered = format!("select(.key | length > 0) | {SUM}");
    broker.function("update f", &filtered).succeed();
    broker.expect_values("sums", &["1", "3"]);
}

fn a_state_does_not_expire_while_a_record_waits_for_it() {
    for (job, values) in [("f", "ann:1 ann:[] ann:2"), ("front", "ann:1 ann:0 ann:2")] {
        let (broker, site) = start(&[]);
        site.run("topic create raw");
        site.write("raw", values);
        let line = "create front --topic raw --to in --from earliest";
        broker
            .function(line, "if .value == 0 then error end")
            .succeed();
        site.create_stateful(SUM, "--retention 1h");
        site.run("function create copy --topic sums --to out --from earliest --jq .");
        broker.expect_job(job, "has failed");
        site.run("function update f --retention 1s --accept-loss");
        std::thread::sleep(std::time::Duration::from_secs(3));
        site.run(&format!("job skip {job} --yes"));
        broker.expect_values("out", &["1", "3"]);
        site.expect_state("ann", "");
    }
}
