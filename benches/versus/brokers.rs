//! The brokers of a contender: one, or several that replicate everything to each other. Their
//! resource usage is added up.

use std::path::Path;
use std::time::{Duration, Instant};

use ottla_benches::volume::CloudVolume;
use ottla_client::{Address, Client, ClientConfig};
use ottla_tests::folders::key_store;
use ottla_tests::process::ResourceUsage;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, wait};
use tempfile::TempDir;

use crate::compiler::compiler_time;
use crate::contender::Contender;
use crate::options::VersusOptions;
use crate::peer::PeerBroker;
use crate::scenario::VersusScenario;
use crate::store_settings::with_store;

/// How long the last replica may take to have all acknowledged records.
const REPLICATED_WITHIN: Duration = Duration::from_secs(120);

/// The brokers for one measurement, started for it.
pub(crate) struct ContenderBrokers {
    brokers: Vec<BrokerProcess>,
    /// Instead of them.
    peer: Option<PeerBroker>,
    /// The security protocol that clients use, if not PLAINTEXT.
    protocol: Option<&'static str>,
    store: Option<TempDir>,
    /// One for each broker, if the scenario has them. They are dropped after the brokers.
    volumes: Vec<CloudVolume>,
    contender: Contender,
}

/// The resource usage of brokers during a measurement.
pub(crate) struct MeasuredUsage {
    pub(crate) cpu: Duration,
    pub(crate) elapsed: Duration,
    /// The usage at the end of the measurement.
    pub(crate) after: ResourceUsage,
}

impl ContenderBrokers {
    /// Starts the number of brokers that the scenario needs, with empty disks; several brokers each
    /// have a replica of everything.
    pub(crate) fn start(
        contender: Contender,
        scenario: VersusScenario,
        options: &VersusOptions,
    ) -> Result<ContenderBrokers, String> {
        let Some(kind) = contender.kind() else {
            return Ok(ContenderBrokers {
                brokers: Vec::new(),
                peer: options.peer(),
                protocol: None,
                store: None,
                volumes: Vec::new(),
                contender,
            });
        };
        let mut settings = settings(contender, options.folder.as_deref());
        if matches!(contender, Contender::BeforeAsync | Contender::BeforeFsync) {
            settings.launch.program.clone_from(&options.before);
        }
        for (key, value) in scenario.settings() {
            settings = settings.with(key, value);
        }
        let protocol = scenario.protocol();
        if let Some(protocol) = protocol {
            settings = settings
                .with_listener(protocol)
                .with("ssl.keystore.location", &key_store("openssl.p12"))
                .with("ssl.keystore.type", "PKCS12")
                .with("ssl.keystore.password", "secret");
        }
        let mut store = None;
        if scenario == VersusScenario::Tiering {
            let directory = TempDir::new_in(
                options
                    .store_folder
                    .clone()
                    .unwrap_or_else(std::env::temp_dir),
            )
            .map_err(|error| format!("cannot make a store: {error}"))?;
            settings = with_store(
                settings,
                kind,
                store.insert(directory).path(),
                options.kafka_store_plugin.as_ref(),
            );
        }
        let folder = options.folder.clone().unwrap_or_else(std::env::temp_dir);
        let delays = (0..scenario.brokers()).filter_map(|_| scenario.sync_delay());
        let volumes = delays.map(|delay| CloudVolume::create(&folder, delay));
        let volumes: Vec<_> = volumes
            .collect::<Result<_, _>>()
            .map_err(|error| format!("cannot create a volume, which needs root: {error}"))?;
        let started = ContenderBrokers {
            brokers: start_processes(kind, scenario, &settings, &volumes)?,
            peer: None,
            protocol,
            store,
            volumes,
            contender,
        };
        let is_delayed = |it: &BrokerProcess| CloudVolume::delays(it.process_id());
        if !started.volumes.is_empty() && !started.with_process().all(is_delayed) {
            return Err("the syncs of a static program cannot be delayed: unset OTTLA_BIN, or use the program of `cargo build --release`".to_owned());
        }
        Ok(started)
    }

