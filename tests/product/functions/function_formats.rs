//! The format of a function's results depends on the function and its target, and never on the data.

use ottla_tests::Suite;
use ottla_tests::registry::RegistryClient;
use serde_json::json;

use crate::product::common::job_broker::JobBroker;

const USER: &str = r#"{"type":"record","name":"User","fields":[{"name":"email","type":"string"}]}"#;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("function_gives_each_target_one_format", formats);
    suite.standalone(
        "function_takes_up_the_schemas_of_an_applied_file",
        applied_schemas,
    );
}

fn registry_option(broker: &JobBroker) -> String {
    let address = ottla_tests::metrics_page::http_address(&broker.0).unwrap();
    format!("--registry http://{address}")
}

/// JSON goes from `in` to Avro in `out`, and from there to three more topics.
fn formats() {
    let broker = JobBroker::with_settings(&[]);
    let (registry, url) = (RegistryClient::of(&broker.0), registry_option(&broker));
    let messages =
        "syntax = \"proto3\"; message A { int64 id = 1; } message B { string email = 1; }";
    registry.register("out-value", &json!({"schema": USER}));
    registry.register(
        "typed-value",
        &json!({"schemaType": "PROTOBUF", "schema": messages}),
    );
    broker.run("topic create plain copy typed strict");
    for (line, program) in [
        ("a --topic in --to out", r#".value.email |= sub("A"; "a")"#),
        (
            "b --topic out --to plain",
            r#".value.email |= sub("a"; "c")"#,
        ),
        ("c --topic out --to copy", r#"select(.value.email != "")"#),
        ("d --topic out --to typed --value-message B", "."),
    ] {
        broker
            .function(&format!("create {line}"), program)
            .succeed();
    }
    broker.feed("{\"email\":\"A@x\"}\n{\"email\":\"b@x\"}\n");
    let avro = ["\0\0\0\0\u{1}\u{6}a@x", "\0\0\0\0\u{1}\u{6}b@x"];
    broker.expect_values("out", &avro);
    broker.expect_values("plain", &[r#"{"email":"c@x"}"#, r#"{"email":"b@x"}"#]);
    broker.expect_values("copy", &avro);
    broker.expect_values(
        "typed",
        &[
            "\0\0\0\0\u{2}\u{2}\u{2}\n\u{3}a@x",
            "\0\0\0\0\u{2}\u{2}\u{2}\n\u{3}b@x",
        ],
    );

    let test = |options: &str| broker.function(&format!("test --topic out {options} {url}"), ".");
    test("--to typed --value-message B")
        .succeed()
        .expect_text(r#""value":{"email":"b@x"}"#);
    test("--to typed")
        .fail()
        .expect_error_text("A has no field 'email'");
    broker.run("config alter topic strict --set ottla.value.schema.validation=id");
    test("--to strict")
        .fail()
        .expect_error_text("topic strict would reject a result");
}

fn applied_schemas() {
    let (broker, directory) = (JobBroker::with_settings(&[]), tempfile::tempdir().unwrap());
    let (file, url) = (directory.path().join("jobs.toml"), registry_option(&broker));
    let apply = |schema: &str, option: &str| {
        let text = format!(
            "[[schema]]\nsubject = 'in-value'\ntext = '{schema}'\n[[schema]]\nsubject = 'out-value'\ntext = '{schema}'\n\
             [[group]]\nname = 'ottla.job.f'\n[group.config]\n\
             ottla.function.topic = 'in'\nottla.function.to = ['out']\nottla.function.jq = '.value.email += \"x\"'\n"
        );
        std::fs::write(&file, text).unwrap();
        broker.tool(&format!("apply {} {option} {url}", file.display()))
    };
    apply(USER, "--yes").succeed();
    apply(USER, "--check").succeed();
    let wider = USER.replace("}]", r#"},{"name":"age","type":"int","default":0}]"#);
    apply(&wider, "--yes")
        .succeed()
        .expect_text("version of subject out-value = latest");
    apply(&wider, "--check").succeed();
    broker
        .tool(&format!("produce in --value-format schema {url}"))
        .stdin("{\"email\":\"a@\",\"age\":1}\n")
        .succeed();
    broker.expect_values("out", &["\0\0\0\0\u{2}\u{6}a@x\u{2}"]);
}
