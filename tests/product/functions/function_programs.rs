//! `ottla function test`, the jq programs of the manual, and WebAssembly modules that are built with Redpanda's SDKs.

use std::time::Duration;

use ottla_tests::wait::until;
use ottla_tests::{Requirement, Suite, Tool, folders};
use serde_json::{Value, json};

use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::{expect_usage_error, json_lines, json_of, offline};

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone_needing(
        &[Requirement::Program("jq")],
        "function_programs_of_the_manual_agree_with_jq",
        manual_programs,
    );
    suite.standalone(
        "function_test_reads_files_as_saved_and_reports_each_failure",
        trial,
    );
    suite.standalone("function_runs_a_module_of_redpandas_sdk", module);
    suite.standalone_needing(
        &[Requirement::Program("go")],
        "function_modules_in_rust_and_go_parse_json_and_find_their_topics",
        json_modules,
    );
}

fn manual_programs() {
    let page =
        std::fs::read_to_string(folders::workspace().join("docs/build/functions.md")).unwrap();
    let block = page
        .split_once("```jq\n")
        .unwrap()
        .1
        .split_once("```")
        .unwrap()
        .0;
    let order = |id: i64, total: Value, region: &str, email: &str, items: Value| {
        let value = json!({"id": id, "total": total, "card": "4242424242421234", "region": region, "email": email, "items": items});
        json!({"key": "k\u{e9}y", "value": value, "headers": {"trace": "x1"}, "timestamp": 1_798_600_000_000_i64 + id * 86_400_000})
    };
    let samples = [
        order(
            1,
            json!(150),
            "eu",
            "Ann@EXAMPLE.com",
            json!([{"sku": "a", "quantity": 2}, {"sku": "\u{1f600}", "quantity": 1}]),
        ),
        order(2, json!(99.5), "us", "bob@example.org", json!([])),
        order(
            3,
            json!("5"),
            "eu",
            "\"c\"@example.com",
            json!([{"quantity": 0.5}]),
        ),
        order(4, Value::Null, "us", "", json!([{"sku": null}])),
    ];
    let (input, mut results) = (samples.map(|it| it.to_string()).join("\n"), 0);
    let programs = Vec::from_iter(block.split("\n\n"));
    for program in &programs {
        let with_source =
            format!(".source = {{topic: \"-\", partition: 0}} | (\n{program}\n) | del(.source)");
        let expected = json_lines(
            &Tool::program("jq")
                .args(["-c", &with_source])
                .stdin(input.clone())
                .succeed(),
        );
        let found = json_lines(
            &offline(&["function", "test", "--jq", program])
                .stdin(input.clone())
                .succeed(),
        );
        assert!(!found.is_empty(), "{program}");
        assert_eq!(found, expected, "{program}");
        results += found.len();
    }
    eprintln!(
        "{} programs gave the same {results} results as jq",
        programs.len()
    );
}

fn trial() {
    let directory = tempfile::tempdir().unwrap();
    let utf16 = |text: &str| {
        Vec::from_iter(
            [0xfeff]
                .into_iter()
                .chain(text.encode_utf16())
                .flat_map(u16::to_le_bytes),
        )
    };
    let file = directory.path().join("my program.jq");
    std::fs::write(
        &file,
        utf16("# A comment.\r\n.value |= [. + \"\u{e9}\", env]\r\n"),
    )
    .unwrap();
    let input = "{\"value\": \"\\\"a\\\"\", \"timestamp\": 5}\r\n{\"value\": 1}\r\n{\"id\": 1}\r\n";
    let tool = offline(&["function", "test", "--env", "A=b", "--jq-file"])
        .arg(&file)
        .env("AWS_SECRET_ACCESS_KEY", "secret");
    let finished = tool.stdin(utf16(input)).fail();
    finished.expect_lines(&[
        "{\"key\":null,\"value\":[\"a\u{e9}\",{\"A\":\"b\"}],\"headers\":{},\"timestamp\":5}",
    ]);
    for text in [
        "line 2: ",
        "line 3: a record has no member \"id\"",
        "3 records gave 1 result, and 2 failed",
    ] {
        finished.expect_error_text(text);
    }
    offline(&["function", "test", "--jq", ".a |"])
        .fail()
        .expect_error_text("line 1, column 5");
    expect_usage_error(
        offline(&["function", "test", "--wasm"]).arg(&file),
        "not a WebAssembly module",
    );
    let truncated = directory.path().join("truncated.wasm");
    std::fs::write(&truncated, &std::fs::read(module_path()).unwrap()[..5000]).unwrap();
    offline(&["function", "test", "--wasm"])
        .arg(truncated)
        .fail()
        .expect_error_text("the module is invalid");
    offline(&["function-worker", "f"]).stdin("nonsense").fail();
}

