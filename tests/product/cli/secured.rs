//! The commands with a broker whose listeners have TLS and SASL.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use ottla_tests::folders::key_store;
use ottla_tests::ports::free_port;
use ottla_tests::probe::answers_metadata;
use ottla_tests::process::ChildProcess;
use ottla_tests::{BrokerProcess, Suite, Tool, wait};
use tempfile::TempDir;

use crate::product::common::run::{expect_usage_error, json_lines, offline};

const START_MAX: Duration = Duration::from_secs(60);
/// After this time a client has to authenticate again.
const SESSION_MS: u64 = 2000;
const PASSWORD: &str = "ann's-password";

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("commands_use_tls_and_sasl", commands)
        .case(
            "a_client_that_is_not_let_in_learns_what_to_change",
            rejections,
        )
        .case("a_producer_outlives_its_sessions", sessions)
        .case("passwords_are_not_printed", hidden_passwords);
}

/// A broker with a plaintext listener, one with TLS and SASL, and one whose address is not in its certificate.
struct SecuredBroker {
    plaintext: SocketAddr,
    sasl_ssl: u16,
    other_host: SocketAddr,
    directory: TempDir,
    _process: ChildProcess,
}

impl SecuredBroker {
    fn start() -> SecuredBroker {
        let directory = tempfile::tempdir().expect("there is room for a folder");
        let plaintext = SocketAddr::from(([127, 0, 0, 1], free_port()));
        let other_host = SocketAddr::from(([127, 0, 0, 2], free_port()));
        let sasl_ssl = free_port();
        let log = directory.path().join("log");
        let users = format!(
            "listener.name.sasl_ssl.plain.sasl.jaas.config=\
             org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=\"{PASSWORD}\";"
        );
        let process = offline(&["serve", "--http", "none", "--peer-listen", "127.0.0.1:0"])
            .args(["--listen", &format!("PLAINTEXT://{plaintext}")])
            .args(["--listen", &format!("SASL_SSL://localhost:{sasl_ssl}")])
            .args(["--listen", &format!("SSL://{other_host}")])
            .args([
                "--set",
                &format!("ssl.keystore.location={}", key_store("plain.pem")),
            ])
            .args(["--set", "sasl.enabled.mechanisms=PLAIN"])
            .args(["--set", &format!("connections.max.reauth.ms={SESSION_MS}")])
            .args(["--set", &users])
            .arg("--data")
            .arg(directory.path().join("data"))
            .spawn(&log);
        let mut process = process.expect("the program can be run");
        wait::until("a broker responds", START_MAX, || {
            let log = || std::fs::read_to_string(&log).unwrap_or_default();
            assert_eq!(process.ended(), None, "{}", log());
            answers_metadata(plaintext, Duration::from_secs(5)).then_some(())
        });
        SecuredBroker {
            plaintext,
            sasl_ssl,
            other_host,
            directory,
            _process: process,
        }
    }

    /// Writes the settings of a client that is let in to a file, followed by others, which win.
    fn client_file(&self, name: &str, more: &[(&str, &str)]) -> PathBuf {
        let trusted = key_store("ca.pem");
        let servers = format!("localhost:{}", self.sasl_ssl);
        let settings = [
            ("bootstrap.servers", &*servers),
            ("security.protocol", "SASL_SSL"),
            ("ssl.truststore.location", &trusted),
            ("sasl.mechanism", "PLAIN"),
            ("sasl.username", "ann"),
            ("sasl.password", PASSWORD),
        ];
        let mut text = String::new();
        for (name, value) in settings.iter().chain(more) {
            writeln!(text, "{name}={value}").expect("a text takes everything");
        }
        let path = self.directory.path().join(name);
        std::fs::write(&path, text).expect("there is room for a file");
        path
    }

    /// A command of a client that is let in.
    fn ottla(&self, arguments: &[&str]) -> Tool {
        let file = self.client_file("client.properties", &[]);
        offline(arguments).arg("--command-config").arg(file)
    }
}