    /// Starts a broker of another build, or of this one.
    pub(crate) fn start_build(
        contender: Contender,
        program: Option<&Path>,
        directory: Option<&Path>,
    ) -> Result<ContenderBrokers, String> {
        let mut settings = settings(contender, directory);
        settings.launch.program = program.map(Path::to_path_buf);
        Ok(ContenderBrokers {
            brokers: vec![BrokerProcess::start(BrokerKind::Ottla, settings)?],
            peer: None,
            protocol: None,
            store: None,
            volumes: Vec::new(),
            contender,
        })
    }

    /// The startup time of the slowest broker.
    pub(crate) fn start_took(&self) -> Duration {
        let each = self.brokers.iter().map(BrokerProcess::start_took);
        each.max().unwrap_or_default()
    }

    pub(crate) async fn connect(&self) -> Client {
        let config = self.client_config();
        let connected = Client::connect(config).await;
        connected.unwrap_or_else(|error| panic!("cannot connect to a broker: {error}"))
    }

    /// How a client connects.
    pub(crate) fn client_config(&self) -> ClientConfig {
        let bootstrap = |broker: &BrokerProcess| match self.protocol {
            Some(protocol) => broker.bootstrap_with(protocol),
            None => broker.bootstrap(),
        };
        let peer = self.peer.iter().map(|peer| peer.address.clone());
        let all: Vec<String> = self.brokers.iter().map(bootstrap).chain(peer).collect();
        let addresses = Address::parse_list(&all.join(",")).expect("they are addresses");
        let mut config = ClientConfig::new(addresses);
        if let Some(protocol) = self.protocol {
            for (name, value) in [
                ("security.protocol", protocol),
                ("ssl.ca.location", &key_store("ca.pem")),
            ] {
                assert_eq!(config.set(name, value), Ok(true), "{name}={value}");
            }
        }
        config
    }

    /// The broker with this id.
    pub(crate) fn by_id(&mut self, number: i32) -> &mut BrokerProcess {
        let index = usize::try_from(number - 1).expect("numbers begin with one");
        &mut self.brokers[index]
    }

    pub(crate) fn store(&self) -> Option<&Path> {
        self.store.as_ref().map(TempDir::path)
    }

    /// The volume of the first broker.
    pub(crate) fn volume(&self) -> Result<&CloudVolume, String> {
        self.volumes
            .first()
            .ok_or_else(|| "the scenario has no volume".to_owned())
    }

    pub(crate) fn all(&self) -> &[BrokerProcess] {
        &self.brokers
    }

    /// The resource usage of all brokers.
    pub(crate) fn usage(&self) -> Result<ResourceUsage, String> {
        if let Some(peer) = &self.peer {
            return peer.usage();
        }
        let mut sum = ResourceUsage::default();
        for broker in self.with_process() {
            let usage = broker.usage()?;
            sum.cpu += usage.cpu;
            sum.resident_bytes += usage.resident_bytes;
            sum.anonymous_bytes += usage.anonymous_bytes;
        }
        Ok(sum)
    }

    fn with_process(&self) -> impl Iterator<Item = &BrokerProcess> {
        self.brokers.iter().filter(|it| it.has_process())
    }

    /// The CPU time that the compilers of their JVMs have used.
    pub(crate) fn compiler_time(&self) -> Duration {
        let own = self.with_process().map(BrokerProcess::process_id);
        own.chain(self.peer.iter().map(|it| it.process_id))
            .map(compiler_time)
            .sum()
    }

    /// Whether this is a single broker of this build with its defaults. Floors that take long are measured only beside that.
    pub(crate) fn is_one_default_ottla(&self) -> bool {
        self.contender == Contender::OttlaFsync && self.brokers.len() == 1
    }

