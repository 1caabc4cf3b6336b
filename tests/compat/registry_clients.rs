//! The schema registry and validation at produce, with the registry clients of three languages and
//! their serializers: confluent-kafka, franz-go, and Confluent's for JavaScript with KafkaJS.
//!
//! The cases are in `compat/python/ottla_compat/registry/`, `compat/go/registry_*_cases.go` and
//! `compat/node/*_cases.js`. The programs are called like those of `client_program`, with the
//! registry's URL as a further argument.

use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use ottla_tests::client_program::{CASE_MAX, case_names};
use ottla_tests::{
    BrokerProcess, BrokerSettings, Requirement, Suite, Tool, compat, metrics_page, wait,
};

/// How long the registry may take to respond once the broker does.
const READY_WITHIN: Duration = Duration::from_secs(30);

#[derive(Clone, Copy)]
struct Program {
    language: &'static str,
    need: Requirement,
    command: fn() -> Result<Command, String>,
    /// The arguments that select the cases with a registry, if it has others too.
    selection: &'static [&'static str],
}

const PROGRAMS: [Program; 3] = [
    Program {
        language: "python",
        need: Requirement::PythonProgram,
        command: compat::python_program,
        selection: &["registry"],
    },
    Program {
        language: "go",
        need: Requirement::GoProgram,
        command: compat::go_program,
        selection: &["registry"],
    },
    Program {
        language: "javascript",
        need: Requirement::NodeProgram,
        command: compat::node_program,
        selection: &[],
    },
];

pub(crate) fn suite() -> Suite {
    let settings = BrokerSettings::quick()
        .with_quick_groups()
        .with("ottla.group.lag.interval.ms", "1000");
    let mut suite = Suite::new(&[]).with_settings(settings).without_kafka();
    for program in PROGRAMS {
        let names = match program.selected() {
            Ok(command) => case_names(command),
            Err(_missing) => vec!["all_cases".to_owned()], // the suite reports the reason
        };
        for name in names {
            let shown = format!("{}::{name}", program.language);
            suite.case_needing(&[program.need], &shown, move |broker| {
                program.run(&name, broker);
            });
        }
    }
    suite
}

impl Program {
    fn selected(self) -> Result<Command, String> {
        let mut command = (self.command)()?;
        command.args(self.selection);
        Ok(command)
    }

    fn run(self, name: &str, broker: &BrokerProcess) {
        Tool::from(self.selected().expect("the case has what it needs"))
            .arg(name)
            .arg(broker.bootstrap())
            .arg(registry_url(broker))
            // Some of the clients would send even requests for this machine to a proxy.
            .env("no_proxy", "127.0.0.1")
            .env(
                "OTTLA_PROGRAM",
                ottla_tests::broker::ottla_program().expect("the program can be built"),
            )
            .within(CASE_MAX)
            .succeed();
    }
}

/// Found before the first case: later lines of the log may have addresses of HTTP clients.
fn registry_url(broker: &BrokerProcess) -> &'static str {
    static URL: OnceLock<String> = OnceLock::new();
    URL.get_or_init(|| {
        let address = metrics_page::http_address(broker).expect("the broker has an HTTP port");
        wait::until("the registry responds", READY_WITHIN, || {
            let response = metrics_page::http_get(&address, "/subjects").ok()?;
            (response.split(' ').nth(1) == Some("200")).then_some(())
        });
        format!("http://{address}")
    })
}
