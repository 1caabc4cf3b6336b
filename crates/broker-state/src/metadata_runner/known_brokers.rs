//! Which brokers this one connects to, at which addresses, and which of their processes it accepts. Pure.
//!
//! The brokers are those in the metadata and, as long as some of them are not registered yet, those that this one joined
//! or bootstrapped the cluster with. Their addresses are only hints, which handshakes and seeds correct. A broker that
//! has moved or is a copy uses no stored address until it has registered, because those may lead to its original.

use std::collections::BTreeMap;

use ottla_metadata::image::{BrokerRegistration, MetadataImage};
use ottla_protocol::NodeId;
use ottla_replication::transport::{BrokerAddress, BrokerIdentity, RegisteredStart};
use uuid::Uuid;

use super::{BootstrapState, PEER_LISTENER};

/// The number of addresses that are remembered beside those in the metadata.
const HINTS_MAX: usize = 1024;

/// The host and port of an inter-broker listener.
pub(super) type PeerAddress = (String, u16);

pub(super) struct KnownBrokers {
    me: BrokerAddress,
    identity: BrokerIdentity,
    /// `None` once all of its brokers have been registered in the metadata.
    pub(super) beginning: Option<BootstrapState>,
    committed: MetadataImage,
    /// The whole local log as it was at the start, until this process has registered. What is known to be committed
    /// lags behind it after a crash.
    pub(super) logged: Option<MetadataImage>,
    /// Whether the brokers in `logged` are peers while there is no committed one, whatever directory they have now.
    assumes_logged: bool,
    pub(super) uses_only_hints: bool,
    /// Addresses that handshakes and seeds have reported.
    hints: BTreeMap<NodeId, PeerAddress>,
}

/// What follows from [`KnownBrokers`].
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct PeerView {
    /// With this broker. The host is empty if the address is not known.
    pub(super) brokers: BTreeMap<i32, BrokerAddress>,
    pub(super) starts: BTreeMap<NodeId, RegisteredStart>,
    /// The brokers that one with another log directory may replace.
    pub(super) out_of_service: Vec<i32>,
}

impl KnownBrokers {
    /// `logged` is the state of the whole local metadata log.
    pub(super) fn new(
        me: BrokerAddress,
        identity: BrokerIdentity,
        beginning: Option<BootstrapState>,
        logged: MetadataImage,
        has_seeds: bool,
    ) -> KnownBrokers {
        let stored = logged.broker(me.node_id()).and_then(|it| address(it));
        let has_moved = stored.is_some_and(|(host, port)| host != me.host || port != me.port);
        KnownBrokers {
            uses_only_hints: has_moved && has_seeds || is_other_cluster(&logged, &identity),
            me,
            identity,
            beginning,
            committed: MetadataImage::default(),
            logged: Some(logged),
            assumes_logged: false,
            hints: BTreeMap::new(),
        }
    }

    /// The commit index is lost, and the leader can only tell it once all voters have responded.
    pub(super) fn assume_logged(&mut self) {
        self.assumes_logged = true;
    }

    /// `is_connected` tells whether a peer is reached at its present address.
    pub(super) fn set_committed(
        &mut self,
        image: &MetadataImage,
        is_connected: impl Fn(NodeId) -> bool,
    ) {
        // This includes brokers that have been unregistered since.
        let was_registered = |one: &BrokerAddress| image.was_ever_registered(one.node_id());
        self.beginning
            .take_if(|it| it.brokers.iter().all(was_registered));
        let own = image.broker(self.me.node_id());
        if own.is_some_and(|it| it.incarnation_id == self.identity.incarnation) {
            (self.logged, self.uses_only_hints) = (None, false);
        }
        let before = std::mem::replace(&mut self.committed, image.clone());
        self.hints.retain(|node, _| {
            let both = before.broker(*node).zip(image.broker(*node));
            is_connected(*node) || both.is_none_or(|(old, new)| address(old) == address(new))
        });
    }

    pub(super) fn set_hint(&mut self, node: NodeId, address: PeerAddress) {
        if self.hints.len() < HINTS_MAX || self.hints.contains_key(&node) {
            self.hints.insert(node, address);
        }
    }

    pub(super) fn has_hint(&self, node: NodeId) -> bool {
        self.hints.contains_key(&node)
    }

    pub(super) fn is_committed(&self, node: i32) -> bool {
        self.committed.broker(NodeId(node)).is_some()
    }

