//! A cluster of several brokers: of Ottla or, for comparison, of Apache Kafka.

use std::time::Instant;

use crate::broker::{NODE_ID, PEER_LISTENER, VOTERS};
use crate::{BrokerKind, BrokerProcess, BrokerSettings, ports};

/// Brokers with the ids 1, 2, 3…
pub struct ClusterProcesses {
    kind: BrokerKind,
    brokers: Vec<BrokerProcess>,
    /// The inter-broker listener of each broker.
    listeners: Vec<String>,
    /// The listeners of the first brokers, which they get as seeds.
    seeds: String,
    settings: SettingsById,
}

/// Returns the settings of a broker by its id, except the id and the inter-broker listener.
type SettingsById = Box<dyn Fn(usize) -> BrokerSettings>;

impl ClusterProcesses {
    /// The `ottla.peer.secret` of a cluster with authentication or ACLs, unless its settings name other keys.
    pub const PEER_SECRET: &str = "the-secret-of-the-brokers-of-a-test";

    /// Starts an empty cluster of Ottla, and waits until all brokers serve clients.
    ///
    /// # Errors
    /// A broker does not get ready.
    pub fn start(count: usize, settings: BrokerSettings) -> Result<ClusterProcesses, String> {
        ClusterProcesses::start_kind(BrokerKind::Ottla, count, settings)
    }

    /// Starts an empty cluster of either kind. Nodes of Kafka are all broker and controller.
    ///
    /// # Errors
    /// A broker does not get ready.
    pub fn start_kind(
        kind: BrokerKind,
        count: usize,
        settings: BrokerSettings,
    ) -> Result<ClusterProcesses, String> {
        ClusterProcesses::start_brokers(kind, count, Box::new(move |_| settings.clone()))
    }

    /// Starts an empty cluster of Kafka whose nodes all run in the process of the first.
    ///
    /// # Errors
    /// A node does not get ready.
    pub fn start_kafka_in_one_process(
        count: usize,
        settings: impl Fn(usize) -> BrokerSettings + 'static,
    ) -> Result<ClusterProcesses, String> {
        let mut cluster =
            ClusterProcesses::prepare_brokers(BrokerKind::Kafka, count, Box::new(settings))?;
        let (first, others) = cluster
            .brokers
            .split_first_mut()
            .ok_or("a cluster needs a node")?;
        first.host(others);
        first.start_again()?;
        cluster
            .brokers
            .iter()
            .try_for_each(|it| it.wait_for_broker_count(count))?;
        Ok(cluster)
    }

    /// Starts an empty cluster of Ottla with settings by broker id.
    ///
    /// # Errors
    /// A broker does not get ready.
    pub fn start_with_settings(
        count: usize,
        settings: impl Fn(usize) -> BrokerSettings + 'static,
    ) -> Result<ClusterProcesses, String> {
        ClusterProcesses::start_brokers(BrokerKind::Ottla, count, Box::new(settings))
    }

    /// Starts an empty cluster of either kind with settings by broker id.
    ///
    /// # Errors
    /// A broker does not get ready.
    pub fn start_brokers(
        kind: BrokerKind,
        count: usize,
        settings: SettingsById,
    ) -> Result<ClusterProcesses, String> {
        let mut cluster = ClusterProcesses::prepare_brokers(kind, count, settings)?;
        cluster.start_all()?;
        Ok(cluster)
    }

    /// A cluster of Ottla whose brokers have addresses and seeds, but neither data nor a process yet.
    ///
    /// # Errors
    /// A directory cannot be created.
    pub fn stopped(count: usize, settings: BrokerSettings) -> Result<ClusterProcesses, String> {
        ClusterProcesses::prepare_brokers(
            BrokerKind::Ottla,
            count,
            Box::new(move |_| settings.clone()),
        )
    }

    fn prepare_brokers(
        kind: BrokerKind,
        count: usize,
        settings: SettingsById,
    ) -> Result<ClusterProcesses, String> {
        let peer_address_of = |number| peer_address(&settings(number));
        let listeners: Vec<String> = (1..=count).map(peer_address_of).collect();
        let mut cluster = ClusterProcesses {
            kind,
            brokers: Vec::new(),
            seeds: listeners.join(","),
            listeners,
            settings,
        };
        for number in 1..=count {
            let broker = cluster.prepare(number)?;
            cluster.brokers.push(broker);
        }
        Ok(cluster)
    }

