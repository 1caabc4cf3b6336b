//! Certificates and key stores that Kafka accepts, and their rotation through the admin API.

use std::fs;
use std::time::Duration;

use ottla_tests::broker::ottla_program;
use ottla_tests::folders::{key_store, workspace};
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, Tool, wait};

use crate::product::security::authority::Authority;
use crate::product::security::clients::java_tool_with;

pub(crate) fn add_to(suite: &mut Suite) {
    suite.case("certificates_of_version_1_work_on_both_ends", |shared| {
        version_1(shared.kind())
    });
    suite.case("key_stores_are_replaced_through_the_admin_api", |shared| {
        replaced(shared.kind())
    });
}

fn certificate(file: &str) -> String {
    let folder = workspace().join("crates/security/tests/certificates");
    folder.join(file).display().to_string()
}

fn ottla(broker: &BrokerProcess) -> Tool {
    Tool::program(ottla_program().unwrap()).env("OTTLA_BOOTSTRAP_SERVERS", broker.bootstrap())
}

fn version_1(kind: BrokerKind) {
    let settings = BrokerSettings::quick()
        .with_listener("SSL")
        .with("ssl.keystore.type", "PEM")
        .with("ssl.keystore.location", &certificate("v1-3des.pem"))
        .with("ssl.key.password", "key-secret")
        .with("ssl.truststore.type", "PKCS12")
        .with(
            "ssl.truststore.location",
            &certificate("trust-no-password.p12"),
        )
        .with("ssl.client.auth", "required");
    let broker = BrokerProcess::start(kind, settings).unwrap();
    let properties = |key: &str| {
        format!(
            "security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.location={}\nssl.truststore.type=PEM\n\
             ssl.truststore.location={}\n",
            certificate(key),
            certificate("ca.pem")
        )
    };
    java_tool_with("TopicCommand", &broker, "SSL", &properties("v1.pem"))
        .args(["--create", "--topic", "orders"])
        .succeed();
    let file = tempfile::NamedTempFile::new().unwrap();
    let list = |key| {
        fs::write(file.path(), properties(key)).unwrap();
        let tool = ottla(&broker).args(["topic", "list", "-b", &broker.bootstrap_with("SSL")]);
        tool.arg("--command-config").arg(file.path())
    };
    for key in ["v1.pem", "marked-as-ca.pem", "pss.pem"] {
        list(key).succeed().expect_text("orders");
    }
    list("v1-forged.pem").fail();
}

fn replaced(kind: BrokerKind) {
    const PREFIX: &str = "listener.name.ssl.ssl";
    let (old, new, folder) = (
        Authority::new("old"),
        Authority::new("new"),
        tempfile::tempdir().unwrap(),
    );
    let write = |name: &str, text: &str| {
        fs::write(folder.path().join(name), text).unwrap();
        folder.path().join(name).display().to_string()
    };
    let first = write("first.pem", &old.issue("broker", 1, 2099));
    let settings = BrokerSettings::quick()
        .with_listener("SSL")
        .with("ssl.keystore.type", "PEM")
        .with("ssl.keystore.location", &first)
        .with("ottla.ssl.reload.interval.ms", "3600000")
        .with("ottla.audit", "log");
    let mut broker = BrokerProcess::start(kind, settings).unwrap();
    let (old_ca, new_ca) = (
        write("old-ca.pem", &old.certificate()),
        write("new-ca.pem", &new.certificate()),
    );
    let await_certificate_of = |broker: &BrokerProcess, ca: &str| {
        let file = write(
            "client.properties",
            &format!("security.protocol=SSL\nssl.ca.location={ca}\n"),
        );
        let list = || {
            ottla(broker).args([
                "topic",
                "list",
                "-b",
                &broker.bootstrap_with("SSL"),
                "--command-config",
                &file,
            ])
        };
        wait::until("the certificate is served", Duration::from_secs(30), || {
            (list().run().code == Some(0)).then_some(())
        });
    };
    let set =
        |config: &str| ottla(&broker).args(["config", "alter", "broker", "1", "--set", config]);

    let second = write("second.pem", &new.issue("broker", 2, 2099));
    add_with_kafka_configs(
        &broker,
        &format!("{PREFIX}.keystore.location={second},{PREFIX}.truststore.type=PEM"),
    );
    await_certificate_of(&broker, &new_ca);
    // Setting the same path again asks for the file to be read again.
    write("second.pem", &old.issue("broker", 3, 2099));
    set(&format!("{PREFIX}.keystore.location={second}")).succeed();
    await_certificate_of(&broker, &old_ca);

    let other = write("other.pem", &new.issue("other", 4, 2099));
    for (config, reason) in [
        (
            format!("{PREFIX}.keystore.location={other}"),
            "ssl.allow.dn.changes",
        ),
        (
            format!("{PREFIX}.keystore.location={other}.missing"),
            "other.pem.missing cannot be read",
        ),
        (
            format!("{PREFIX}.keystore.password=unused"),
            "the PEM format has no store password",
        ),
        (
            format!("ssl.keystore.location={second}"),
            "use listener.name.LISTENER.ssl.keystore.location",
        ),
    ] {
        let output = set(&config).fail();
        if kind == BrokerKind::Ottla {
            output.expect_error_text(reason);
        }
    }
    await_certificate_of(&broker, &old_ca);
    if kind == BrokerKind::Kafka {
        return;
    }
    set(&format!(
        "listener.name.plaintext.ssl.keystore.location={second}"
    ))
    .fail()
    .expect_error_text("does not name a listener of this broker that uses TLS");

    // The dynamic config outlasts a restart, after which the subject may change.
    set(&format!("{PREFIX}.key.password=key-secret")).succeed();
    fs::copy(key_store("encrypted.pem"), &second).unwrap();
    broker.restart().unwrap();
    await_certificate_of(&broker, &key_store("ca.pem"));
    check_password_is_hidden(&broker, &second);
}

fn add_with_kafka_configs(broker: &BrokerProcess, configs: &str) {
    Tool::kafka("org.apache.kafka.tools.ConfigCommand")
        .args(["--bootstrap-server", &broker.bootstrap()])
        .args(["--entity-type", "brokers", "--entity-name", "1"])
        .args(["--alter", "--add-config", configs])
        .succeed();
}

fn check_password_is_hidden(broker: &BrokerProcess, key_store: &str) {
    let described = ottla(broker)
        .args(["config", "describe", "broker", "1"])
        .succeed();
    described
        .expect_text(key_store)
        .expect_text("listener.name.ssl.ssl.key.password");
    let dumped = ottla(broker)
        .args(["dump", "--records"])
        .arg(broker.partition_directory("__cluster_metadata", 0))
        .succeed();
    dumped.expect_text("listener.name.ssl.ssl.key.password");
    for text in [
        described.lines().concat(),
        dumped.lines().concat(),
        broker.log(),
    ] {
        assert!(!text.contains("key-secret"), "{text}");
    }
}
