//! Keeps the connections to the other brokers in line with what is known of them, and asks the seeds for the addresses of
//! those that cannot be reached.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ottla_config::Address;
use ottla_metadata::image::{BrokerRegistration, MetadataImage};
use ottla_protocol::NodeId;
use ottla_replication::cluster::Cluster;
use ottla_replication::transport::{
    BrokerAddress, ClusterInfo, DiscoveryResponse, PeerBroker, PeerSecurity, RegisteredDirectory,
    discover,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::known_brokers::{KnownBrokers, PeerAddress, PeerView, address, is_other_cluster};

/// The pause between two rounds of requests to the seeds: for a broker that depends on them, and for any other.
const SEARCH_PAUSE: Duration = Duration::from_millis(250);
const IDLE_PAUSE: Duration = Duration::from_secs(2);

/// How a broker came to its cluster; needed until all these brokers are registered in the metadata. Saved in the log
/// directory as JSON, so the names of the fields must not change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapState {
    /// The broker bootstraps the cluster together with exactly these brokers.
    pub is_founder: bool,
    /// The brokers of the cluster.
    pub brokers: Vec<BrokerAddress>,
}

pub struct DiscoveryOptions {
    pub peers: Arc<Cluster>,
    pub security: Arc<PeerSecurity>,
    pub me: BrokerAddress,
    pub seeds: Vec<Address>,
}

/// See the module documentation.
pub struct PeerDiscovery {
    options: DiscoveryOptions,
    /// What is known, and what the connections were last set to. Lock order: before the locks of the cluster.
    state: Mutex<(KnownBrokers, PeerView)>,
}

impl PeerDiscovery {
    /// Begins to connect. `logged` is the state of the whole local metadata log, committed or not.
    pub fn new(
        options: DiscoveryOptions,
        beginning: Option<BootstrapState>,
        logged: MetadataImage,
    ) -> PeerDiscovery {
        let (me, identity) = (options.me.clone(), options.peers.identity().clone());
        let known = KnownBrokers::new(me, identity, beginning, logged, !options.seeds.is_empty());
        let discovery = PeerDiscovery {
            options,
            state: Mutex::new((known, PeerView::default())),
        };
        discovery.change(|_| {});
        discovery
    }

    /// Sets the state of the local log, if that could not be read at first.
    pub fn set_logged(&self, logged: MetadataImage) {
        self.change(|known| known.logged = Some(logged));
    }

    /// Connects to the brokers in the local log, whatever log directory they have now, until there is a committed image.
    pub fn assume_logged(&self) {
        self.change(KnownBrokers::assume_logged);
    }

    /// Connects to the brokers in a committed image.
    pub fn update(&self, image: &MetadataImage) {
        self.change(|known| known.set_committed(image, |node| self.options.peers.is_alive(node)));
    }

    /// Notes the addresses that brokers have given for themselves. A broker that responds stays where it is.
    pub(crate) fn learn_addresses(&self, mut addresses: BTreeMap<NodeId, PeerAddress>) {
        addresses.retain(|node, _| !self.options.peers.is_alive(*node));
        if !addresses.is_empty() {
            self.change(|known| {
                addresses
                    .into_iter()
                    .for_each(|(node, at)| known.set_hint(node, at))
            });
        }
    }

    /// Whether all brokers that this one joined or bootstrapped the cluster with have been registered in the metadata.
    pub fn is_bootstrapped(&self) -> bool {
        self.state.lock().0.beginning.is_none()
    }

    /// Whether the seeds name no other broker, so that this one could not rejoin with an empty disk.
    pub(crate) fn lacks_seeds(&self) -> bool {
        let me = &self.options.me;
        self.options.seeds.iter().all(|seed| is_at(me, seed))
    }

    pub(crate) fn address_of(&self, node: NodeId) -> Option<PeerAddress> {
        let broker = self.state.lock().1.brokers.get(&node.0).cloned()?;
        (!broker.host.is_empty()).then_some((broker.host, broker.port))
    }