    pub(super) fn view(&self) -> PeerView {
        let image = &self.committed;
        let has_brokers = image.brokers().next().is_some();
        let initial = self.beginning.iter().flat_map(|it| it.brokers.clone());
        let mut brokers: BTreeMap<i32, BrokerAddress> =
            initial.map(|one| (one.node, one)).collect();
        let assumed = self
            .logged
            .iter()
            .filter(|_| self.assumes_logged && !has_brokers);
        let assumed = assumed
            .flat_map(MetadataImage::brokers)
            .map(|it| (it.id, Uuid::nil()));
        let registered = image.brokers().filter(|it| address(it).is_some());
        let registered = registered.filter_map(|it| Some((it.id, *it.directories.first()?)));
        for (NodeId(node), directory) in assumed.chain(registered) {
            let (host, port) = PeerAddress::default();
            brokers.insert(
                node,
                BrokerAddress {
                    node,
                    directory,
                    host,
                    port,
                },
            );
        }
        for broker in brokers.values_mut() {
            (broker.host, broker.port) = self.address_of(broker).unwrap_or_default();
        }
        brokers.insert(self.me.node, self.me.clone());
        let fenced = image.brokers().filter(|it| it.fenced).map(|it| it.id.0);
        // A founder that crashed before it had a log directory returns with another one, and nobody would fence it.
        let unregistered = brokers.keys().copied().filter(|node| {
            has_brokers && *node != self.me.node && !image.was_ever_registered(NodeId(*node))
        });
        let nodes = self
            .images()
            .flat_map(MetadataImage::brokers)
            .map(|it| it.id);
        PeerView {
            out_of_service: fenced.chain(unregistered).collect(),
            starts: nodes
                .filter_map(|node| Some((node, self.latest_start(node)?)))
                .collect(),
            brokers,
        }
    }

    /// The log directories that the metadata revokes. Every survivor has revoked them before the record was written.
    pub(super) fn revoked(&self) -> impl Iterator<Item = Uuid> {
        self.images()
            .flat_map(MetadataImage::revoked_directories)
            .copied()
    }

    fn images(&self) -> impl Iterator<Item = &MetadataImage> {
        std::iter::once(&self.committed).chain(&self.logged)
    }

    /// The latest registration of a broker, and whether it was made in this cluster and not in its original.
    fn latest(&self, node: NodeId) -> Option<(&BrokerRegistration, bool)> {
        let directories = self.committed.broker(node).map(|it| &it.directories);
        let found = self
            .images()
            .filter_map(|image| Some((image, &**image.broker(node)?)));
        // A change of the directory counts only once it is committed.
        let found =
            found.filter(|(_, it)| directories.is_none_or(|known| *known == it.directories));
        let (_, latest) =
            found.max_by_key(|(_, it)| (it.start_count, it.generation.map(|it| it.number)))?;
        let has_own_id = self
            .images()
            .any(|it| it.cluster_id() == Some(&*self.identity.cluster_id));
        let is_copied = !has_own_id || self.images().any(|image| image.is_from_original(latest));
        Some((latest, !is_copied))
    }

    /// `stored` has the address from the bootstrap, if there is one.
    fn address_of(&self, stored: &BrokerAddress) -> Option<PeerAddress> {
        if let Some(hint) = self.hints.get(&stored.node_id()) {
            return Some(hint.clone());
        }
        match self.latest(stored.node_id()) {
            _ if self.uses_only_hints => None,
            Some((latest, is_own)) => address(latest).filter(|_| is_own),
            None => Some((stored.host.clone(), stored.port)),
        }
    }

    fn latest_start(&self, node: NodeId) -> Option<RegisteredStart> {
        let (latest, is_own) = self.latest(node)?;
        // The copies of a cluster may have been taken at different times.
        Some(RegisteredStart {
            directory: *latest.directories.first()?,
            starts: if is_own { latest.start_count } else { 0 },
            incarnation: latest.incarnation_id,
            epoch: self
                .committed
                .broker(node)
                .map_or(latest.epoch, |it| it.epoch),
            generation: latest.generation.filter(|_| is_own),
        })
    }
}

/// Whether an image is that of the cluster from which this one is being copied.
pub(super) fn is_other_cluster(image: &MetadataImage, identity: &BrokerIdentity) -> bool {
    image
        .cluster_id()
        .is_some_and(|id| id != &*identity.cluster_id)
}

pub(super) fn address(broker: &BrokerRegistration) -> Option<PeerAddress> {
    let endpoint = broker.endpoint(PEER_LISTENER)?;
    Some((endpoint.host.clone(), endpoint.port))
}

