//! What a broker tells about itself: its metrics in a real Prometheus, with the alerts and the dashboard of
//! docker/monitoring; slow requests; traces.

mod pipeline;
mod prometheus;
mod requests;

use ottla_tests::{Requirement, Suite, Tool};

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[
        Requirement::Program("promtool"),
        Requirement::Program("prometheus"),
    ]);
    pipeline::add(&mut suite);
    prometheus::add(&mut suite);
    requests::add(&mut suite);
    suite
}

/// The command `ottla`, with arguments that are separated by spaces.
fn ottla(bootstrap: &str, line: &str) -> Tool {
    let program = ottla_tests::broker::ottla_program().expect("the program is built");
    Tool::program(program)
        .args(line.split(' '))
        .args(["-b", bootstrap])
}