    /// Starts all brokers together, and waits until they serve clients.
    ///
    /// # Errors
    /// A broker does not get ready.
    pub fn start_all(&mut self) -> Result<(), String> {
        let mut started = Vec::new();
        for broker in &mut self.brokers {
            started.push(broker.spawn()?);
        }
        for (broker, started) in self.brokers.iter_mut().zip(started) {
            broker.wait_until_ready(started)?;
        }
        for broker in &self.brokers {
            broker.wait_for_broker_count(self.brokers.len())?;
        }
        Ok(())
    }

    /// Adds a broker to a cluster of Ottla, and waits until it serves clients.
    ///
    /// # Errors
    /// The broker does not get ready.
    pub fn add_broker(&mut self) -> Result<(), String> {
        let settings = (self.settings)(self.listeners.len() + 1);
        self.listeners.push(peer_address(&settings));
        let mut broker = self.prepare(self.listeners.len())?;
        let started: Instant = broker.spawn()?;
        broker.wait_until_ready(started)?;
        self.brokers.push(broker);
        Ok(())
    }

    /// Deletes the data of a stopped broker of Ottla, and gives it all other brokers as seeds.
    ///
    /// # Errors
    /// The directory cannot be removed.
    pub fn empty_disk(&mut self, index: usize) -> Result<(), String> {
        let broker = &mut self.brokers[index];
        let directory = broker.data_directory();
        std::fs::remove_dir_all(&directory)
            .map_err(|error| format!("cannot remove {}: {error}", directory.display()))?;
        broker.set_config("ottla.peer.seeds", &self.listeners.join(","));
        Ok(())
    }

    fn prepare(&self, number: usize) -> Result<BrokerProcess, String> {
        let settings = (self.settings)(number).with(NODE_ID, &number.to_string());
        let settings = match self.kind {
            BrokerKind::Ottla => with_needed_secret(settings)
                .with(PEER_LISTENER, &self.listeners[number - 1])
                .with("ottla.peer.seeds", &self.seeds),
            BrokerKind::Kafka => settings.with(VOTERS, &self.voters()),
        };
        BrokerProcess::prepare(self.kind, settings)
    }

    fn voters(&self) -> String {
        let numbered = (1..).zip(&self.listeners);
        let all: Vec<String> = numbered.map(|(id, at)| format!("{id}@{at}")).collect();
        all.join(",")
    }

    /// The bootstrap servers for clients.
    pub fn bootstrap(&self) -> String {
        let all: Vec<String> = self.brokers.iter().map(BrokerProcess::bootstrap).collect();
        all.join(",")
    }

    /// The address that other brokers connect to.
    pub fn peer_listener(&self, index: usize) -> &str {
        &self.listeners[index]
    }

    /// The brokers, sorted by id.
    pub fn brokers(&mut self) -> &mut [BrokerProcess] {
        &mut self.brokers
    }

    /// The brokers without their cluster.
    pub fn into_brokers(self) -> Vec<BrokerProcess> {
        self.brokers
    }
}

fn peer_address(settings: &BrokerSettings) -> String {
    format!("{}:{}", settings.launch.address(), ports::free_port())
}

fn with_needed_secret(settings: BrokerSettings) -> BrokerSettings {
    let has = |end: &str| settings.configs.iter().any(|(key, _)| key.ends_with(end));
    let is_restricted = [
        "authorizer.class.name",
        "sasl.enabled.mechanisms",
        "ssl.client.auth",
    ];
    let has_keys = has("ottla.peer.secret")
        || settings
            .get("inter.broker.listener.name")
            .is_some_and(|it| it.ends_with("SSL"));
    if is_restricted.into_iter().any(has) && !has_keys {
        settings.with("ottla.peer.secret", ClusterProcesses::PEER_SECRET)
    } else {
        settings
    }
}
