//! Functions with jq programs, and what happens when they fail.

use std::thread::sleep;

use ottla_tests::Suite;
use ottla_tests::wait::until;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use crate::product::common::job_broker::{JobBroker, QUIET};
use crate::product::common::run::{SETTLED_WITHIN, expect_usage_error};

const CREATE: &str = "create f --topic in --to out";
const CREATE_WITH_DEAD_LETTERS: &str = "create f --topic in --to out --dead-letters dlq.f";

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("function_is_created_updated_paused_and_deleted", life_cycle);
    suite.standalone("function_routes_records_and_keeps_unchanged_bytes", routing);
    suite.standalone(
        "function_with_a_bad_definition_is_rejected",
        bad_definitions,
    );
    suite.standalone(
        "function_gives_a_tombstone_the_key_of_its_results",
        tombstones,
    );
    suite.standalone(
        "function_fails_a_tombstone_whose_key_is_unknown",
        unknown_key,
    );
    suite.standalone("function_waits_at_a_failed_record", waiting);
    suite.standalone("function_stops_making_dead_letters_after_a_hundred", streak);
    suite.standalone(
        "function_counts_the_records_that_arrive_during_a_step",
        long_step,
    );
    suite.standalone("function_that_exceeds_a_limit_loses_no_record", limits);
    suite.standalone(
        "function_waits_for_its_topics_and_reports_deleted_records",
        missing_topics,
    );
    suite.standalone(
        "function_writes_many_results_of_large_batches_once",
        large_batches,
    );
    suite.standalone("function_takes_turns_with_others_for_a_worker", turns);
}

