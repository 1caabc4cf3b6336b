//! What the parts of recovery share, and the requests that other brokers and commands send to them.

use std::fmt;
use std::io;
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use ottla_config::Config;
use ottla_group_coordinator::operations::PartitionEnds;
use ottla_platform::clock::Clock;
use ottla_platform::seed::Random;
use ottla_protocol::NodeId;
use ottla_replication::cluster::Cluster;
use ottla_replication::transport::{OperatorHandler, PeerError, PeerRequestKind, ResponseFuture};
use ottla_replication::{Partition, RaftGroups, ReplicaSummary};
use ottla_storage::{Log, PartitionIdentity};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::consequences::find_groups_beyond;
use super::monitor::Observations;
use super::readers::lower_here;
use super::{MajorityResponse, SavedDirectoryState};
use crate::context::BrokerContext;
use crate::metadata_cache::MetadataCache;
use crate::metadata_runner::{
    ControllerRequest, METADATA_GROUP_ID, MetadataHandle, PeerDiscovery, encode_request,
};
use crate::partitions::PartitionId;
use crate::tiering::TieredStorage;

/// The components that recovery works with. They all exist before the broker has registered.
pub struct RecoveryParts {
    pub config: Arc<Config>,
    pub clock: Arc<dyn Clock>,
    pub state: Arc<SavedDirectoryState>,
    pub peers: Arc<Cluster>,
    pub discovery: Arc<PeerDiscovery>,
    pub groups: RaftGroups,
    /// The metadata partition.
    pub partition: Partition,
    pub metadata: MetadataHandle,
    pub metadata_cache: Arc<MetadataCache>,
    pub tiering: Option<Arc<TieredStorage>>,
}

/// See the documentation of the parent module.
pub struct Recovery {
    pub(super) parts: RecoveryParts,
    pub(super) me: NodeId,
    /// It is set when the coordinators have started.
    broker: OnceLock<Weak<BrokerContext>>,
    /// The lock is held for a single draw.
    pub(super) random: Mutex<Random>,
    /// Lock order: nothing else is locked while it is held.
    pub(super) observations: Mutex<Observations>,
    /// Held while `ottla recover majority` is handled.
    pub(super) recovering: tokio::sync::Mutex<()>,
}

/// What the broker that leads a recovery asks of the others. It travels as JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum SurvivorRequest {
    /// The response has an item for each log, in the same order.
    DescribeLogs(Vec<LogName>),
    /// Rejects these log directories from now on, also after a restart. The response is empty.
    Revoke(Vec<Uuid>),
    /// The response lists the committed offsets in this partition of the offsets topic that are beyond these ends.
    FindGroupsBeyond(LogName, PartitionEnds),
    /// The coordinator of this partition lowers the offsets of its groups to these ends. The response is empty.
    LowerOffsets(PartitionId, PartitionEnds),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LogName {
    pub(super) topic: String,
    pub(super) topic_id: Uuid,
    pub(super) partition: i32,
    /// For a witness, with [`PartitionIdentity::WITNESS_BIT`].
    pub(super) group_id: u64,
}

/// A log, `None` if the broker does not have it, or why it cannot be read.
pub(super) type DescribedLog = Result<Option<ReplicaSummary>, String>;

/// Passes requests on to the [`Recovery`], once that exists.
#[derive(Clone, Default)]
pub struct RecoveryService(Arc<OnceLock<Weak<Recovery>>>);

impl Recovery {
    /// Handles the requests of `service` from now on.
    pub fn start(parts: RecoveryParts, random: Random, service: &RecoveryService) -> Arc<Recovery> {
        let recovery = Arc::new(Recovery {
            me: parts.config.node_id,
            parts,
            broker: OnceLock::new(),
            random: Mutex::new(random),
            observations: Mutex::default(),
            recovering: tokio::sync::Mutex::default(),
        });
        service.0.get_or_init(|| Arc::downgrade(&recovery));
        let handler = Box::new(service.clone());
        recovery.parts.peers.set_operator_handler(Some(handler));
        recovery
    }

