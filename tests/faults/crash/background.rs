//! A producer that writes with `acks=all` and records its acknowledgements, while a case does something else.

use std::num::NonZeroU32;

use ottla_platform::seed::Random;
use ottla_tests::BrokerSettings;
use ottla_tests::client::{connect_to, end_offsets};
use tokio::runtime::Runtime;

use crate::faults::crash::check::Checker;
use crate::faults::crash::cluster::create_topic;
use crate::faults::crash::load::{Acknowledged, AcknowledgementLog, ProducerLoad};
use crate::faults::crash::mixed::wait_for_acknowledgements;
use crate::faults::crash::plan;
use crate::faults::crash::run::{CrashPlan, PARTITIONS, TOPIC};

/// Records per second and partition, unless `OTTLA_CRASH_RATE` is set.
const RATE: Option<NonZeroU32> = NonZeroU32::new(300);
/// More than a channel has in flight, so that some of them are sent after the wait has begun.
const RECORDS_PER_WAIT: usize = 250;

/// It has a runtime of its own, so nothing is sent after it has been dropped.
pub(crate) struct BackgroundLoad {
    runtime: Runtime,
    load: ProducerLoad,
    book: AcknowledgementLog,
    seed: u64,
}

/// The acknowledgements of a load up to some moment.
pub(crate) struct Acknowledgements {
    seed: u64,
    /// Channel `n` has written to partition `n % PARTITIONS`.
    channels: Vec<Acknowledged>,
}

impl BackgroundLoad {
    pub(crate) const TOPIC: &str = TOPIC;

    /// Creates the topic with three replicas, and starts to produce.
    pub(crate) fn start(bootstrap: &str) -> BackgroundLoad {
        let earlier = Acknowledgements {
            seed: Random::from_system().next_u64(),
            channels: Vec::new(),
        };
        runtime().block_on(async { create_topic(&connect_to(bootstrap).await).await });
        BackgroundLoad::continue_after(earlier, bootstrap)
    }

    /// Starts a new producer for the same topic.
    pub(crate) fn continue_after(earlier: Acknowledgements, bootstrap: &str) -> BackgroundLoad {
        let (runtime, seed) = (runtime(), earlier.seed);
        let defaults = plan(BrokerSettings::default());
        let rate = defaults.rate.or(RATE);
        let plan = CrashPlan {
            seed,
            rate,
            ..defaults
        };
        let book = AcknowledgementLog::continue_after(earlier.channels);
        let load = runtime.block_on(async {
            let client = connect_to(bootstrap).await;
            ProducerLoad::start(&client, TOPIC, PARTITIONS, &plan, &book)
        });
        let load = BackgroundLoad {
            runtime,
            load,
            book,
            seed,
        };
        load.wait_for_progress();
        load
    }

    /// Waits until each partition has acknowledged new records.
    pub(crate) fn wait_for_progress(&self) {
        let waiting = wait_for_acknowledgements(&self.book, RECORDS_PER_WAIT);
        self.runtime.block_on(waiting);
    }

    pub(crate) fn acknowledgements(&self) -> Acknowledgements {
        Acknowledgements {
            seed: self.seed,
            channels: self.book.copy(),
        }
    }

    /// Waits until everything that was sent is acknowledged.
    pub(crate) fn finish(self) -> Acknowledgements {
        self.wait_for_progress();
        self.runtime.block_on(self.load.finish());
        Acknowledgements {
            seed: self.seed,
            channels: self.book.copy(),
        }
    }
}

impl Acknowledgements {
    pub(crate) fn count(&self) -> usize {
        self.channels.iter().map(Vec::len).sum()
    }

    /// Forgets the records at or beyond these offsets, which a recovery has said that it may lose.
    pub(crate) fn forget_from(&mut self, ends: &[i64]) {
        for (channel, end) in self.channels.iter_mut().zip(ends.iter().cycle()) {
            let kept = channel
                .iter()
                .rposition(|it| it.is_some_and(|it| it < *end));
            channel.truncate(kept.map_or(0, |last| last + 1));
        }
    }

    /// Checks that the topic has each of these records once, in order, at the offset of its acknowledgement.
    pub(crate) fn expect_readable(&self, case: &str, bootstrap: &str) {
        let mut checker = Checker::new(TOPIC, PARTITIONS, self.seed);
        let readable: i64 = runtime().block_on(async {
            let client = connect_to(bootstrap).await;
            let ends = end_offsets(&client, TOPIC, PARTITIONS).await;
            checker.read_to(&client, &ends).await;
            ends.iter().sum()
        });
        checker.expect_acknowledged(&self.channels);
        println!("{case}: acknowledged={} readable={readable}", self.count());
    }
}

fn runtime() -> Runtime {
    Runtime::new().expect("a runtime can be started")
}
