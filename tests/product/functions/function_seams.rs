//! Functions together with schemas, permissions, `ottla apply` and backups.

use std::sync::atomic::{AtomicBool, Ordering};

use ottla_tests::registry::RegistryClient;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, Suite};
use serde_json::json;

use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, expect_usage_error, own_broker, produce_numbers,
};
use crate::product::functions::function_programs::module_path;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("function_decodes_and_encodes_with_schemas", schemas);
    suite.standalone("function_has_the_permissions_of_its_user", permissions);
    suite.standalone(
        "function_is_not_created_if_it_could_move_keys",
        unreadable_target,
    );
    suite.standalone("function_is_defined_in_a_file", applied);
    suite.standalone(
        "function_is_backed_up_while_it_runs_and_repeats_nothing_after_a_restore",
        backup_and_restore,
    );
}

fn schemas() {
    let broker = JobBroker::with_settings(&[]);
    let registry = RegistryClient::of(&broker.0);
    let url = format!(
        "--registry http://{}",
        ottla_tests::metrics_page::http_address(&broker.0).unwrap()
    );
    let avro = json!({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "note", "type": ["null", "string"]}]});
    registry.register("in-value", &json!({"schema": avro.to_string()}));
    registry.register("out-value", &json!({"schemaType": "PROTOBUF", "schema": "syntax = \"proto3\"; message Note { string text = 1; }"}));
    broker.run("topic create copy plain");
    let program = r#"(.value |= {text: (.note // 5)}), (.topic = "copy"), (.topic = "plain" | .value.id += 1)"#;
    let (targets, lines) = (
        "--topic in --to out,copy,plain",
        "{\"id\": 9007199254740992, \"note\": \"a\"}\n{\"id\": 2, \"note\": null}\n",
    );
    broker
        .function(&format!("create f {targets} --dead-letters dlq.f"), program)
        .succeed();
    broker
        .tool(&format!("produce in --value-format schema {url}"))
        .stdin(lines)
        .succeed();
    broker.feed("{}\n");
    broker.expect_reasons(
        "dlq.f",
        &["does not match schema 2 of topic out", "has no schema ID"],
    );
    broker.expect_values("plain", &[r#"{"id":9007199254740993,"note":"a"}"#]);
    broker.expect_values("out", &["\0\0\0\0\u{2}\0\n\u{1}a"]);
    // The program changes some values, so a target without a subject gets all of them as JSON.
    broker.expect_values("copy", &[r#"{"id":9007199254740992,"note":"a"}"#]);
    let tried = broker
        .function(&format!("test {targets} {url}"), program)
        .fail();
    tried
        .expect_text(r#"{"topic":"out","key":null,"value":{"text":"a"},"#)
        .expect_error_text("does not match schema 2");
    tried.expect_text(r#"{"topic":"copy","key":null,"value":{"id":9007199254740992,"note":"a"},"#);
}

fn permissions() {
    let broker = AuthorizedBroker::like(&own_broker(BrokerKind::Ottla));
    let (passwords, words) = (
        ["ann", "bob"].map(|it| broker.create_user(it)),
        |line: &'static str| Vec::from_iter(line.split(' ')),
    );
    let admin = |line| broker.admin(&words(line)).succeed();
    let (ann, bob) = (
        |line| broker.user("ann", &passwords[0], &words(line)),
        |line| broker.user("bob", &passwords[1], &words(line)),
    );
    let wait_for = |text: &str| {
        until(text, SETTLED_WITHIN, || {
            admin("job describe f").stdout.contains(text).then_some(())
        })
    };
    let create = "function create f --topic in --to out --value text --jq debug|error(.value)";
    admin("topic create in out");
    admin("acl create --allow User:ann --allow User:bob --topic in --operation describe");
    admin(
        "acl create --allow User:ann --allow User:bob --group ottla.job.f --operation read,alter-configs,describe-configs",
    );
    ann(create)
        .fail()
        .expect_error_text("User:ann does not have the READ permission on topic in");
    admin("acl create --allow User:ann --topic in --operation read");
    ann(create)
        .fail()
        .expect_error_text("User:ann does not have the WRITE permission on topic out");
    admin("acl create --allow User:ann --topic out --operation write");
    ann(create).succeed();
    admin("produce in --value confidential");
    wait_for("confidential");
    ann("job logs f").succeed().expect_text("confidential");
    assert!(
        !bob("job describe f")
            .succeed()
            .expect_text("has failed")
            .stdout
            .contains("confidential")
    );
    bob("job logs f")
        .fail()
        .expect_error_text("READ permission on topic in");
    bob("function update f --jq .")
        .fail()
        .expect_error_text("the job belongs to User:ann");
    bob("job transfer f")
        .fail()
        .expect_error_text("User:bob does not have the READ permission");
    admin("acl create --deny User:ann --topic out --operation write");
    wait_for("User:ann does not have the WRITE permission on topic out");
    admin("function update f --jq .");
    admin("job transfer f");
    admin("consume out -f earliest -n 1").expect_text("confidential");
}

fn unreadable_target() {
    let broker = AuthorizedBroker::like(&own_broker(BrokerKind::Ottla));
    let password = broker.create_user("ann");
    let words = |line: &'static str| Vec::from_iter(line.split(' '));
    let ann = |line| broker.user("ann", &password, &words(line));
    for line in [
        "topic create in out empty -p 2",
        "produce out --key k --value 1",
        "acl create --allow User:ann --group ottla.job.* --operation all",
        "acl create --allow User:ann --topic in --operation read",
        "acl create --allow User:ann --topic out --topic empty --operation write",
    ] {
        broker.admin(&words(line)).succeed();
    }
    ann("function create f --topic in --to out --jq .")
        .fail()
        .expect_error_text("could move the keys of topic out");
    ann("function create f --topic in --to out --jq . --partitioner source").succeed();
    ann("function create g --topic in --to empty --jq .").succeed();
}

fn applied() {
    let (broker, directory) = (JobBroker::with_settings(&[]), tempfile::tempdir().unwrap());
    let file = directory.path().join("jobs.toml");
    let apply = |text: &str, options: &str| {
        std::fs::write(&file, text).unwrap();
        broker.tool(&format!("apply {} {options}", file.display()))
    };
    let text = "[[topic]]\nname = 'in'\n[[topic]]\nname = 'new'\n[[group]]\nname = 'ottla.job.f'\n[group.config]\n\
        ottla.function.topic = 'in'\nottla.function.to = ['new']\nottla.function.jq = '.value += 1'\n";
    broker.feed("1\n");
    apply(&text.replace("+= 1", "+="), "--yes")
        .fail()
        .expect_error_text("the program is invalid");
    broker.expect_error("topic describe new", "new");
    apply(text, "--yes").succeed();
    broker.expect_values("new", &["2"]);
    broker.run("job pause f");
    apply(text, "--check").succeed();
    apply(&text.replace("+= 1", "+="), "--yes")
        .fail()
        .expect_error_text("the program is invalid");
    expect_usage_error(
        apply(&format!("{text}ottla.push.secret = 'x'\n"), "--yes"),
        "is a secret",
    );
    apply(&broker.run("apply --export").stdout, "--check").succeed();
    broker
        .tool("function module upload")
        .arg(module_path())
        .succeed();
    apply(text, "--prune topics,groups --yes").succeed();
    assert_eq!(broker.run("function module list --json").lines().len(), 1);
    apply("[[topic]]\nname = 'in'\n", "--prune groups --yes").succeed();
    broker.expect_error("job describe f", "does not exist");
}

/// Records go from `in` through `middle` to `out`.
fn backup_and_restore() {
    let allowed = [("ottla.push.allowed.urls", "http://127.0.0.1:1")];
    let (old, new, directory) = (
        JobBroker::with_settings(&allowed),
        JobBroker::start(),
        tempfile::tempdir().unwrap(),
    );
    let (file, is_done) = (
        directory
            .path()
            .join("functions.backup")
            .display()
            .to_string(),
        AtomicBool::new(false),
    );
    old.run("topic create middle -p 2");
    old.function("create a --topic in --to middle", ".")
        .succeed();
    old.tool("function create b --topic middle --to out --env SECRET=x")
        .args(["--wasm", &module_path()])
        .succeed();
    old.run("topic create quiet");
    let secret = old
        .run("push create c --topic quiet --url http://127.0.0.1:1")
        .stdout;
    std::thread::scope(|scope| {
        let firsts = (0..)
            .step_by(50)
            .take_while(|_| !is_done.load(Ordering::Relaxed));
        scope
            .spawn(|| firsts.for_each(|it| produce_numbers(&old.0.bootstrap(), "in", it..it + 50)));
        old.run("consume out -f earliest -n 300");
        let finished = old
            .tool(&format!("backup {file} --data --skip groups"))
            .run();
        is_done.store(true, Ordering::Relaxed);
        assert_eq!(finished.code, Some(0), "{finished}");
    });
    assert!(!String::from_utf8_lossy(&std::fs::read(&file).unwrap()).contains(secret.trim()));
    new.run(&format!("restore {file}"))
        .expect_error_text("restored paused")
        .expect_error_text("ottla push rotate-secret");
    for name in ["a", "b"] {
        new.expect_job(name, "paused");
        new.run(&format!("job resume {name}"));
        new.wait_until_idle(name);
    }
    expect_numbers(&new.0.bootstrap(), "out", 0..new.values("in").len() as u32);
    new.run("job resume c");
    new.expect_job("c", "push is disabled");
}