    /// Whether a broker of `image` is running in this cluster, at its registered address or as a seed. It need not accept
    /// this broker's connections.
    pub(crate) async fn responds(
        &self,
        image: &MetadataImage,
        broker: &BrokerRegistration,
    ) -> bool {
        let is_original = is_other_cluster(image, self.options.peers.identity())
            || image.is_from_original(broker);
        let registered = address(broker).filter(|_| !is_original);
        let registered = registered.map(|(host, port)| Address { host, port });
        let addresses = self
            .options
            .seeds
            .iter()
            .cloned()
            .chain(registered)
            .collect();
        let found = self.ask(addresses).await;
        found
            .iter()
            .any(|(it, _)| broker.directories.contains(&it.directory))
    }

    /// Asks the seeds for addresses whenever a broker cannot be reached. Runs forever.
    pub(crate) async fn ask_seeds(&self) -> Infallible {
        loop {
            let (is_searching, brokers) = {
                let (known, view) = &*self.state.lock();
                (known.uses_only_hints, view.brokers.clone())
            };
            let DiscoveryOptions {
                peers, me, seeds, ..
            } = &self.options;
            let (reached, missing): (Vec<_>, Vec<_>) = brokers
                .values()
                .partition(|it| it.node == me.node || peers.is_alive(it.node_id()));
            // A seed that is reached knows the other addresses, which only a searching broker takes from it.
            let is_useful =
                |seed: &&Address| is_searching || !reached.iter().any(|it| is_at(it, seed));
            let useful = seeds
                .iter()
                .filter(|_| !missing.is_empty())
                .filter(is_useful);
            for (seed, others) in self.ask(useful.cloned().collect()).await {
                self.learn_addresses([(seed.node_id(), (seed.host, seed.port))].into());
                self.change(|known| {
                    for other in others {
                        if known.uses_only_hints && !known.has_hint(other.node_id()) {
                            known.set_hint(other.node_id(), (other.host, other.port));
                        }
                    }
                });
            }
            sleep(if is_searching {
                SEARCH_PAUSE
            } else {
                IDLE_PAUSE
            })
            .await;
        }
    }

    /// The brokers of this cluster that respond at these addresses, each with the brokers whose addresses it knows.
    async fn ask(&self, addresses: Vec<Address>) -> Vec<(BrokerAddress, Vec<BrokerAddress>)> {
        let security = &self.options.security;
        let requests: Vec<_> = addresses
            .iter()
            .map(|it| discover(security, &it.host, it.port))
            .collect();
        let own = &*self.options.peers.identity().cluster_id;
        let members = join_all(requests)
            .await
            .into_iter()
            .flatten()
            .filter_map(|found| {
                let cluster = found.cluster.filter(|it| it.cluster_id == own)?;
                Some((found.me, cluster.brokers))
            });
        members.collect()
    }

    /// Changes what is known, and the connections with it.
    fn change(&self, change: impl FnOnce(&mut KnownBrokers)) {
        let (known, published) = &mut *self.state.lock();
        let DiscoveryOptions {
            peers, me, seeds, ..
        } = &self.options;
        let was_bootstrapping = known.beginning.is_some();
        change(known);
        peers.admission().revoke(known.revoked());
        let view = known.view();
        if view == *published && was_bootstrapping == known.beginning.is_some() {
            return;
        }
        peers.admission().set_starts(view.starts.clone());
        peers.set_peers(view.brokers.values().map(|one| PeerBroker {
            node: one.node_id(),
            host: one.host.clone(),
            port: one.port,
            directory: (!one.directory.is_nil()).then_some(one.directory),
        }));
        let founding = known.beginning.iter().filter(|it| it.is_founder);
        let registrations = view.starts.iter().map(|(node, start)| RegisteredDirectory {
            node: node.0,
            directory: start.directory,
            epoch: start.epoch,
        });
        peers.set_discovery_response(DiscoveryResponse {
            me: me.clone(),
            seeds: seeds.iter().map(Address::to_string).collect(),
            cluster: Some(ClusterInfo {
                cluster_id: peers.identity().cluster_id.to_string(),
                brokers: view
                    .brokers
                    .values()
                    .filter(|it| !it.host.is_empty())
                    .cloned()
                    .collect(),
                founders: founding
                    .flat_map(|it| &it.brokers)
                    .map(|one| one.node)
                    .collect(),
                out_of_service: view.out_of_service.clone(),
                registrations: registrations
                    .filter(|it| known.is_committed(it.node))
                    .collect(),
            }),
        });
        *published = view;
    }
}

fn is_at(broker: &BrokerAddress, address: &Address) -> bool {
    broker.host == address.host && broker.port == address.port
}
