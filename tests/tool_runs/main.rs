//! Runs Kafka's own command line tools with the same arguments with Apache Kafka and with Ottla,
//! and compares exit codes and output.
//!
//! `runs` has the table of runs, `prepared_broker` fills both brokers, `normalized` removes the parts of the
//! output that differ in each run, and `allowed` lists the allowed differences with their reasons.
//! One broker of each kind serves all runs, in the order of the table.
//! The result of a complete run is compared with docs/tools.md.
//!
//! The suite `kafka_tools` has explicit expectations; here the output with Kafka is the
//! expectation.

mod allowed;
mod compare;
mod normalized;
mod prepared_broker;
mod report;
mod runs;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use ottla_tests::compat::Toolchain;
use ottla_tests::{BrokerKind, trial};
use prepared_broker::PreparedBroker;
use report::ToolRunResult;
use runs::{ALL, ToolRun};

/// Both brokers, started by the first run, and the results.
#[derive(Default)]
struct ToolComparison {
    sides: OnceLock<Result<(PreparedBroker, PreparedBroker), String>>,
    outcomes: Mutex<Vec<(&'static ToolRun, ToolRunResult)>>,
}

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads = Some(1);
    let missing = Toolchain::find().err();
    let lab = Arc::new(ToolComparison::default());
    let mut trials: Vec<Trial> = ALL
        .iter()
        .map(|run| {
            let lab = Arc::clone(&lab);
            trial::trial_unless_missing(run.name, missing.clone(), move || lab.run_once(run))
        })
        .collect();
    let comparison = Arc::clone(&lab);
    // This trial is the last in the list, and a single thread runs the list in order.
    let name = "the_document_is_up_to_date";
    trials.push(trial::trial_unless_missing(name, missing, move || {
        comparison.judge()
    }));
    libtest_mimic::run(&arguments, trials).exit_code()
}

impl ToolComparison {
    fn run_once(&self, run: &'static ToolRun) -> Result<Completion, Failed> {
        let (kafka, ottla) = self.sides.get_or_init(start).as_ref()?;
        let both_respond = || kafka.check_responds().and_then(|()| ottla.check_responds());
        both_respond()?; // otherwise each of the remaining runs would wait for its timeout
        let compared = catch_unwind(AssertUnwindSafe(|| {
            let outcome = compare::compare_both(run, kafka, ottla);
            both_respond().and(outcome)
        }));
        match compared.unwrap_or_else(|panic| Err(trial::panic_message(&*panic).to_owned())) {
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

    fn judge(&self) -> Result<Completion, Failed> {
        let outcomes = self.outcomes.lock().expect("one run at a time");
        if outcomes.len() < ALL.len() {
            let reason = format!("{} of {} runs have passed", outcomes.len(), ALL.len());
            return Ok(Completion::ignored_with(reason));
        }
        report::check_results(&outcomes, Toolchain::find()?.server_version())?;
        Ok(Completion::Completed)
    }
}

fn start() -> Result<(PreparedBroker, PreparedBroker), String> {
    thread::scope(|scope| {
        let kafka = scope.spawn(|| PreparedBroker::start(BrokerKind::Kafka));
        let ottla = PreparedBroker::start(BrokerKind::Ottla)?;
        let kafka = kafka
            .join()
            .map_err(|_| "cannot fill the broker of Kafka")??;
        Ok((kafka, ottla))
    })
}
