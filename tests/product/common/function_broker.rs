//! Short forms of the commands that the tests of functions and push subscriptions repeat.

use ottla_tests::metrics_page::metric;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool};
use serde_json::Value;

use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::{SETTLED_WITHIN, json_of};

impl JobBroker {
    /// With the topics `in` and `out`.
    pub(crate) fn with_settings(settings: &[(&str, &str)]) -> JobBroker {
        let settings = settings
            .iter()
            .fold(BrokerSettings::quick().with_quick_shares(), |all, it| {
                all.with(it.0, it.1)
            });
        let broker = JobBroker(
            BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts"),
        );
        broker.run("topic create in out");
        broker
    }

    /// Runs `ottla function`, with a jq program after the other arguments.
    pub(crate) fn function(&self, line: &str, program: &str) -> Tool {
        self.tool(&format!("function {line}"))
            .args(["--jq", program])
    }

    /// Writes one record for each line to the topic `in`.
    pub(crate) fn feed(&self, lines: &str) {
        self.tool("produce in").stdin(lines).succeed();
    }

    pub(crate) fn job(&self, name: &str) -> Value {
        json_of(&self.0, &format!("job describe {name}")).remove(0)
    }

    /// Waits until the description of the job has this text.
    pub(crate) fn expect_job(&self, name: &str, text: &str) {
        let mut last = String::new();
        let found = ottla_tests::wait::poll(SETTLED_WITHIN, || {
            last = self.run(&format!("job describe {name}")).stdout;
            last.contains(text).then_some(())
        });
        assert!(found.is_some(), "no {text:?} in {last}");
    }

    pub(crate) fn wait_until_idle(&self, name: &str) {
        until(
            &format!("{name} has no pending records"),
            SETTLED_WITHIN,
            || (self.job(name)["pending_records"] == 0).then_some(()),
        );
    }

    /// Waits for as many dead letters as there are texts, and checks that each reason has its text.
    /// A broker whose functions get this much CPU time for a record, in an unoptimized build too.
    pub(crate) fn with_cpu_limit(limit_ms: u32) -> JobBroker {
        const SETTING: &str = "ottla.functions.record.cpu.ms";
        let mut broker = JobBroker::with_settings(&[(SETTING, &limit_ms.to_string())]);
        // Such a build allows ten times the configured time.
        if broker.0.log().contains("is not optimized") {
            broker.0.set_config(SETTING, &(limit_ms / 10).to_string());
            broker.0.restart().expect("the broker starts again");
        }
        broker
    }

    pub(crate) fn expect_reasons(&self, topic: &str, texts: &[&str]) {
        let letters = until("the dead letters arrive", SETTLED_WITHIN, || {
            Some(self.records(topic)).filter(|it| it.len() >= texts.len())
        });
        assert_eq!(letters.len(), texts.len(), "{letters:?}");
        for (letter, text) in letters.iter().zip(texts) {
            assert!(
                letter["headers"].to_string().contains(text),
                "no {text:?} in {}",
                letter["headers"]
            );
        }
    }

    pub(crate) fn expect_metric(&self, series: &str, value: f64) {
        until(&format!("{series} is {value}"), SETTLED_WITHIN, || {
            (metric(&self.0, series) == Ok(value)).then_some(())
        });
    }
}
