//! The suites that test Ottla as a real process. They are one program, so that all their cases run
//! from one queue. The name of a case begins with that of its suite:
//!
//! ```text
//! cargo test -p ottla-tests --test suites cli::
//! ```
#![allow(clippy::unwrap_used, reason = "a test may fail where it stands")]

mod chaos;
mod cli;
mod console;
mod crash;
mod differential;
mod examples;
#[path = "compat/frameworks/mod.rs"]
mod frameworks;
mod gateway;
#[path = "compat/go_client.rs"]
mod go_client;
#[path = "compat/java_client.rs"]
mod java_client;
#[path = "compat/kafka_tools/mod.rs"]
mod kafka_tools;
#[path = "compat/kcat.rs"]
mod kcat;
mod kerberos;
mod machine;
mod manual;
mod monitoring;
#[path = "compat/python_client.rs"]
mod python_client;
#[path = "compat/racks.rs"]
mod racks;
#[path = "compat/rdkafka/mod.rs"]
mod rdkafka_client;
mod registry;
#[path = "compat/registry_clients.rs"]
mod registry_clients;
mod released;
mod security;
mod tenants;
mod tool_runs;
mod upgrade;

use std::process::ExitCode;

use ottla_tests::queue::{self, NamedSuite};

/// Suites that run their cases one at a time come first, then those with the longest cases, so that
/// the run does not end with a single long case.
const SUITES: &[NamedSuite] = &[
    ("tool_runs", tool_runs::suite),
    ("frameworks", frameworks::suite),
    ("differential", differential::suite),
    ("racks", racks::suite),
    ("chaos", chaos::suite),
    ("upgrade", upgrade::suite),
    ("released", released::suite),
    ("crash", crash::suite),
    ("examples", examples::suite),
    ("console", console::suite),
    ("java_client", java_client::suite),
    ("kafka_tools", kafka_tools::suite),
    ("security", security::suite),
    ("kerberos", kerberos::suite),
    ("monitoring", monitoring::suite),
    ("machine", machine::suite),
    ("registry", registry::suite),
    ("tenants", tenants::suite),
    ("gateway", gateway::suite),
    ("manual", manual::suite),
    ("cli", cli::suite),
    ("python_client", python_client::suite),
    ("go_client", go_client::suite),
    ("registry_clients", registry_clients::suite),
    ("rdkafka", rdkafka_client::suite),
    ("kcat", kcat::suite),
];

fn main() -> ExitCode {
    queue::run(SUITES)
}
