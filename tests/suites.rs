//! The suites that test Ottla as a real process. They are one program, so that all their cases run
//! from one queue. The name of a case begins with that of its suite:
//!
//! ```text
//! cargo test --workspace --test suites cli::
//! ```
#![allow(clippy::unwrap_used, reason = "a test may fail where it stands")]

mod compat;
mod faults;
mod product;

use std::process::ExitCode;

use ottla_tests::queue::{self, NamedSuite};

/// Suites that run their cases one at a time come first, then those with the longest cases, so that
/// the run does not end with a single long case.
const SUITES: &[NamedSuite] = &[
    ("tool_runs", compat::tool_runs::suite),
    ("frameworks", compat::frameworks::suite),
    ("differential", compat::differential::suite),
    ("racks", compat::racks::suite),
    ("chaos", faults::chaos::suite),
    ("lasting", faults::lasting::suite),
    ("upgrade", product::upgrade::suite),
    ("released", product::released::suite),
    ("crash", faults::crash::suite),
    ("examples", product::examples::suite),
    ("console", product::console::suite),
    ("java_client", compat::java_client::suite),
    ("kafka_tools", compat::kafka_tools::suite),
    ("security", product::security::suite),
    ("kerberos", product::kerberos::suite),
    ("monitoring", product::monitoring::suite),
    ("limits", product::limits::suite),
    ("machine", product::machine::suite),
    ("registry", product::registry::suite),
    ("tenants", product::tenants::suite),
    ("gateway", product::gateway::suite),
    ("manual", product::manual::suite),
    ("disks", product::disks::suite),
    ("recovery", product::recovery::suite),
    ("replicas", product::replicas::suite),
    ("tiering", product::tiering::suite),
    ("lookups", product::lookups::suite),
    ("backups", product::backups::suite),
    ("mirrors", product::mirrors::suite),
    ("lifecycle", product::lifecycle::suite),
    ("jobs", product::jobs::suite),
    ("functions", product::functions::suite),
    ("capture", product::capture::suite),
    ("growth", product::growth::suite),
    ("cli", product::cli::suite),
    ("python_client", compat::python_client::suite),
    ("go_client", compat::go_client::suite),
    ("registry_clients", compat::registry_clients::suite),
    ("rdkafka", compat::rdkafka::suite),
    ("kcat", compat::kcat::suite),
];

fn main() -> ExitCode {
    queue::run(SUITES)
}