fn commands(_: &BrokerProcess) {
    let broker = SecuredBroker::start();
    broker
        .ottla(&["health"])
        .succeed()
        .expect_text("is healthy");
    broker.ottla(&["topic", "create", "orders"]).succeed();
    broker
        .ottla(&["topic", "list"])
        .succeed()
        .expect_lines(&["orders"]);
    broker
        .ottla(&["produce", "orders"])
        .stdin("one\ntwo\n")
        .succeed();
    let reading = ["consume", "orders", "--from", "earliest", "--exit-at-end"];
    broker
        .ottla(&reading)
        .succeed()
        .expect_lines(&["one", "two"]);
    let reset = [
        "group",
        "reset-offsets",
        "readers",
        "--topic",
        "orders:0",
        "--to",
        "earliest",
    ];
    broker.ottla(&reset).arg("--execute").succeed();
    let lag = broker
        .ottla(&["group", "lag", "readers", "--json"])
        .succeed();
    assert_eq!(json_lines(&lag)[0]["lag"], 2, "{lag}");

    // The same by options alone, with Kafka's setting for the user.
    let jaas = format!(
        "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
         username=ann password=\"{PASSWORD}\";"
    );
    offline(&[
        "topic",
        "list",
        "-b",
        &format!("localhost:{}", broker.sasl_ssl),
    ])
    .args([
        "-X",
        "security.protocol=SASL_SSL",
        "-X",
        "sasl.mechanism=PLAIN",
        "-X",
        &jaas,
    ])
    .args(["-X", &format!("ssl.ca.location={}", key_store("ca.pem"))])
    .succeed()
    .expect_lines(&["orders"]);
}

fn rejections(_: &BrokerProcess) {
    let broker = SecuredBroker::start();
    let other_host = broker.other_host.to_string();
    let plaintext = broker.plaintext.to_string();
    let other_authority = key_store("other-ca.pem");
    for (more, expected) in [
        (
            &[("sasl.password", "wrong")][..],
            "Authentication failed: Invalid username or password",
        ),
        (
            &[("sasl.mechanism", "SCRAM-SHA-256")],
            "the listener offers PLAIN, but not SCRAM-SHA-256",
        ),
        (
            &[("ssl.truststore.location", &other_authority)],
            "set ssl.truststore.location",
        ),
        (
            &[
                ("security.protocol", "SSL"),
                ("bootstrap.servers", &other_host),
            ],
            "not valid for 127.0.0.2 (it is valid for localhost",
        ),
        (
            &[("bootstrap.servers", &plaintext)],
            "check that security.protocol",
        ),
        (
            &[
                ("security.protocol", "SASL_PLAINTEXT"),
                ("bootstrap.servers", &plaintext),
            ],
            "set security.protocol to PLAINTEXT or SSL",
        ),
        (
            &[("security.protocol", "PLAINTEXT")],
            "set security.protocol to SSL or SASL_SSL",
        ),
        (
            &[("security.protocol", "SSL")],
            "check that security.protocol",
        ),
    ] {
        let file = broker.client_file("refused.properties", more);
        // The default time limit of an operation is a minute.
        let rejected = offline(&["topic", "list", "--command-config"])
            .arg(&file)
            .within(Duration::from_secs(30))
            .fail();
        assert!(
            rejected.stderr.contains(expected),
            "no {expected:?}: {rejected}"
        );
        assert!(!rejected.stderr.contains(PASSWORD), "{rejected}");
    }
    let file = broker.client_file("unfinished.properties", &[("sasl.mechanism", "")]);
    let unfinished = offline(&["topic", "list", "--command-config"]).arg(file);
    expect_usage_error(unfinished, "set sasl.mechanism, for example SCRAM-SHA-512");
}

fn sessions(_: &BrokerProcess) {
    let broker = SecuredBroker::start();
    broker.ottla(&["topic", "create", "steady"]).succeed();
    // A little more than two sessions.
    let load = [
        "perf", "produce", "--topic", "steady", "-n", "500", "--rate", "100",
    ];
    broker.ottla(&load).succeed();
    let reading = [
        "consume",
        "steady",
        "--from",
        "earliest",
        "--exit-at-end",
        "--json",
    ];
    let read = broker.ottla(&reading).succeed();
    assert_eq!(read.lines().len(), 500);
}

fn hidden_passwords(_: &BrokerProcess) {
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let file = directory.path().join("config.toml");
    let ottla = |arguments: &[&str]| offline(arguments).env("OTTLA_PROFILES", &file);
    let password = format!("sasl.password={PASSWORD}");
    let set = [
        "profile",
        "set",
        "prod",
        "--property",
        &password,
        "--property",
        "sasl.username=ann",
    ];
    ottla(&set).succeed();
    for more in [&[][..], &["--json"]] {
        let shown = ottla(&["profile", "show", "prod"]).args(more).succeed();
        shown.expect_text("ann").expect_text("[hidden]");
        assert!(!shown.stdout.contains(PASSWORD), "{shown}");
    }
    let rejected = ottla(&["topic", "list", "-X", PASSWORD]).run();
    assert_eq!(rejected.code, Some(2), "{rejected}");
    assert!(!rejected.stderr.contains(PASSWORD), "{rejected}");
}
