//! Finding out that a peer has got another log directory while this broker was away.
//!
//! A broker rejects a peer whose log directory is not the one in its own metadata. But that may be outdated, and
//! if the peer leads the metadata log, nobody else can bring it up to date. So the other brokers are asked: a
//! registration with a higher broker epoch was committed later.

use std::collections::BTreeMap;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use ottla_protocol::types::{BrokerEpoch, NodeId};
use parking_lot::Mutex;
use uuid::Uuid;

use super::discovery::RegisteredDirectory;
use super::endpoint::Endpoint;
use super::handshake::BrokerIdentity;

/// Registrations that other brokers have reported; at most one for each peer.
#[derive(Debug, Default)]
pub(super) struct ReplacedDirectories(Mutex<BTreeMap<NodeId, RegisteredDirectory>>);

impl Endpoint {
    /// The log directory of a peer, if another broker has a later registration of it than this one.
    pub(super) fn replaced_directory(&self, node: NodeId) -> Option<Uuid> {
        let reported = *self.replaced.0.lock().get(&node)?;
        let own = self.admission().latest_start(node).map(|it| it.epoch);
        (Some(reported.epoch) > own).then_some(reported.directory)
    }

    /// Asks all peers whether a broker that was just rejected has been registered with its log directory.
    pub(super) async fn look_for_registration(&self, rejected: &BrokerIdentity) {
        let peers = self.peers();
        let asked = peers.values().map(|peer| self.discover(peer));
        let mut responses: FuturesUnordered<_> = asked.collect();
        while let Some(response) = responses.next().await {
            let cluster = response.ok().and_then(|it| it.cluster);
            let cluster = cluster.filter(|it| *it.cluster_id == *self.me().cluster_id);
            let registration = cluster
                .into_iter()
                .flat_map(|it| it.registrations)
                .find(|it| {
                    it.node == rejected.node.0
                        && it.directory == rejected.directory
                        && Some(it.epoch) > self.latest_epoch(rejected.node)
                });
            if let Some(registration) = registration {
                let node = rejected.node;
                self.replaced.0.lock().insert(node, registration);
                tracing::info!(
                    %node,
                    "Accepting connections from a broker whose log directory was replaced while this broker \
                     was offline"
                );
                return;
            }
        }
    }

    fn latest_epoch(&self, node: NodeId) -> Option<BrokerEpoch> {
        let reported = self.replaced.0.lock().get(&node).map(|it| it.epoch);
        reported.max(self.admission().latest_start(node).map(|it| it.epoch))
    }
}
