//! The brokers, each in a network namespace of its own, and their faults. Brokers are referred to by index.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use ottla_client::admin::NewTopic;
use ottla_client::{Address, Client, ClientConfig};
use ottla_tests::broker::LaunchOptions;
use ottla_tests::{BrokerSettings, ClusterProcesses, wait};
use tokio::runtime::Runtime;

use crate::faults::chaos::network::{BrokerNetwork, rule};

/// How long the cluster may take to recover from a fault that has ended.
const RECOVERY_MAX: Duration = Duration::from_secs(120);

/// What is lost between two brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    BothWays,
    Packets,
    /// The connections that the first one opens.
    Connections,
    /// Packets of more than 1,200 bytes.
    LargePackets,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Kill(usize),
    /// `None` stands for all other brokers.
    Network {
        loss: Loss,
        from: Option<usize>,
        to: Option<usize>,
    },
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |it: Option<usize>| it.map_or("all".to_owned(), |it| (it + 1).to_string());
        match *self {
            Fault::Kill(broker) => write!(formatter, "Kill {}", broker + 1),
            Fault::Network { loss, from, to } => {
                write!(formatter, "{loss:?} from {} to {}", name(from), name(to))
            }
        }
    }
}

pub(super) struct Site {
    pub(super) cluster: ClusterProcesses,
    pub(super) count: usize,
    pub(super) runtime: Runtime,
    network: BrokerNetwork,
}

impl Site {
    /// Starts brokers with the default settings, an authorizer and TLS between them.
    pub(super) fn start(count: usize, program: Option<PathBuf>) -> Result<Site, String> {
        let network = BrokerNetwork::create(count)?;
        let place = |broker| LaunchOptions {
            program: program.clone(),
            address: Some(network.address(broker)),
            command_prefix: network.command_prefix(broker),
            ..LaunchOptions::default()
        };
        let places = Vec::from_iter((0..count).map(place));
        let cluster = ClusterProcesses::start_with_settings(count, move |number| {
            let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
            BrokerSettings {
                launch: places[number - 1].clone(),
                ..BrokerSettings::default()
            }
            .with("authorizer.class.name", authorizer)
            .with("allow.everyone.if.no.acl.found", "true")
            .with("ottla.peer.secret", "only-for-the-brokers-of-this-test")
        })?;
        Ok(Site {
            cluster,
            count,
            runtime: Runtime::new().map_err(|error| error.to_string())?,
            network,
        })
    }

    /// Repeats a request with a new client until it succeeds.
    pub(super) fn ask<T>(&self, what: &str, request: impl AsyncFn(Client) -> Option<T>) -> T {
        let addresses = Address::parse_list(&self.cluster.bootstrap()).expect("addresses");
        let mut config = ClientConfig::new(addresses);
        config.call_timeout = Duration::from_secs(3);
        wait::until(what, RECOVERY_MAX, || {
            config.bootstrap.rotate_left(1);
            let asked = async { request(Client::connect(config.clone()).await.ok()?).await };
            self.runtime.block_on(asked)
        })
    }

    pub(super) fn create_topic(&self, name: &str, partitions: usize, replicas: i16) {
        let topic = [NewTopic {
            name: name.to_owned(),
            partitions: i32::try_from(partitions).ok(),
            replication_factor: Some(replicas),
            ..NewTopic::default()
        }];
        self.ask("a topic is created", async |client| {
            let _ = client.admin().create_topics(&topic, false).await;
            client.admin().describe_topic(name).await.ok()
        });
    }

    pub(super) fn controller(&self) -> usize {
        let quorum = self.ask("there is a controller", async |it| {
            it.admin().describe_quorum().await.ok()
        });
        usize::try_from(quorum.leader.0 - 1).expect("brokers are numbered from 1")
    }

    pub(super) fn inject(&mut self, fault: Fault) -> Result<(), String> {
        let (loss, from, to) = match fault {
            Fault::Kill(broker) => {
                self.cluster.brokers()[broker].kill();
                return Ok(());
            }
            Fault::Network { loss, from, to } => (loss, from, to),
        };
        let chosen =
            |end: Option<usize>| (0..self.count).filter(move |it| end.is_none_or(|end| end == *it));
        for (from, to) in chosen(from).flat_map(|from| chosen(to).map(move |to| (from, to))) {
            if from != to {
                self.drop_packets(loss, from, to)?;
            }
            if from != to && loss == Loss::BothWays {
                self.drop_packets(loss, to, from)?;
            }
        }
        Ok(())
    }

    fn drop_packets(&self, loss: Loss, from: usize, to: usize) -> Result<(), String> {
        let port = self.cluster.peer_listener(to).rsplit(':').next();
        let which: &[&str] = match loss {
            Loss::BothWays | Loss::Packets => &[],
            Loss::Connections => &["-p", "tcp", "--dport", port.unwrap_or_default()],
            Loss::LargePackets => &["-m", "length", "--length", "1201:65535"],
        };
        let source = self.network.address(from).to_string();
        rule(
            to,
            &[&["-I", "INPUT", "-s", &source], which, &["-j", "DROP"]].concat(),
        )
    }

    pub(super) fn heal(&mut self) -> Result<(), String> {
        self.network.heal()?;
        let mut brokers = self.cluster.brokers().iter_mut();
        brokers.try_for_each(|it| {
            if it.has_process() {
                Ok(())
            } else {
                it.start_again()
            }
        })
    }

    /// Waits until all connections are direct, and all replicas are in sync and have their preferred leaders.
    pub(super) fn settle(&self) {
        self.ask("the cluster is healthy", async |client| {
            let admin = client.admin();
            for broker in admin.describe_cluster().await.ok()?.brokers {
                let network = admin.describe_network(broker.broker.id).await.ok()?;
                let is_whole = network.is_none_or(|it| it.broken.is_empty());
                (is_whole && !broker.is_fenced).then_some(())?;
            }
            admin.elect_preferred_leaders().await.ok()?;
            let topics = admin.list_topics().await.ok()?;
            let mut partitions = topics.iter().flat_map(|it| &it.partitions);
            let is_settled = partitions.all(|it| {
                it.in_sync.len() == it.replicas.len() && it.leader == it.replicas.first().copied()
            });
            is_settled.then_some(())
        });
    }
}
