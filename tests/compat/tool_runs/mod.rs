//! Runs Kafka's own command line tools with the same arguments with Apache Kafka and with Ottla,
//! and compares exit codes and output.
//!
//! `runs` has the table of runs, `prepared_broker` fills both brokers, `normalized` removes the parts of the
//! output that differ in each run, and `allowed` lists the allowed differences with their reasons.
//! One broker serves all runs, in the order of the table. Kafka's output comes from `recording`,
//! unless that is out of date or is being written again.
//! The result of a complete run is compared with docs/internals/tools.md.
//!
//! The suite `kafka_tools` has explicit expectations; here the output with Kafka is the
//! expectation.

mod allowed;
mod compare;
mod normalized;
mod prepared_broker;
mod recording;
mod report;
mod runs;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, OnceLock};

use libtest_mimic::Completion;
use ottla_tests::compat::Toolchain;
use ottla_tests::suite::{Outcome, panic_message};
use ottla_tests::{BrokerKind, Requirement, Suite};
use prepared_broker::PreparedBroker;
use recording::KafkaOutput;
use report::ToolRunResult;
use runs::{ALL, ToolRun};

/// Both sides, started by the first run, and the results.
#[derive(Default)]
struct ToolComparison {
    sides: OnceLock<Result<(KafkaOutput, PreparedBroker), String>>,
    outcomes: Mutex<Vec<(&'static ToolRun, ToolRunResult)>>,
}

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[Requirement::KafkaTools]).at_once(1);
    let comparison = Arc::new(ToolComparison::default());
    for run in ALL {
        let comparison = Arc::clone(&comparison);
        suite.with_outcome(&[], run.name, move || comparison.run_once(run));
    }
    suite.with_outcome(&[], "the_document_is_up_to_date", move || {
        comparison.judge()
    });
    suite
}

impl ToolComparison {
    fn sides(&self) -> Result<&(KafkaOutput, PreparedBroker), &String> {
        let start = || {
            Ok((
                KafkaOutput::open()?,
                PreparedBroker::start(BrokerKind::Ottla)?,
            ))
        };
        self.sides.get_or_init(start).as_ref()
    }

    fn run_once(&self, run: &'static ToolRun) -> Outcome {
        let (kafka, ottla) = self.sides()?;
        ottla.check_responds()?; // otherwise each of the remaining runs would wait for its timeout
        let compared = catch_unwind(AssertUnwindSafe(|| {
            let outcome = compare::compare_both(run, kafka, ottla);
            ottla.check_responds().and(outcome)
        }));
        match compared.unwrap_or_else(|panic| Err(panic_message(&*panic).to_owned())) {
            Ok(outcome) => {
                let mut outcomes = self.outcomes.lock().expect("one run at a time");
                outcomes.push((run, outcome));
                Ok(Completion::Completed)
            }
            Err(difference) => {
                let log = ottla.broker.log_tail();
                Err(format!("{difference}\n--- Ottla's log\n{log}").into())
            }
        }
    }

    fn judge(&self) -> Outcome {
        let outcomes = self.outcomes.lock().expect("one run at a time");
        if outcomes.len() < ALL.len() {
            let reason = format!("{} of {} runs have passed", outcomes.len(), ALL.len());
            return Ok(Completion::ignored_with(reason));
        }
        let (kafka, _) = self.sides()?;
        kafka.check_or_write()?;
        report::check_results(&outcomes, Toolchain::find()?.server_version())?;
        Ok(Completion::Completed)
    }
}
