//! `ottla schema`, records with schemas, and the schemas and groups of `ottla apply`.

use std::net::Ipv4Addr;
use std::path::Path;

use ottla_tests::metrics_page::http_address;
use ottla_tests::ports::free_port;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, Tool};

use crate::product::common::run::{
    expect_usage_error, json_lines, json_of, ottla_line, own_broker,
};

const PAYMENT: &str = r#"{"type": "record", "name": "Payment", "fields": [
  {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}}MORE]}"#;
const EMAIL: &str = r#", {"name": "email", "type": ["null", "string"], "default": null}"#;
const REQUIRED: &str = r#", {"name": "due", "type": "int"}"#;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "schemas_are_registered_checked_compared_and_deleted",
        commands,
    );
    suite.standalone(
        "schema_commands_act_only_on_the_cluster_that_they_name",
        two_clusters,
    );
    suite.standalone("records_are_encoded_and_decoded_with_the_registry", records);
    suite.standalone(
        "a_filter_without_its_registry_fails_and_commits_nothing",
        without_registry,
    );
    suite.standalone("apply_manages_schemas_and_the_settings_of_groups", apply);
    suite.standalone("the_new_commands_respect_permissions", permissions);
}

struct RegistryLab {
    broker: BrokerProcess,
    url: String,
    folder: tempfile::TempDir,
}

impl RegistryLab {
    fn of(broker: BrokerProcess) -> RegistryLab {
        let url = format!(
            "http://{}",
            http_address(&broker).expect("the log names it")
        );
        let lab = RegistryLab {
            broker,
            url,
            folder: tempfile::tempdir().expect("a folder can be made"),
        };
        ottla_tests::wait::until(
            "the registry responds",
            crate::product::common::run::SETTLED_WITHIN,
            || (lab.run("schema list").run().code == Some(0)).then_some(()),
        );
        lab.save("v1.avsc", &PAYMENT.replace("MORE", ""));
        lab.save(
            "v2.avsc",
            &format!(
                "\u{feff}{}",
                PAYMENT.replace("MORE", EMAIL).replace('\n', "\r\n")
            ),
        );
        lab.save("bad.avsc", &PAYMENT.replace("MORE", REQUIRED));
        lab
    }

    fn save(&self, name: &str, text: &str) {
        std::fs::write(self.folder.path().join(name), text).expect("the file can be written");
    }

    /// `~` in the line stands for the folder. The registry is named as a profile would name it.
    fn run(&self, line: &str) -> Tool {
        let folder = Path::display(self.folder.path()).to_string();
        ottla_line(
            &self.broker,
            &format!(
                "{} -X schema.registry.url={}",
                line.replace('~', &folder),
                self.url
            ),
        )
    }
}

