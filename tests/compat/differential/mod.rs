//! Sends the same requests to Apache Kafka and to Ottla, and compares their responses field by
//! field.
//!
//! A scenario (`scenarios/`) is a script of requests; `broker_pair` sends them to both brokers, `compare`
//! compares the responses, and `allowed` lists the allowed differences with their reasons. One
//! broker of each kind serves all scenarios, which run one after the other in the order of the
//! list, so that the results are reproducible. The results of a complete run are compared with
//! docs/internals/compatibility.md.

mod allowed;
pub(crate) mod batches;
mod broker_pair;
mod codec;
mod compare;
pub(crate) mod connection;
mod findings;
mod report;
mod scenarios;
pub(crate) mod schema;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, OnceLock};

use broker_pair::BrokerPair;
use findings::ComparisonResults;
use libtest_mimic::{Completion, Failed};
use ottla_tests::compat::Toolchain;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Requirement, Suite, suite};
use scenarios::{ALL, DifferentialScenario};

/// Both brokers, started by the first scenario.
type StartedBrokerPair = OnceLock<Result<(BrokerProcess, BrokerProcess), String>>;

#[derive(Default)]
struct DifferentialRun {
    pair: StartedBrokerPair,
    findings: Mutex<(usize, ComparisonResults)>,
}

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[Requirement::KafkaTools]).at_once(1);
    let run = Arc::new(DifferentialRun::default());
    for scenario in ALL {
        let run = Arc::clone(&run);
        suite.with_outcome(&[], scenario.0, move || run.run_scenario(scenario));
    }
    suite.with_outcome(&[], "the_document_is_up_to_date", move || run.judge());
    suite
}

impl DifferentialRun {
    fn run_scenario(&self, scenario: &DifferentialScenario) -> Result<Completion, Failed> {
        let (kafka, ottla) = self.pair.get_or_init(start).as_ref()?;
        let mut pair = BrokerPair::new(scenario.0, kafka, ottla);
        let outcome = catch_unwind(AssertUnwindSafe(|| (scenario.1)(&mut pair)));
        let differences = pair.findings.unexpected_differences();
        let message = outcome
            .err()
            .map(|panic| suite::panic_message(&*panic).to_owned());
        let reasons: Vec<String> = message.into_iter().chain(differences).collect();
        if reasons.is_empty() {
            let mut sum = self.findings.lock().expect("one scenario runs at a time");
            sum.0 += 1;
            sum.1.merge(pair.findings);
            return Ok(Completion::Completed);
        }
        let log = ottla.log_tail();
        Err(Failed::from(format!(
            "{}\n--- Ottla's log\n{log}",
            reasons.join("\n")
        )))
    }

    fn judge(&self) -> Result<Completion, Failed> {
        let sum = self.findings.lock().expect("one scenario runs at a time");
        if sum.0 < ALL.len() {
            let passed = sum.0;
            let reason = format!("{passed} of {} scenarios have passed", ALL.len());
            return Ok(Completion::ignored_with(reason));
        }
        let version = Toolchain::find()?.server_version().to_owned();
        report::check_results(&sum.1, &version)?;
        Ok(Completion::Completed)
    }
}

fn start() -> Result<(BrokerProcess, BrokerProcess), String> {
    let settings = BrokerSettings::default()
        .with("group.initial.rebalance.delay.ms", "0")
        .with("group.min.session.timeout.ms", "100")
        .with("group.consumer.assignment.interval.ms", "0")
        .with("group.consumer.min.heartbeat.interval.ms", "10")
        .with("group.consumer.min.session.timeout.ms", "100")
        .with("group.share.assignment.interval.ms", "0")
        .with("group.share.min.record.lock.duration.ms", "1000")
        .with("share.coordinator.state.topic.num.partitions", "1")
        .with("group.streams.assignment.interval.ms", "0")
        .with("group.streams.initial.rebalance.delay.ms", "0")
        // Clients may do everything until there are ACLs.
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("allow.everyone.if.no.acl.found", "true")
        .with("log.cleaner.backoff.ms", "100")
        // In a long run, one broker could remove an empty group before the other.
        .with("offsets.retention.check.interval.ms", "86400000")
        .with("offsets.topic.num.partitions", "1")
        .with("transaction.state.log.num.partitions", "1")
        .with(
            "transaction.abort.timed.out.transaction.cleanup.interval.ms",
            "200",
        );
    let mut with_plugin = settings.clone().with(
        "group.streams.topology.description.plugin.class",
        "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin",
    );
    // The run is over before the optimizing compiler of the JVM would pay off.
    let quick_compiler = ("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1");
    (with_plugin.launch.environment).push((quick_compiler.0.into(), quick_compiler.1.into()));
    let kafka = BrokerProcess::start(BrokerKind::Kafka, with_plugin)?;
    let ottla = BrokerProcess::start(BrokerKind::Ottla, settings)?;
    Ok((kafka, ottla))
}
