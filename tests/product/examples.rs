//! The examples that need no JVM. Each must pass although a broker is killed, and fail without its safeguard.

use std::time::Duration;

use ottla_tests::broker::ottla_program;
use ottla_tests::compat::python_program;
use ottla_tests::{Requirement, Suite, Tool, folders};

const EXAMPLES: [&str; 8] = [
    "event-sourcing",
    "cqrs",
    "saga",
    "work-queue",
    "delivery-guarantees",
    "schema-evolution",
    "functions",
    "webhooks",
];
/// The exit status of an example whose result is wrong.
const CHECK_FAILED: i32 = 3;
const RUN_MAX: Duration = Duration::from_secs(300);

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]).at_once(2);
    for example in EXAMPLES {
        for (outcome, option, status) in [
            ("survives_a_killed_broker", "--kill-broker", 0),
            (
                "fails_without_its_safeguard",
                "--without-safeguard",
                CHECK_FAILED,
            ),
        ] {
            let name = format!("{}_{outcome}", example.replace('-', "_"));
            suite.standalone_needing(&[Requirement::PythonProgram], &name, move || {
                let finished = Tool::program(folders::workspace().join("examples/run"))
                    .args([example, option])
                    .env("OTTLA_BIN", ottla_program().unwrap())
                    .env("EXAMPLES_PYTHON", python_program().unwrap().get_program())
                    .within(RUN_MAX)
                    .run();
                assert_eq!(finished.code, Some(status), "{finished}");
            });
        }
    }
    suite
}
