//! `ottla function test`, the jq programs of the manual, and a WebAssembly module that is built with Redpanda's SDK.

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
        .expect_text("1 variables, file: false");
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