fn life_cycle() {
    let mut broker = JobBroker::with_settings(&[]);
    broker.feed("1\n");
    broker
        .function(
            CREATE,
            "select(.value % 2 == 0) | .value |= (debug | . * 10)",
        )
        .succeed();
    broker
        .function(CREATE, ".")
        .fail()
        .expect_error_text("ottla function update");
    broker.feed("2\n3\n4\n");
    broker.expect_values("out", &["20", "40"]);
    broker
        .run("job logs f")
        .expect_text(r#"broker 1: ["DEBUG:",4]"#);
    broker.run("job list").expect_text("running");
    broker.expect_metric(r#"ottla_function_records_total{outcome="processed"}"#, 3.0);
    broker
        .function("update f --env STEP=5", ".value += (env.STEP | tonumber)")
        .succeed();
    broker.run("job pause f");
    broker.feed("6\n");
    broker.0.kill();
    broker.0.start_again().unwrap();
    broker.expect_job("f", "paused");
    assert_eq!(broker.values("out").len(), 2);
    broker.run("job resume f");
    broker.expect_values("out", &["20", "40", "11"]);
    broker.expect_error("push update f", "f is a function, not a push subscription");
    broker.run("job delete f --yes");
    assert_eq!(
        broker.run("job list --json").stdout + &broker.run("group list --json").stdout,
        ""
    );
    broker.expect_metric("ottla_function_workers", 0.0);
    broker
        .function(&format!("{CREATE} --from earliest"), "select(.value == 1)")
        .succeed();
    broker.expect_values("out", &["20", "40", "11", "1"]);
}

fn routing() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create other -p 3");
    let program = r#"if .value.to then .topic = .value.to | .value.n += 1 | .headers.seen = "yes" else . end"#;
    broker
        .function("create f --topic in --to out,other", program)
        .succeed();
    let (spaced, headers) = (
        r#"{ "n" : 1.50 }"#,
        json!([{"name": "h", "value": "1"}, {"name": "h", "value_base64": "/w=="}]),
    );
    let records = [
        json!({"key_base64": "/w==", "value": spaced, "headers": headers, "timestamp": 1_700_000_000_000_i64}),
        json!({"key": "k", "value": r#"{"to": "other", "n": 9007199254740992}"#, "headers": headers}),
        json!({"key": "k", "value": null}),
    ];
    broker
        .tool("produce in --input records")
        .stdin(json!(records).to_string())
        .succeed();
    broker.expect_values("out", &[spaced, "null"]);
    assert_eq!(
        broker.records("out")[0].to_string(),
        broker.records("in")[0]
            .to_string()
            .replace("\"in\"", "\"out\"")
    );
    broker.expect_values("other", &[r#"{"to":"other","n":9007199254740993}"#, "null"]);
    let routed = broker.records("other").remove(0);
    assert_eq!(
        routed["headers"],
        json!([headers[0], headers[1], {"name": "seen", "value": "yes"}])
    );
    assert_eq!(
        routed["partition"],
        ottla_protocol::partitioner::partition_for_key(b"k", 3)
    );
    broker
        .function("update f --to out --tombstones run", r#".value = "gone""#)
        .succeed();
    sleep(QUIET);
    broker
        .tool("produce in --input records")
        .stdin(records[2].to_string())
        .succeed();
    broker.expect_values("out", &[spaced, "null", "\"gone\""]);
}

fn tombstones() {
    let broker = JobBroker::with_settings(&[]);
    let tombstone = json!({"key": "Ann", "value": null, "headers": {"id": "7"}});
    // Each result is shown as its topic, its key and the number of its headers.
    for (program, expected) in [
        (
            "select(.value.n > 1) | del(.value.items[].card)",
            "out Ann 0",
        ),
        (".value.n += 1 | .value.from = .source.topic", "out Ann 1"),
        (
            "def big: .value.n > 1; select(big and any(.value.a[]; . > 1))",
            "out Ann 0",
        ),
        (
            ".value as {$n} | select($n > 1) | .timestamp = $n",
            "out Ann 0",
        ),
        (
            "try select(.value.a | tonumber > 1) catch empty",
            "out Ann 0",
        ),
        (
            "if .value.a then error elif .value.b then empty end",
            "out Ann 0",
        ),
        (
            r#".topic = "to." + .value.region"#,
            "out Ann 0, other Ann 0",
        ),
        (
            r#"if .value.a then .topic = "other" end"#,
            "other Ann 0, out Ann 0",
        ),
        (
            r#"if .key == "Ann" then .topic = "other" end"#,
            "other Ann 1",
        ),
        (r#"select(.key == "Bob")"#, ""),
        (r#"select(.value.n > 1 and .key == "Bob")"#, ""),
        ("del(.headers.id, .value.a)", "out Ann 0"),
        ("select(.value != null)", ""),
        ("if .value == null then empty end", ""),
        ("select(.value) | .key = .value.id", ""),
        (".key = null", ""),
        ("{value: {n: .value.n}}", ""),
        (".headers.id = .value.id", "out Ann 0"),
        ("{key, value: {n: (.value.n | floor)}}", "out Ann 0"),
        (
            "select(.value.n > 1) | (.key, .headers.id) |= ascii_downcase | .value.a |= ascii_downcase",
            "out ann 0",
        ),
        ("def hide: .key |= @base64; hide", "out QW5u 1"),
        ("select(.value != null) | .key = .value.id", ""),
        (
            "if .value == null then .key = .headers.id else .key = .value.id end",
            "out 7 1",
        ),
        (".key = (.value.id | tostring)", "unknown"),
        (".key = .headers.missing", "unknown"),
        (r#".key = .headers.missing + "/" + .key"#, "unknown"),
        ("{key: (.headers.missing + .key), value}", "unknown"),
        (r#".key = .headers.id + "/" + .key"#, "out 7/Ann 1"),
        ("{key: .value.id, value}", "unknown"),
        (".value.id as $id | def id: $id; .key = (1 | id)", "unknown"),
        (
            ".headers.id = .value.id | .key = (.headers.id | tostring)",
            "unknown",
        ),
        ("if .value.private then .key |= @base64 end", "unknown"),
        ("(.key = .value.id)?", "unknown"),
    ] {
        let trial = broker.function("test --to out,other", program);
        let output = trial.stdin(tombstone.to_string()).run();
        if expected == "unknown" {
            assert!(
                output.stderr.contains("which key this tombstone deletes"),
                "{program}: {}",
                output.stdout
            );
            continue;
        }
        assert_eq!(output.code, Some(0), "{program}: {}", output.stderr);
        let results = output.lines().into_iter().map(|line| {
            let result: serde_json::Value = serde_json::from_str(line).unwrap();
            assert!(result["value"].is_null(), "{program}: {result}");
            let [topic, key] = ["topic", "key"].map(|it| result[it].as_str().unwrap());
            format!(
                "{topic} {key} {}",
                result["headers"].as_object().unwrap().len()
            )
        });
        assert_eq!(Vec::from_iter(results).join(", "), expected, "{program}");
    }
}

fn unknown_key() {
    let broker = JobBroker::with_settings(&[]);
    broker
        .function(CREATE, ".key = .value.id | del(.value.email)")
        .succeed();
    let records = json!([
        {"key": "ann@example.com", "value": r#"{"id": "7", "email": "ann@example.com"}"#},
        {"key": "ann@example.com", "value": null, "headers": {"id": "7"}},
    ]);
    broker
        .tool("produce in --input records")
        .stdin(records.to_string())
        .succeed();
    let keys = || Vec::from_iter(broker.records("out").iter().map(|it| it["key"].clone()));
    until("the tombstone is dealt with", SETTLED_WITHIN, || {
        (keys().len() == 2 || broker.job("f")["state"] == "waiting").then_some(())
    });
    assert_eq!(keys(), ["7"]);
    broker.expect_job("f", "which key this tombstone deletes");
    broker
        .function("update f", ".key = .headers.id | del(.value.email)")
        .succeed();
    broker.expect_values("out", &[r#"{"id":"7"}"#, "null"]);
    assert_eq!(keys(), ["7", "7"]);
}

fn bad_definitions() {
    let broker = JobBroker::with_settings(&[]);
    broker.function(CREATE, ".").succeed();
    broker.run("topic create later -c ottla.forward.to=in");
    for (line, program, error) in [
        ("update f", ".value |\n selct(.)", "line 2, column 2"),
        (
            "update f --dead-letters dlq.new",
            "input",
            "input/0 is not defined",
        ),
        ("update f --to missing", ".", "create it first"),
        ("update f --to __consumer_offsets", ".", "internal topic"),
        ("update f --to in", ".", "would come back"),
        ("update f --to later", ".", "would come back"),
        (
            "update f --dead-letters out",
            ".",
            "both a target and the dead-letter topic",
        ),
        ("update f", &"(".repeat(15_000), "the program is invalid"),
        ("update f", &". | ".repeat(9000), "32000 bytes"),
        ("update g", ".", "job g does not exist"),
        ("create g --topic out --to in", ".", "would come back"),
        ("create g --topic inn --to out", ".", "does not exist"),
    ] {
        broker
            .function(line, program)
            .fail()
            .expect_error_text(error);
    }
    expect_usage_error(
        broker.function("create forward.a --topic in --to out", "."),
        "reserved",
    );
    expect_usage_error(
        broker.tool(&format!("function {CREATE}")),
        "needs a program",
    );
    broker.expect_error(
        "config alter group ottla.job.f --set ottla.function.topic=later",
        "cannot be changed",
    );
    broker.expect_error(
        "config alter group plain --set ottla.function.jq=.",
        "only for the group of a job",
    );
    assert!(!broker.run("topic list").stdout.contains("dlq.new"));
    broker.feed("1\n");
    broker.expect_values("out", &["1"]);
}

fn waiting() {
    let broker = JobBroker::with_settings(&[]);
    broker
        .function(
            CREATE,
            r#"., (select(.value == 2) | error("two \u001b[31m"))"#,
        )
        .succeed();
    broker.feed("1\n2\nthree\n4\n");
    broker.expect_job("f", "the record at offset 1 of in-0 has failed");
    assert!(
        !broker
            .run("job describe f")
            .expect_text("two")
            .stdout
            .contains('\u{1b}')
    );
    broker.expect_values("out", &["1"]);
    broker.expect_metric(r#"ottla_job_partitions{job_name="f",state="waiting"}"#, 1.0);
    broker.function("update f", ".").succeed();
    broker.expect_job("f", "the value is not valid JSON");
    broker.run("job skip f 0:2 --yes");
    broker.expect_values("out", &["1", "2", "4"]);
}

fn streak() {
    let broker = JobBroker::with_settings(&[]);
    broker
        .function(CREATE_WITH_DEAD_LETTERS, "{id: .value}")
        .succeed();
    broker.feed(&"1\n".repeat(250));
    broker.expect_job(
        "f",
        "offset 100 of in-0 has failed, and the 100 records before it",
    );
    broker.expect_reasons("dlq.f", &["write .value |= ..."; 100]);
    broker.run("job resume f");
    broker.expect_job("f", "offset 200 of in-0");
    broker.function("update f", ".value |= {id: .}").succeed();
    broker.expect_values("out", &[r#"{"id":1}"#; 50]);
    broker.run("group dead-letters redrive ottla.job.f --execute");
    broker.expect_values("out", &[r#"{"id":1}"#; 250]);
}

fn long_step() {
    let broker = JobBroker::with_settings(&[("ottla.functions.record.cpu.ms", "60000")]);
    broker.function(CREATE, "last(repeat(1))").succeed();
    broker.wait_until_idle("f");
    for count in 1..=2 {
        broker.feed("1\n");
        assert_eq!(broker.job("f")["pending_records"], count);
    }
    // A worker outlives a killed broker until its CPU time is used up, and would slow the other cases.
    let workers = broker.0.children();
    drop(broker);
    for worker in workers
        .into_iter()
        .filter_map(|it| Pid::from_raw(it.cast_signed()))
    {
        // It may have ended already.
        let _ = kill_process(worker, Signal::KILL);
    }
}

fn limits() {
    let broker = JobBroker::with_cpu_limit(200);
    broker.run("config alter topic out --set max.message.bytes=1000");
    let cases = [
        ("last(repeat(1))", "CPU time"),
        ("(def f: 1 + f; f)", "recursed too deeply"),
        (r#"(.value = "x" * 1000000000)"#, "limit of memory"),
        ("(. as $it | range(2000) | $it)", "more than 1000 results"),
        (r#"(.headers.a = "x" * 1000 * 9000)"#, "exceed 8 MiB"),
        ("(.value = [range(1500)])", "topic out rejects a result"),
        (r#"(.topic = "in")"#, "not a target"),
        ("(.timestamp = -1)", "timestamp"),
        ("5", "must be a record"),
        (r#"last(repeat("x" * 10000 | stderr))"#, "CPU time"),
    ];
    let branches = cases
        .iter()
        .enumerate()
        .map(|(number, it)| format!(r#"if .value == "{number}" then ., {} else "#, it.0));
    let program = format!(
        "{} . {}",
        branches.collect::<String>(),
        " end".repeat(cases.len())
    );
    broker
        .function(
            &format!("{CREATE_WITH_DEAD_LETTERS} --value text"),
            &program,
        )
        .succeed();
    broker.feed(
        &(0..cases.len())
            .map(|it| format!("{it}\ngood\n"))
            .collect::<Vec<_>>()
            .concat(),
    );
    broker.expect_reasons("dlq.f", &cases.map(|it| it.1));
    broker.expect_values("out", &cases.map(|_| "good"));
    assert!(broker.run("job logs f").stdout.len() < 40_000);
    assert!(!broker.0.log().contains("xxxx"));
}

fn missing_topics() {
    let broker = JobBroker::with_settings(&[]);
    broker.function(CREATE, ".").succeed();
    broker
        .run("topic delete out --yes")
        .expect_error_text("job f writes to out");
    broker.feed("1\n2\n3\n");
    broker.expect_job("f", "topic out does not exist");
    broker.run("topic trim in --before 2 --yes");
    // The function tries again and again meanwhile, and must count the deleted records only once.
    broker.expect_metric(r#"ottla_function_records_total{outcome="expired"}"#, 2.0);
    std::thread::sleep(std::time::Duration::from_millis(1_500));
    broker.run("topic create out");
    broker.expect_values("out", &["3"]);
    broker.expect_metric(r#"ottla_function_records_total{outcome="expired"}"#, 2.0);
    broker.run("topic delete in --yes");
    broker.expect_job("f", "its topic has been deleted");
    broker.run("topic create in");
    broker.feed("4\n");
    broker.expect_values("out", &["3", "4"]);
    broker.run("topic alter in --partitions 2");
    broker.run("produce in -p 1 --value 5");
    broker.expect_values("out", &["3", "4", "5"]);
}

fn large_batches() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("config alter topic out --set max.message.bytes=20000");
    broker.feed(
        &(0..12_000)
            .map(|it| format!("{it}\n"))
            .collect::<Vec<_>>()
            .concat(),
    );
    broker
        .function(
            &format!("{CREATE} --from earliest"),
            ".value = .value * 3 + range(3)",
        )
        .succeed();
    // The worker has a low priority, so this takes long on a busy machine.
    until("f has no pending records", 4 * SETTLED_WITHIN, || {
        (broker.job("f")["pending_records"] == 0).then_some(())
    });
    assert!(
        broker
            .values("out")
            .iter()
            .map(|it| it.parse::<u32>().unwrap())
            .eq(0..36_000)
    );
}

fn turns() {
    let mut broker = JobBroker::with_settings(&[("ottla.functions.workers.max", "1")]);
    for name in ["a", "b", "c"] {
        broker
            .function(&format!("create {name} --topic in --to out"), ".")
            .succeed();
    }
    broker.feed("1\n");
    broker.expect_values("out", &["1"; 3]);
    broker.0.set_config("ottla.functions.workers.max", "0");
    broker.0.restart().unwrap();
    broker.feed("2\n");
    broker.expect_job("a", "functions are disabled on this broker");
    broker
        .function(CREATE, ".")
        .fail()
        .expect_error_text("ottla.functions.workers.max is 0");
}
