//! The clients on this machine: the program itself, and Kafka's tools if they are installed.

use std::path::PathBuf;
use std::time::Duration;

use ottla_tests::compat::{Toolchain, node_script};
use ottla_tests::{Tool, ToolOutput};

/// The first consumer group creates a topic with fifty partitions on three brokers, in CI with an
/// unoptimised program.
const READ_MS_MAX: &str = "150000";
const TOOL_MAX: Duration = Duration::from_secs(200);

pub(crate) struct Clients {
    ottla: PathBuf,
    pub(crate) has_kafka_tools: bool,
}

impl Clients {
    /// Finds Kafka's tools. Without them it fails with `CI=true`.
    pub(crate) fn find(ottla: PathBuf) -> Result<Clients, String> {
        let missing = Toolchain::find().err();
        if let Some(reason) = &missing {
            if is_in_ci() {
                return Err(reason.clone());
            }
            println!("running without Kafka's tools: {reason}");
        }
        let has_kafka_tools = missing.is_none();
        Ok(Clients {
            ottla,
            has_kafka_tools,
        })
    }

    /// The program in the image, run outside of it.
    pub(crate) fn ottla(&self, arguments: &[&str]) -> Tool {
        Tool::program(&self.ottla).args(arguments)
    }

    /// Plays a scenario of `compose.js` in a browser. Without one, it fails with `CI=true`.
    pub(crate) fn browse(&self, scenario: &str, bootstrap: &str, http: &str) {
        match node_script("tests/product/console/browser/compose.js") {
            Ok(node) => {
                let script = Tool::from(node)
                    .arg(&self.ottla)
                    .args([bootstrap, &format!("http://{http}")]);
                let played = script
                    .env("OTTLA_SCENARIO", scenario)
                    .within(TOOL_MAX)
                    .succeed();
                print!("browser: {}", played.expect_text("ok: ").stdout);
            }
            Err(reason) if is_in_ci() => panic!("{reason}"),
            Err(reason) => println!("running without a browser: {reason}"),
        }
    }

    /// Produces lines with the program.
    pub(crate) fn produce(&self, bootstrap: &str, topic: &str, lines: &[&str]) {
        self.ottla(&["produce", topic, "-b", bootstrap])
            .stdin(join_lines(lines))
            .succeed();
    }

    /// Fails unless the topic has exactly these lines, read with the program.
    pub(crate) fn expect_lines(&self, bootstrap: &str, topic: &str, lines: &[&str]) {
        let consumed = self
            .ottla(&["consume", topic, "-b", bootstrap])
            .args(["--from", "earliest", "--exit-at-end"])
            .succeed();
        assert_same_lines(&consumed, lines);
    }

    /// Produces lines with Kafka's console producer.
    pub(crate) fn kafka_produces(&self, bootstrap: &str, topic: &str, lines: &[&str]) {
        kafka("ConsoleProducer", bootstrap)
            .args(["--topic", topic])
            .stdin(join_lines(lines))
            .succeed();
    }

    /// Fails unless the topic has exactly these lines, read with Kafka's console consumer.
    pub(crate) fn kafka_expects_lines(&self, bootstrap: &str, topic: &str, lines: &[&str]) {
        let count = lines.len().to_string();
        let consumed = kafka("consumer.ConsoleConsumer", bootstrap)
            .args(["--topic", topic, "--from-beginning"])
            .args(["--max-messages", &count, "--timeout-ms", READ_MS_MAX])
            .within(TOOL_MAX)
            .succeed();
        assert_same_lines(&consumed, lines);
    }
}

fn is_in_ci() -> bool {
    std::env::var("CI").is_ok_and(|ci| ci == "true")
}

pub(crate) fn kafka(class: &str, bootstrap: &str) -> Tool {
    Tool::kafka(&format!("org.apache.kafka.tools.{class}")).args(["--bootstrap-server", bootstrap])
}

/// Compares without regard to the order, because there is none between partitions.
fn assert_same_lines(consumed: &ToolOutput, lines: &[&str]) {
    let (mut found, mut expected) = (consumed.lines(), lines.to_vec());
    found.sort_unstable();
    expected.sort_unstable();
    assert_eq!(found, expected, "{consumed}");
}

fn join_lines(lines: &[&str]) -> String {
    lines.iter().map(|line| format!("{line}\n")).collect()
}
