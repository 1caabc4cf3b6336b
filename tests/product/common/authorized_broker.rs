//! A broker with an authorizer, whose clients sign in with passwords.

use std::fmt::Write as _;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::time::Duration;

use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool, wait};
use serde_json::Value;
use tempfile::TempDir;

use crate::product::common::run::{json_lines, offline};

const LISTENER: &str = "SASL_PLAINTEXT";
const FOUNDER: &str = "founder";
const PASSWORD: &str = "secret, and long";
/// Apache Kafka answers before its brokers have applied a change.
pub(crate) const APPLIED_WITHIN: Duration = Duration::from_secs(10);

pub(crate) struct AuthorizedBroker {
    pub(crate) broker: BrokerProcess,
    directory: TempDir,
}

impl AuthorizedBroker {
    /// Of the same kind as another one.
    pub(crate) fn like(shared: &BrokerProcess) -> AuthorizedBroker {
        AuthorizedBroker::start(shared.kind(), BrokerSettings::quick())
    }

    pub(crate) fn start(kind: BrokerKind, settings: BrokerSettings) -> AuthorizedBroker {
        let mut settings = settings
            .with_listener(LISTENER)
            .with("sasl.enabled.mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512")
            .with("ottla.founding.user", FOUNDER)
            .with("ottla.founding.password", PASSWORD)
            .with("delegation.token.secret.key", "the same on all brokers")
            .with(
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            );
        if kind == BrokerKind::Kafka {
            settings = settings.with("super.users", "User:ANONYMOUS");
            for mechanism in ["scram-sha-256", "scram-sha-512"] {
                settings = settings.with(
                    &format!("listener.name.sasl_plaintext.{mechanism}.sasl.jaas.config"),
                    "org.apache.kafka.common.security.scram.ScramLoginModule required;",
                );
            }
        }
        AuthorizedBroker {
            broker: BrokerProcess::start(kind, settings).expect("the broker starts"),
            directory: tempfile::tempdir().expect("there is room for a folder"),
        }
    }

    /// A command of the founding user; with Apache Kafka, of an anonymous super user.
    pub(crate) fn admin(&self, arguments: &[&str]) -> Tool {
        match self.broker.kind() {
            BrokerKind::Ottla => self.user(FOUNDER, PASSWORD, arguments),
            BrokerKind::Kafka => offline(arguments).args(["-b", &self.broker.bootstrap()]),
        }
    }

    /// A command of a user with this password.
    pub(crate) fn user(&self, name: &str, password: &str, arguments: &[&str]) -> Tool {
        let mut text = String::new();
        for (key, value) in [
            ("security.protocol", LISTENER),
            ("sasl.mechanism", "SCRAM-SHA-512"),
            ("sasl.username", name),
            ("sasl.password", password),
        ] {
            writeln!(text, "{key}={value}").expect("a text takes everything");
        }
        self.with_settings(&text, arguments)
    }

    pub(crate) fn with_settings(&self, settings: &str, arguments: &[&str]) -> Tool {
        // Commands of several users can run at once.
        let name = BuildHasherDefault::<DefaultHasher>::default().hash_one(settings);
        let file = self.file(&format!("{name}.properties"), settings.as_bytes());
        offline(arguments)
            .args(["-b", &self.broker.bootstrap_with(LISTENER)])
            .arg("--command-config")
            .arg(file)
    }

    pub(crate) fn file(&self, name: &str, content: &[u8]) -> PathBuf {
        let path = self.directory.path().join(name);
        std::fs::write(&path, content).expect("there is room for a file");
        path
    }

    /// Creates a user and returns the random password.
    pub(crate) fn create_user(&self, name: &str) -> String {
        let created = self.admin(&["user", "create", name]).succeed();
        let password = created.stdout.trim_end().to_owned();
        self.wait_for(name, &password);
        password
    }

    /// Waits until a user can sign in.
    pub(crate) fn wait_for(&self, user: &str, password: &str) {
        self.wait_for_success(user, password, &["topic", "list"]);
    }

    pub(crate) fn wait_for_success(&self, user: &str, password: &str, arguments: &[&str]) {
        wait::until("the user may do it", APPLIED_WITHIN, || {
            let finished = self.user(user, password, arguments).run();
            (finished.code == Some(0)).then_some(())
        });
    }

    /// Waits until a user cannot sign in any more.
    pub(crate) fn wait_for_rejection(&self, user: &str, password: &str) {
        wait::until("the user is refused", APPLIED_WITHIN, || {
            let finished = self.user(user, password, &["topic", "list"]).run();
            (finished.code == Some(1)).then_some(())
        });
    }

    pub(crate) fn log(&self) -> String {
        self.broker.log()
    }

    /// What a command prints as JSON, once it is this.
    pub(crate) fn expect_json(&self, arguments: &[&str], expected: &[Value]) {
        let mut found = Vec::new();
        let fits = wait::poll(APPLIED_WITHIN, || {
            found = json_lines(&self.admin(arguments).arg("--json").succeed());
            (found == expected).then_some(())
        });
        assert!(
            fits.is_some(),
            "{arguments:?}: {found:?}, expected {expected:?}"
        );
    }
}
