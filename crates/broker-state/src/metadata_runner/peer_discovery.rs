//! Which brokers this one connects to: those in the metadata and, as long as some of them are not registered yet, the
//! brokers that it joined or bootstrapped the cluster with.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_metadata::image::{BrokerRegistration, MetadataImage};
use ottla_protocol::NodeId;
use ottla_replication::cluster::Cluster;
use ottla_replication::transport::{
    BrokerAddress, BrokerGeneration, ClusterInfo, DiscoveryResponse, PeerBroker,
    RegisteredDirectory,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::PEER_LISTENER;

/// How a broker came to its cluster; needed until all these brokers are registered in the metadata. Saved in the log
/// directory as JSON, so the names of the fields must not change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapState {
    /// The broker bootstraps the cluster together with exactly these brokers.
    pub is_founder: bool,
    /// The brokers of the cluster.
    pub brokers: Vec<BrokerAddress>,
}

/// Keeps the peer connections up to date with the metadata.
pub struct PeerDiscovery {
    peers: Arc<Cluster>,
    me: BrokerAddress,
    seeds: Vec<String>,
    cluster_id: String,
    state: Mutex<KnownBrokers>,
}

struct KnownBrokers {
    /// `None` once all of its brokers have been registered in the metadata.
    beginning: Option<BootstrapState>,
    /// See [`PeerDiscovery::assume`].
    assumed: Vec<BrokerAddress>,
    known: BTreeMap<i32, BrokerAddress>,
    runs: BTreeMap<NodeId, BrokerGeneration>,
    out_of_service: Vec<i32>,
}

impl PeerDiscovery {
    /// Connects to the brokers that it joined or bootstrapped the cluster with.
    pub fn new(
        peers: Arc<Cluster>,
        me: BrokerAddress,
        seeds: Vec<String>,
        cluster_id: String,
        beginning: Option<BootstrapState>,
    ) -> PeerDiscovery {
        let meeting = PeerDiscovery {
            peers,
            me,
            seeds,
            cluster_id,
            state: Mutex::new(KnownBrokers {
                beginning,
                assumed: Vec::new(),
                known: BTreeMap::new(),
                runs: BTreeMap::new(),
                out_of_service: Vec::new(),
            }),
        };
        meeting.update(&MetadataImage::default());
        meeting
    }

    /// Connects to the brokers of an image that may be outdated, whatever log directory they have now, until
    /// there is a committed one.
    pub fn assume(&self, image: &MetadataImage) {
        let anywhere = |broker: BrokerAddress| BrokerAddress {
            directory: Uuid::nil(),
            ..broker
        };
        let brokers = image.brokers().filter_map(|it| contact(it));
        self.state.lock().assumed = brokers.map(anywhere).collect();
        self.update(&MetadataImage::default());
    }

    /// Connects to the brokers in a metadata image.
    pub fn update(&self, image: &MetadataImage) {
        let mut state = self.state.lock();
        if state
            .beginning
            .as_ref()
            .is_some_and(|it| is_complete(it, image))
        {
            state.beginning = None;
        }
        let initial_brokers = state.beginning.iter().flat_map(|it| it.brokers.clone());
        let mut known: BTreeMap<i32, BrokerAddress> =
            initial_brokers.map(|one| (one.node, one)).collect();
        if image.brokers().next().is_some() {
            state.assumed.clear();
        }
        known.extend(state.assumed.iter().map(|one| (one.node, one.clone())));
        known.extend(
            image
                .brokers()
                .filter_map(|one| Some((one.id.0, contact(one)?))),
        );
        known.insert(self.me.node, self.me.clone());
        let fenced = image.brokers().filter(|broker| broker.fenced);
        // A founder that crashed before it had a log directory returns with another one, and nobody would fence it.
        let unregistered = known.keys().copied().filter(|node| {
            image.brokers().next().is_some()
                && *node != self.me.node
                && !image.was_ever_registered(NodeId(*node))
        });
        let out_of_service: Vec<i32> = fenced
            .map(|broker| broker.id.0)
            .chain(unregistered)
            .collect();
        let runs: BTreeMap<NodeId, BrokerGeneration> = image.brokers().filter_map(run).collect();
        if state.known == known && state.out_of_service == out_of_service && state.runs == runs {
            return;
        }
        self.peers.set_generations(runs.clone());
        self.peers.set_peers(known.values().map(|one| PeerBroker {
            node: one.node_id(),
            host: one.host.clone(),
            port: one.port,
            directory: (!one.directory.is_nil()).then_some(one.directory),
        }));
        let founding = state.beginning.as_ref().filter(|it| it.is_founder);
        let founders = founding.iter().flat_map(|it| &it.brokers);
        self.peers.set_discovery_response(DiscoveryResponse {
            me: self.me.clone(),
            seeds: self.seeds.clone(),
            cluster: Some(ClusterInfo {
                cluster_id: self.cluster_id.clone(),
                brokers: known.values().cloned().collect(),
                founders: founders.map(|one| one.node).collect(),
                out_of_service: out_of_service.clone(),
                registrations: runs.iter().map(registered_directory).collect(),
            }),
        });
        state.known = known;
        state.runs = runs;
        state.out_of_service = out_of_service;
    }

    /// Whether all brokers that this one joined or bootstrapped the cluster with have been registered in the metadata.
    pub fn is_bootstrapped(&self) -> bool {
        self.state.lock().beginning.is_none()
    }
}

fn is_complete(beginning: &BootstrapState, image: &MetadataImage) -> bool {
    // This includes brokers that have been unregistered since.
    let was_registered = |one: &BrokerAddress| image.was_ever_registered(NodeId(one.node));
    beginning.brokers.iter().all(was_registered)
}

/// The latest start of a broker that is in the metadata.
fn run(broker: &Arc<BrokerRegistration>) -> Option<(NodeId, BrokerGeneration)> {
    let run = BrokerGeneration {
        directory: *broker.directories.first()?,
        starts: broker.start_count,
        incarnation: broker.incarnation_id,
        epoch: broker.epoch,
    };
    Some((broker.id, run))
}

fn registered_directory((node, run): (&NodeId, &BrokerGeneration)) -> RegisteredDirectory {
    RegisteredDirectory {
        node: node.0,
        directory: run.directory,
        epoch: run.epoch,
    }
}

fn contact(broker: &BrokerRegistration) -> Option<BrokerAddress> {
    let endpoint = broker.endpoint(PEER_LISTENER)?;
    Some(BrokerAddress {
        node: broker.id.0,
        directory: *broker.directories.first()?,
        host: endpoint.host.clone(),
        port: endpoint.port,
    })
}