    /// Lets recoveries reach the coordinators of this broker.
    pub fn attach(&self, broker: &Arc<BrokerContext>) {
        self.broker.get_or_init(|| Arc::downgrade(broker));
    }

    /// Sends a request to a broker, which may be this one. An error names the broker.
    pub(super) async fn ask<T: DeserializeOwned>(
        &self,
        node: NodeId,
        request: SurvivorRequest,
    ) -> Result<T, String> {
        let response = if node == self.me {
            Ok(self.respond(request).await)
        } else {
            let request = encode_request(&ControllerRequest::Recovery(request));
            let (peers, kind) = (&self.parts.peers, PeerRequestKind::Metadata);
            peers.request(node, kind, METADATA_GROUP_ID, request).await
        };
        match response {
            Ok(json) => serde_json::from_slice(&json)
                .unwrap_or_else(|_| Err(format!("broker {node} sent an invalid response"))),
            Err(error) => Err(format!("broker {node} does not respond ({error})")),
        }
    }

    /// Returns the JSON of a `Result`.
    async fn respond(&self, request: SurvivorRequest) -> Bytes {
        Bytes::from(match request {
            SurvivorRequest::DescribeLogs(names) => {
                let mut described = Vec::with_capacity(names.len());
                for name in names {
                    described.push(self.inspect(name, ReplicaSummary::of).await);
                }
                to_json(&Ok::<_, String>(described))
            }
            SurvivorRequest::Revoke(directories) => to_json(&self.revoke(directories).await),
            SurvivorRequest::FindGroupsBeyond(name, ends) => {
                let found = self.inspect(name, move |log| find_groups_beyond(log, &ends));
                to_json(&found.await.map(Option::unwrap_or_default))
            }
            SurvivorRequest::LowerOffsets(id, ends) => {
                let broker = self.broker.get().and_then(Weak::upgrade);
                to_json(&Box::pin(lower_here(broker, id, ends)).await)
            }
        })
    }

    async fn revoke(&self, directories: Vec<Uuid>) -> Result<(), String> {
        let saving = self.parts.state.update(|it| it.revoked.extend(directories));
        let saved = saving.await.map_err(|error| {
            format!(
                "broker {} cannot write to its log directory ({error})",
                self.me
            )
        })?;
        self.parts.peers.admission().revoke(saved.revoked);
        Ok(())
    }

    /// `None` if this broker does not have the log.
    async fn inspect<T: Send + 'static>(
        &self,
        name: LogName,
        read: impl FnOnce(&Log) -> io::Result<T> + Send + 'static,
    ) -> Result<Option<T>, String> {
        let identity = PartitionIdentity {
            topic_id: name.topic_id,
            partition: name.partition,
            group_id: name.group_id,
        };
        let found = self.parts.groups.inspect(&name.topic, identity, read).await;
        found.map_err(|error| format!("broker {} cannot read its replica ({error})", self.me))
    }
}

impl RecoveryService {
    fn recovery(&self) -> Option<Arc<Recovery>> {
        self.0.get()?.upgrade()
    }

    pub(crate) fn handle_survivor_request(&self, request: SurvivorRequest) -> ResponseFuture {
        let recovery = self.recovery();
        let responding = async move {
            let recovery = recovery.ok_or(PeerError::Unavailable)?;
            Ok(recovery.respond(request).await)
        };
        responding.boxed()
    }
}

impl OperatorHandler for RecoveryService {
    fn handle(&self, request: &[u8]) -> BoxFuture<'static, Vec<u8>> {
        let (recovery, request) = (self.recovery(), serde_json::from_slice(request));
        let responding = async move {
            let outcome = match (recovery, request) {
                (Some(recovery), Ok(request)) => recovery.recover_majority(request).await,
                (None, _) => Err("the broker is shutting down".to_owned()),
                (_, Err(_)) => Err("the broker does not support this request".to_owned()),
            };
            to_json(&outcome.unwrap_or_else(MajorityResponse::Failed))
        };
        responding.boxed()
    }
}

impl fmt::Debug for RecoveryService {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("RecoveryService")
    }
}

fn to_json(response: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(response).expect("a response is made of texts, numbers and lists")
}