    /// Measures a floor on the brokers' disk, while they are paused.
    pub(crate) fn measure_floor(
        &self,
        floor: impl FnOnce(&Path) -> std::io::Result<f64>,
    ) -> Result<f64, String> {
        let data = self.brokers.first().map(BrokerProcess::data_directory);
        let directory = data.as_deref().and_then(Path::parent);
        self.brokers.iter().for_each(BrokerProcess::pause);
        let measured = floor(directory.unwrap_or(&std::env::temp_dir()));
        self.brokers.iter().for_each(BrokerProcess::unpause);
        measured.map_err(|error| format!("cannot measure the floor: {error}"))
    }

    /// Runs `work` and measures the resource usage of the brokers during it.
    pub(crate) async fn measure<T>(
        &self,
        work: impl Future<Output = Result<T, String>>,
    ) -> Result<(T, MeasuredUsage), String> {
        let (before, begun) = (self.usage()?, Instant::now());
        let outcome = work.await?;
        let (after, took) = (self.usage()?, begun.elapsed());
        let cpu = after.cpu.saturating_sub(before.cpu);
        Ok((
            outcome,
            MeasuredUsage {
                cpu,
                elapsed: took,
                after,
            },
        ))
    }

    /// The size of a topic's log files on all brokers.
    pub(crate) fn log_bytes(&self, topic: &str, partitions: i32) -> u64 {
        let each = self.brokers.iter();
        each.map(|broker| held_bytes(broker, topic, partitions))
            .sum()
    }

    /// Waits until each broker has this many bytes of a topic: an acknowledgement does not wait for
    /// the slowest replica, but its work has to be measured.
    pub(crate) fn wait_until_replicated(
        &self,
        topic: &str,
        partitions: i32,
        bytes: u64,
    ) -> Result<(), String> {
        let hold = |broker: &BrokerProcess| held_bytes(broker, topic, partitions) >= bytes;
        wait::poll(REPLICATED_WITHIN, || {
            self.brokers.iter().all(hold).then_some(())
        })
        .ok_or_else(|| format!("{topic} is not on all brokers after {REPLICATED_WITHIN:?}"))
    }
}

fn start_processes(
    kind: BrokerKind,
    scenario: VersusScenario,
    settings: &BrokerSettings,
    volumes: &[CloudVolume],
) -> Result<Vec<BrokerProcess>, String> {
    let count = scenario.brokers();
    let of_broker = |index: usize| {
        let mut own = settings.clone();
        if let Some(volume) = volumes.get(index) {
            own.launch.data = Some(volume.path().join("data"));
            own.launch.environment.push(volume.preload());
        }
        own
    };
    if count <= 1 {
        return Ok(vec![BrokerProcess::start(kind, of_broker(0))?]);
    }
    let all = Vec::from_iter((0..count).map(of_broker));
    let by_id = move |id: usize| {
        (all[id - 1].clone())
            .with("default.replication.factor", &count.to_string())
            .with("auto.leader.rebalance.enable", "false")
    };
    // Several JVMs on a small machine do not finish compiling.
    let cluster = if kind == BrokerKind::Kafka && !scenario.needs_processes() {
        ClusterProcesses::start_kafka_in_one_process(count, by_id)?
    } else {
        ClusterProcesses::start_brokers(kind, count, Box::new(by_id))?
    };
    Ok(cluster.into_brokers())
}

fn settings(contender: Contender, directory: Option<&Path>) -> BrokerSettings {
    BrokerSettings {
        parent_directory: directory.map(Path::to_path_buf),
        ..contender.settings()
    }
}

impl MeasuredUsage {
    /// The CPU usage, in percent of a core.
    pub(crate) fn cpu_percent(&self) -> f64 {
        100.0 * self.cpu.as_secs_f64() / self.elapsed.as_secs_f64()
    }
}

/// The size of a topic's log files on a broker.
fn held_bytes(broker: &BrokerProcess, topic: &str, partitions: i32) -> u64 {
    let directories =
        (0..partitions.unsigned_abs()).map(|it| broker.partition_directory(topic, it));
    let files = directories.flat_map(std::fs::read_dir).flatten().flatten();
    let logs = files.filter(|file| file.path().extension().is_some_and(|it| it == "log"));
    let sizes = logs.map(|log| log.metadata().map_or(0, |metadata| metadata.len()));
    sizes.sum()
}