fn two_clusters() {
    // The usual port of the registry is free on a loopback address that no other case has.
    let port = free_port();
    let [high, low] = port.to_be_bytes();
    let host = Ipv4Addr::new(127, 96, high, low);
    let [usual, other] = [9680, port].map(|port| {
        let mut settings =
            BrokerSettings::quick().with("ottla.http.address", &format!("{host}:{port}"));
        settings.launch.address = Some(host.into());
        RegistryLab::of(BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts"))
    });
    usual.run("schema register x-value ~/v1.avsc").succeed();
    other.run("schema register y-value ~/v1.avsc").succeed();
    let subjects = |lab: &RegistryLab| ottla_line(&lab.broker, "schema list").succeed().stdout;
    ottla_line(&other.broker, "schema delete x-value --permanent --yes").fail();
    assert!(subjects(&usual).contains("x-value"));
    assert!(subjects(&other).contains("y-value") && !subjects(&other).contains("x-value"));
}

fn commands() {
    let lab = RegistryLab::of(own_broker(BrokerKind::Ottla));
    lab.run("schema check a/b ~/v1.avsc")
        .succeed()
        .expect_text("subject a/b does not exist");
    lab.run("schema register a/b ~/v1.avsc")
        .succeed()
        .expect_text("schema 1 is registered as version 1 of a/b");
    lab.run("schema register a/b ~/v1.avsc")
        .succeed()
        .expect_text("already registered");
    lab.run("schema check a/b ~/bad.avsc")
        .fail()
        .expect_text("READER_FIELD_MISSING_DEFAULT_VALUE");
    lab.run("schema register a/b ~/bad.avsc")
        .fail()
        .expect_error_text("incompatible");
    lab.run("schema register a/b ~/v2.avsc").succeed();
    assert_eq!(
        json_lines(&lab.run("schema list a/* --versions --json").succeed()).len(),
        2
    );
    lab.run("schema diff a/b")
        .succeed()
        .expect_text("+       \"name\": \"email\",");
    assert_eq!(
        lab.run("schema diff a/b --file ~/v2.avsc").succeed().stdout,
        ""
    );
    lab.save("got.avsc", &lab.run("schema get --id 1").succeed().stdout);
    lab.run("schema register a/b ~/got.avsc")
        .succeed()
        .expect_text("already registered as version 1");
    lab.run("schema compatibility a/b")
        .succeed()
        .expect_lines(&["BACKWARD"]);
    lab.run("schema compatibility a/b --set none")
        .succeed()
        .expect_lines(&["NONE"]);
    lab.run("schema check a/b ~/bad.avsc").succeed();
    lab.run("schema mode")
        .succeed()
        .expect_lines(&["READWRITE"]);
    expect_usage_error(lab.run("schema delete a/b"), "--yes");
    lab.run("schema delete a/b --version 2 --yes").succeed();
    lab.run("schema get a/b --version 2")
        .fail()
        .expect_error_text("not found");
    lab.run("schema delete missing --dry-run").fail();
    lab.run("schema delete a/b --permanent --dry-run")
        .succeed()
        .expect_error_text("would permanently delete");
    lab.run("schema delete a/b --permanent --yes").succeed();
    assert_eq!(lab.run("schema list").succeed().stdout, "");
}

fn without_registry() {
    let lab = RegistryLab::of(own_broker(BrokerKind::Ottla));
    lab.run("schema register payments-value ~/v1.avsc")
        .succeed();
    lab.run(r#"produce payments --encode --value {"amount":389.25}"#)
        .succeed();
    let plain = || lab.run(r#"produce payments --value {"amount":1}"#);
    expect_usage_error(plain(), "add --encode to use it");
    plain().arg("--value-format=text").succeed();
    let search = "consume payments -f earliest -e --filter .amount>100";
    let elsewhere = format!("--registry {}/nothing", lab.url);
    lab.run(&format!("{search} {elsewhere}"))
        .fail()
        .expect_error_text("the schemas of 1 record could not be fetched");
    lab.run(&format!("{search} {elsewhere} -g audit"))
        .fail()
        .expect_error_text("the group does not skip payments-0 at offset 0");
    lab.run(&format!("{search} -g audit -d"))
        .succeed()
        .expect_lines(&[r#"{"amount":389.25}"#]);
}

fn records() {
    let lab = RegistryLab::of(own_broker(BrokerKind::Ottla));
    lab.run("topic create payments -c ottla.value.schema.validation=full")
        .succeed();
    lab.run("produce payments --encode --value {}")
        .fail()
        .expect_error_text("the registry has no schema payments-value");
    lab.run("schema register payments-value ~/v2.avsc")
        .succeed();
    lab.run("produce payments --value {} --value-format text")
        .fail()
        .expect_error_text("add --encode");
    let (large, small) = (
        r#"{"amount":389.25,"email":"c5@example.com"}"#,
        r#"{"amount":1.00,"email":null}"#,
    );
    lab.run("produce payments --encode --key k")
        .stdin(format!(
            "{large}\r\n\r\n{{\"amount\":1}}\r\n{{\"amount\":1,\"email\":5}}\r\n"
        ))
        .fail()
        .expect_error_text(
            "line 4: the value cannot be encoded: it does not match schema 1: at email: ",
        )
        .expect_error_text("delivered 2 records before it");
    lab.run("consume payments -f earliest -e -d")
        .succeed()
        .expect_lines(&[large, small]);
    lab.run("consume payments -f earliest -e -d --filter .amount>100")
        .succeed()
        .expect_lines(&[large]);
    lab.run("consume payments -f earliest -e --format %S")
        .succeed()
        .expect_error_text("add --decode");

    // Decoded records can be edited on their way to another topic.
    let decoded = lab
        .run("consume payments -f earliest -e -d --json")
        .succeed()
        .stdout;
    lab.run("produce edited --input records")
        .stdin(decoded.replace("389.25", "7.50"))
        .succeed();
    lab.run("produce edited --value-format hex --value 0000000001ff")
        .succeed();
    lab.run("consume edited -f earliest -e -d")
        .succeed()
        .expect_lines(&[
            &large.replace("389.25", "7.50"),
            small,
            r"\x00\x00\x00\x00\x01\xff",
        ])
        .expect_error_text(
            "at offset 2: the value is not decoded: the data cannot be decoded with schema 1",
        );
    ottla_line(
        &lab.broker,
        "consume payments --last 1 -d --registry http://127.0.0.1:1",
    )
    .fail()
    .expect_error_text("schema 1 cannot be read: http://127.0.0.1:1");
}

fn apply() {
    let lab = RegistryLab::of(own_broker(BrokerKind::Ottla));
    let definitions = r#"
        [[topic]]
        name = "failed"
        config.retention.ms = "7d"
        [[group]]
        name = "workers"
        config.share.delivery.count.limit = 3
        [[schema]]
        subject = "payment"
        file = "v1.avsc"
        compatibility = "full"
        [[schema]]
        subject = "batches-value"
        type = "avro"
        text = '{"type": "array", "items": "Payment"}'
        references = [{ name = "Payment", subject = "payment", version = 1 }]
    "#;
    lab.save("all.toml", definitions);
    lab.run("apply ~/all.toml --check")
        .fail()
        .expect_text("+ a new version of subject payment");
    lab.run("apply ~/all.toml --yes")
        .succeed()
        .expect_error_text("made 5 changes");
    lab.run("apply ~/all.toml --check").succeed();
    lab.run("produce batches --encode --value [{\"amount\":2}]")
        .succeed();
    lab.run("consume batches --last 1 -d")
        .succeed()
        .expect_lines(&[r#"[{"amount":2.00}]"#]);
    lab.run("apply --export")
        .succeed()
        .expect_text("[[group]]\nname = \"workers\"");

    lab.save(
        "all.toml",
        &definitions
            .replace("v1.avsc", "bad.avsc")
            .replace("limit = 3", "limit = 4"),
    );
    lab.run("apply ~/all.toml --yes")
        .fail()
        .expect_error_text("not compatible")
        .expect_error_text("nothing was changed");
    lab.save(
        "all.toml",
        "[[schema]]\nsubject = \"payment\"\nfile = \"v2.avsc\"\n",
    );
    lab.run("apply ~/all.toml --prune groups --yes")
        .succeed()
        .expect_text("- share.delivery.count.limit (was 3)");
    lab.run("schema diff payment")
        .succeed()
        .expect_text("email");
    lab.save("empty.toml", "");
    lab.run("apply ~/empty.toml --check")
        .succeed()
        .expect_error_text("empty.toml defines nothing");
}

/// The anonymous user can read one topic, and no subject but that topic's.
fn permissions() {
    let settings = BrokerSettings::quick()
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("allow.everyone.if.no.acl.found", "true");
    let lab = RegistryLab::of(
        BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts"),
    );
    lab.run("schema register secret-value ~/v1.avsc").succeed();
    lab.run("produce open --value-schema secret-value --value {\"amount\":1}")
        .succeed();
    assert!(!json_of(&lab.broker, "cluster connections --client-id ottla-*").is_empty());
    for resource in [
        "--topic secret",
        "--topic subject:secret-value",
        "--cluster",
    ] {
        lab.run(&format!(
            "acl create --deny User:ANONYMOUS --operation all {resource}"
        ))
        .succeed();
    }
    ottla_tests::wait::until(
        "the ACLs apply",
        crate::product::common::run::SETTLED_WITHIN,
        || {
            lab.run("cluster connections")
                .run()
                .stderr
                .contains("you need DESCRIBE on the cluster")
                .then_some(())
        },
    );
    lab.run("consume open --last 1 -d")
        .succeed()
        .expect_error_text("you do not have permission to read it");
    lab.run("cluster log-dirs").fail();
    assert_eq!(lab.run("schema list").succeed().stdout, "");
}
