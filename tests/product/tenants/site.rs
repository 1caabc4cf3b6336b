//! A broker with an authorizer, and commands of its users. All users have the same password.

use ottla_tests::wait::poll;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool, ToolOutput};
use serde_json::Value;

use crate::product::common::run::{SETTLED_WITHIN, json_lines, ottla_at};
pub(crate) use crate::product::registry::rights::settings;

const LISTENER: &str = "SASL_PLAINTEXT";
const PASSWORD: &str = "secret";
/// The founding user, who has all permissions.
pub(crate) const OPERATOR: &str = "admin";

pub(crate) struct TenantSite(pub(crate) BrokerProcess);

impl TenantSite {
    pub(crate) fn start(settings: BrokerSettings) -> TenantSite {
        TenantSite(BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts"))
    }

    /// With the tenant `acme`, which has these further options and the admin `ann`.
    pub(crate) fn with_acme(settings: BrokerSettings, options: &str) -> TenantSite {
        let site = TenantSite::start(settings);
        site.create_user(OPERATOR, "ann");
        site.run(
            OPERATOR,
            format!("tenant create acme --admin ann {options}").trim(),
        );
        site
    }

    pub(crate) fn bootstrap(&self) -> String {
        self.0.bootstrap_with(LISTENER)
    }

    /// The settings of Kafka's Java clients for a user.
    pub(crate) fn java_settings(user: &str) -> [String; 3] {
        let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
        [
            format!("security.protocol={LISTENER}"),
            "sasl.mechanism=SCRAM-SHA-512".to_owned(),
            format!(
                "sasl.jaas.config={module} required username=\"{user}\" password=\"{PASSWORD}\";"
            ),
        ]
    }

    /// A command of `ottla`, whose arguments have no spaces.
    pub(crate) fn tool(&self, user: &str, line: &str) -> Tool {
        let login = format!(
            "-X security.protocol={LISTENER} -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username={user} -X sasl.password={PASSWORD}"
        );
        ottla_at(&self.bootstrap(), &format!("{line} {login}"))
    }

    pub(crate) fn run(&self, user: &str, line: &str) -> ToolOutput {
        self.tool(user, line).succeed()
    }

    pub(crate) fn json(&self, user: &str, line: &str) -> Vec<Value> {
        json_lines(&self.run(user, &format!("{line} --json")))
    }

    pub(crate) fn expect_error(&self, user: &str, line: &str, text: &str) {
        let output = self.tool(user, line).stdin(PASSWORD).run();
        assert!(matches!(output.code, Some(1 | 2)), "{output}");
        output.expect_error_text(text);
    }

    pub(crate) fn create_user(&self, creator: &str, name: &str) {
        self.tool(creator, &format!("user create {name} --password-file -"))
            .stdin(PASSWORD)
            .succeed();
    }

    pub(crate) fn produce(&self, user: &str, topic: &str, lines: &str) {
        self.tool(user, &format!("produce {topic}"))
            .stdin(lines)
            .succeed();
    }

    /// Waits until a command prints this text, on either stream.
    pub(crate) fn wait_for(&self, user: &str, line: &str, text: &str) {
        let mut last = String::new();
        let found = poll(SETTLED_WITHIN, || {
            let output = self.tool(user, line).run();
            last = output.stdout + &output.stderr;
            last.contains(text).then_some(())
        });
        assert!(found.is_some(), "`{line}` does not print {text:?}:\n{last}");
    }
}