#[cfg(test)]
mod tests {
    use ottla_metadata::record::{
        BrokerEndpoint, ClusterRecord, MetadataRecord, RegisterBrokerRecord, VoterPolicy,
    };
    use ottla_protocol::BrokerEpoch;
    use ottla_protocol::generation::Generation;

    use super::*;

    fn register(image: &mut MetadataImage, node: i32, host: &str, start: u64) {
        image.apply(&MetadataRecord::RegisterBroker(RegisterBrokerRecord {
            broker_id: NodeId(node),
            incarnation_id: Uuid::from_u128(start.into()),
            broker_epoch: BrokerEpoch(start.cast_signed()),
            endpoints: vec![BrokerEndpoint {
                name: PEER_LISTENER.to_owned(),
                host: host.to_owned(),
                port: 9093,
                security_protocol: 0,
            }],
            features: Vec::new(),
            rack: None,
            fenced: false,
            in_controlled_shutdown: false,
            log_dirs: vec![Uuid::from_u128(100 + u128::from(node.unsigned_abs()))],
            voter_policy: VoterPolicy::AsNeeded,
            start_count: start,
            record_level: 5,
            is_statically_cordoned: false,
            other_log_dirs: 0,
            replicas_max: 0,
            generation: Some(Generation {
                number: start,
                id: 7,
            }),
        }));
    }

    /// Cluster `c` with brokers 1 and 2 at `old-1` and `old-2`, in their first start.
    fn two_brokers() -> MetadataImage {
        let mut image = MetadataImage::default();
        image.apply(&MetadataRecord::Cluster(ClusterRecord {
            cluster_id: Some("c".to_owned()),
            next_group_id: None,
        }));
        register(&mut image, 1, "old-1", 1);
        register(&mut image, 2, "old-2", 1);
        image
    }

    /// The ninth start of broker 1, with everything in [`two_brokers`] committed.
    fn start(cluster: &str, host: &str, logged: MetadataImage, has_seeds: bool) -> KnownBrokers {
        let directory = Uuid::from_u128(101);
        let me = BrokerAddress {
            node: 1,
            directory,
            host: host.to_owned(),
            port: 9093,
        };
        let identity = BrokerIdentity {
            cluster_id: cluster.into(),
            node: NodeId(1),
            directory,
            starts: 9,
            incarnation: Uuid::from_u128(9),
        };
        let mut known = KnownBrokers::new(me, identity, None, logged, has_seeds);
        known.set_committed(&two_brokers(), |_| false);
        known
    }

    fn host_of_second(known: &KnownBrokers) -> String {
        known.view().brokers[&2].host.clone()
    }

    #[test]
    fn a_broker_that_has_moved_uses_no_stored_address_until_it_has_registered() {
        assert_eq!(
            host_of_second(&start("c", "old-1", two_brokers(), true)),
            "old-2"
        );
        assert_eq!(
            host_of_second(&start("c", "new-1", two_brokers(), false)),
            "old-2"
        );
        let mut moved = start("c", "new-1", two_brokers(), true);
        assert_eq!(host_of_second(&moved), "");
        let mut image = two_brokers();
        register(&mut image, 1, "new-1", 9);
        moved.set_committed(&image, |_| false);
        assert_eq!(host_of_second(&moved), "old-2");
    }

    #[test]
    fn a_hint_stays_until_an_unreachable_broker_registers_another_address() {
        let mut known = start("c", "old-1", two_brokers(), true);
        known.set_hint(NodeId(2), ("new-2".to_owned(), 9093));
        known.set_committed(&two_brokers(), |_| false);
        assert_eq!(host_of_second(&known), "new-2");
        let mut image = two_brokers();
        register(&mut image, 2, "newer-2", 2);
        known.set_committed(&image, |_| false);
        assert_eq!(host_of_second(&known), "newer-2");
    }

    #[test]
    fn a_generation_in_the_log_counts_before_it_is_known_to_be_committed() {
        let mut logged = two_brokers();
        register(&mut logged, 2, "old-2", 5);
        let start = start("c", "old-1", logged, true).view().starts[&NodeId(2)];
        assert_eq!((start.starts, start.generation.unwrap().number), (5, 5));
    }

    #[test]
    fn a_copy_ignores_the_addresses_and_generations_of_the_original() {
        let copy = start("drill", "old-1", two_brokers(), false);
        assert_eq!(host_of_second(&copy), "");
        let start = copy.view().starts[&NodeId(2)];
        assert_eq!((start.starts, start.generation), (0, None));
    }
}
