//! Starts brokers, and runs the scripts of the browser.

use std::process::Command;
use std::time::Duration;

use ottla_tests::broker::ottla_program;
use ottla_tests::metrics_page::http_address;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool, compat};

pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
pub(crate) const SCRIPT_MAX: Duration = Duration::from_secs(600);

/// With ACLs and the user admin, whose password is secret. Anonymous clients may do everything, so that commands need no
/// password, and so that it shows that the console lets them only read.
pub(crate) fn secured() -> BrokerSettings {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    BrokerSettings::quick()
        .with_quick_groups()
        .with_quick_shares()
        .with("ottla.founding.user", "admin")
        .with("ottla.founding.password", "secret")
        .with("authorizer.class.name", authorizer)
        .with("super.users", "User:ANONYMOUS")
}

pub(crate) fn start(settings: BrokerSettings) -> BrokerProcess {
    BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts")
}

pub(crate) fn url(broker: &BrokerProcess) -> String {
    format!("http://{}", http_address(broker).expect("the log names it"))
}

/// For arguments without spaces, in one line.
pub(crate) fn ottla(broker: &BrokerProcess, line: &str) -> Tool {
    let program = ottla_program().expect("the program can be built");
    Tool::program(program)
        .args(line.split(' '))
        .args(["-b", &broker.bootstrap()])
}

pub(crate) fn node(script: &str) -> Command {
    let script = format!("tests/product/console/browser/{script}.js");
    compat::node_script(&script).expect("it was looked for")
}

/// Runs `browser/SCRIPT.js`.
pub(crate) fn browse(script: &str, brokers: &[&BrokerProcess]) {
    browse_with(script, brokers, "");
}

/// The script finds `extra` in `process.env.OTTLA_EXTRA`.
pub(crate) fn browse_with(script: &str, brokers: &[&BrokerProcess], extra: &str) {
    let urls: Vec<String> = brokers.iter().map(|it| url(it)).collect();
    let output = Tool::from(node(script))
        .env("OTTLA_EXTRA", extra)
        .arg(ottla_program().expect("the program can be built"))
        .arg(brokers[0].bootstrap())
        .args(urls)
        .within(SCRIPT_MAX)
        .run();
    let (out, error) = (&output.stdout, &output.stderr);
    assert_eq!(
        output.code,
        Some(0),
        "{out}{error}\n{}",
        brokers[0].log_tail()
    );
}