pub(crate) fn module_path() -> String {
    folders::workspace()
        .join("tests/compat/transform/transform.wasm")
        .display()
        .to_string()
}

fn module() {
    let mut broker = JobBroker::with_cpu_limit(500);
    broker.run("topic create other");
    let create = |options: &str| {
        broker
            .tool(&format!(
                "function create f --topic in --to out,other{options}"
            ))
            .args(["--wasm", &module_path()])
    };
    create("").fail().expect_error_text("SECRET is not set");
    create(" --env SECRET=1234 --dead-letters dlq.f").succeed();
    broker.run("produce in --key k --header h=1 --value pin=1234");
    broker.feed("to other\nto in\npanic\nloop\nallocate\nrecurse\nlook around\n");
    broker.expect_values("out", &["pin=***", "look around"]);
    broker.expect_values("other", &["to other"]);
    let first = broker.records("out").remove(0);
    assert_eq!(
        (&first["key"], &first["headers"]),
        (&json!("k"), &json!([{"name": "h", "value": "1"}]))
    );
    broker.expect_reasons(
        "dlq.f",
        &[
            "not a target",
            "the value is panic",
            "CPU time",
            "",
            "stack",
        ],
    );
    broker
        .run("job logs f")
        .expect_text("4 variables, file: false");
    broker.0.restart().unwrap();
    broker.feed("1234\n");
    broker.expect_values("out", &["pin=***", "look around", "***"]);

    let listed = json_of(&broker.0, "function module list").remove(0);
    let hash = listed["hash"].as_str().unwrap();
    assert_eq!(listed["functions"], json!(["f"]));
    broker
        .run(&format!(
            "function test --topic in --last 1 --env SECRET=23 --wasm {hash}"
        ))
        .expect_text("\"1***4\"");
    broker.expect_error(
        &format!("function module delete {hash} --yes"),
        "function f uses the module",
    );
    broker.function("update f", ".").succeed();
    broker.run(&format!("function module delete {hash} --yes"));
    broker.expect_error(
        &format!("function update f --wasm {hash}"),
        "is not in topic _ottla_modules",
    );
}

fn json_modules() {
    let within = Duration::from_secs(300);
    let sources = folders::workspace().join("tests/compat/transform");
    let directory = tempfile::tempdir().unwrap();
    let go_module = directory.path().join("go.wasm");
    Tool::program("go")
        .args(["build", "-C"])
        .arg(sources.join("go"))
        .args(["-buildvcs=false", "-o"])
        .arg(&go_module)
        .env("GOOS", "wasip1")
        .env("GOARCH", "wasm")
        .within(within)
        .succeed();
    let order = |items: usize| {
        let item = json!({"name": format!("\u{fc}{:-<90}", ""), "quantity": 2});
        json!({"items": vec![item; items]})
    };

    let tried = offline(&["function", "test", "--to", "a,b", "--wasm"])
        .arg(&go_module)
        .stdin(json!({"value": order(1)}).to_string())
        .within(within)
        .succeed();
    let topics = Vec::from_iter(json_lines(&tried).iter().map(|it| it["topic"].clone()));
    assert_eq!(topics, [json!("a"), json!("b")]);

    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create go.a go.b");
    for (line, module) in [
        ("rust --topic in --to out", sources.join("total.wasm")),
        ("go --topic in --to go.a,go.b", go_module),
    ] {
        let create = broker.tool(&format!("function create {line}"));
        create.arg("--wasm").arg(module).within(within).succeed();
    }
    // 8,000 items are almost 1 MB, for which an unoptimized interpreter needs minutes.
    let is_optimized = !broker.0.log().contains("is not optimized");
    let lengths = [0, if is_optimized { 8_000 } else { 20 }, 1];
    broker.feed(&lengths.map(|it| format!("{}\n", order(it))).concat());
    for topic in ["out", "go.a", "go.b"] {
        let values = until(&format!("{topic} has all results"), within, || {
            Some(broker.values(topic)).filter(|it| it.len() >= lengths.len())
        });
        assert_eq!(values.len(), lengths.len());
        for (value, length) in values.iter().zip(lengths) {
            let mut expected = order(length);
            expected["total"] = json!(2 * length);
            if topic != "out" {
                expected["source"] = json!("in");
            }
            assert!(
                serde_json::from_str::<Value>(value).unwrap() == expected,
                "{topic} has {value:.200}"
            );
        }
    }
}
