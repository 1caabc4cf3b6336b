//! The brokers of a scenario, and what the scenarios do with them.

use std::error::Error;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use ottla_client::admin::NewTopic;
use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_protocol::NodeId;
use ottla_tests::client::connect_to;
use ottla_tests::process::ResourceUsage;
use ottla_tests::{BrokerSettings, ClusterProcesses};
use tokio::time::sleep;

pub(crate) type Outcome<T = ()> = Result<T, Box<dyn Error>>;

pub(crate) const PARTITIONS_PER_TOPIC: usize = 100;
const TOPICS_PER_REQUEST: usize = 10;
/// Brokers are quiet once they use less CPU time than this in a second.
const QUIET_CPU: Duration = Duration::from_millis(100);
const QUIET_WITHIN: Duration = Duration::from_secs(600);

/// The program that is measured.
pub(crate) struct Program {
    /// `None` for that of this checkout.
    pub(crate) path: Option<PathBuf>,
    pub(crate) divisor: usize,
}

pub(crate) struct Rig {
    pub(crate) cluster: ClusterProcesses,
    /// It knows only the first broker, which no scenario kills.
    pub(crate) client: Client,
}

impl Program {
    pub(crate) fn name(&self) -> &str {
        self.path.as_ref().map_or("ottla", |_| "baseline")
    }

    pub(crate) fn report(&self, figure: &str, value: f64) {
        println!("{}\t{figure}\t{value:.2}", self.name());
    }

    pub(crate) async fn start(&self, brokers: usize, configs: &[(&str, &str)]) -> Outcome<Rig> {
        let mut settings = BrokerSettings::default().with("auto.leader.rebalance.enable", "false");
        settings.launch.program.clone_from(&self.path);
        for (key, value) in configs {
            settings = settings.with(key, value);
        }
        let mut cluster = ClusterProcesses::start(brokers, settings)?;
        let client = connect_to(&cluster.brokers()[0].bootstrap()).await;
        let client = client.with_call_timeout(QUIET_WITHIN);
        Ok(Rig { cluster, client })
    }
}

pub(crate) fn topic_name(number: usize) -> String {
    format!("topic-{number}")
}

/// The topics for so many partitions. Without `brokers`, the cluster places them, with up to three replicas.
pub(crate) fn topics(partitions: usize, brokers: &[i32]) -> Vec<NewTopic> {
    let replicas = Vec::from_iter(brokers.iter().copied().map(NodeId));
    let topic = |number| NewTopic {
        name: topic_name(number),
        partitions: i32::try_from(PARTITIONS_PER_TOPIC)
            .ok()
            .filter(|_| brokers.is_empty()),
        assignments: match brokers {
            [] => Vec::new(),
            _ => vec![replicas.clone(); PARTITIONS_PER_TOPIC],
        },
        ..NewTopic::default()
    };
    (0..partitions / PARTITIONS_PER_TOPIC).map(topic).collect()
}

impl Rig {
    pub(crate) async fn create(&mut self, topics: &[NewTopic]) -> Outcome {
        for some in topics.chunks(TOPICS_PER_REQUEST) {
            for outcome in self.client.admin().create_topics(some, false).await? {
                outcome?;
            }
        }
        self.wait_until_led(None).await
    }

    /// Waits until the brokers are quiet, and every partition has a leader other than this one.
    pub(crate) async fn wait_until_led(&mut self, except: Option<NodeId>) -> Outcome {
        let deadline = Instant::now() + QUIET_WITHIN;
        while Instant::now() < deadline {
            self.wait_until_quiet().await?;
            let topics = self.client.admin().list_topics().await?;
            let mut partitions = topics.iter().flat_map(|it| &it.partitions);
            if partitions.all(|it| it.leader.is_some() && it.leader != except) {
                return Ok(());
            }
        }
        Err("some partitions have no leader".into())
    }

    pub(crate) async fn wait_until_quiet(&mut self) -> Outcome {
        let deadline = Instant::now() + QUIET_WITHIN;
        while self.cpu_during(Duration::from_secs(1)).await? > QUIET_CPU {
            if Instant::now() > deadline {
                return Err("the brokers do not become quiet".into());
            }
        }
        Ok(())
    }

    pub(crate) async fn cpu_during(&mut self, time: Duration) -> Outcome<Duration> {
        let before = self.cpu()?;
        sleep(time).await;
        Ok(self.cpu()? - before)
    }

    /// The CPU time of the running brokers.
    pub(crate) fn cpu(&mut self) -> Outcome<Duration> {
        Ok(self.usages()?.iter().map(|it| it.cpu).sum())
    }

    /// Their resident memory that no file backs.
    pub(crate) fn memory_bytes(&mut self) -> Outcome<f64> {
        Ok(self
            .usages()?
            .iter()
            .map(|it| it.anonymous_bytes as f64)
            .sum())
    }

    fn usages(&mut self) -> Result<Vec<ResourceUsage>, String> {
        let running = self.cluster.brokers().iter().filter(|it| it.has_process());
        running.map(|it| it.usage()).collect()
    }

    pub(crate) fn producer(&self) -> Producer {
        let config = ProducerConfig {
            linger: Duration::ZERO,
            ..ProducerConfig::default()
        };
        Producer::new(&self.client, config)
    }
}

/// Writes one record, and waits for its acknowledgement.
pub(crate) async fn write(
    producer: &Producer,
    topic: &str,
    partition: i32,
    value: &[u8],
) -> Outcome {
    let record = ProducerRecord {
        topic,
        partition: Some(partition),
        value: Some(value),
        ..ProducerRecord::default()
    };
    producer.send(record).await?.wait().await?;
    Ok(())
}
