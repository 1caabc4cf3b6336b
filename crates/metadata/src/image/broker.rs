//! A registered broker, as recorded in the metadata log.

use ottla_protocol::BrokerEpoch;
use ottla_protocol::generation::Generation;
use ottla_protocol::types::NodeId;
use uuid::Uuid;

use crate::record::{BrokerEndpoint, FeatureRange, VoterPolicy};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRegistration {
    pub id: NodeId,
    /// The broker epoch: the offset of the registration record of this incarnation.
    pub epoch: BrokerEpoch,
    /// Identifies this start of the process.
    pub incarnation_id: Uuid,
    /// The advertised listeners.
    pub endpoints: Vec<BrokerEndpoint>,
    /// The feature levels that it supports.
    pub features: Vec<FeatureRange>,
    pub rack: Option<String>,
    pub directories: Vec<Uuid>,
    /// Whether it is fenced: it must not lead partitions or get replicas.
    pub fenced: bool,
    /// Whether it is shutting down.
    pub in_controlled_shutdown: bool,
    /// Whether it is a voter of the metadata partition.
    pub voter_policy: VoterPolicy,
    /// How often a broker was started on its log directory, including this start; 0 if unknown.
    pub start_count: u64,
    /// The newest record level that it reads.
    pub record_level: i16,
    /// Whether it was started with all its directories in `cordoned.log.dirs`.
    pub is_statically_cordoned: bool,
    /// How many log directories it has beside the registered one, which stands for all.
    pub other_log_dirs: u16,
    /// Its `ottla.replicas.max`; 0 if it is unknown.
    pub replicas_max: u32,
    /// The generation of its first log directory, unless the broker or the controller was too old to have one.
    pub generation: Option<Generation>,
}

impl BrokerRegistration {
    /// Whether it can get replicas and lead partitions.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Whether the node only votes on the metadata. Its only endpoint is the one for its peers, and it registers as
    /// cordoned, so that older programs give it no replicas.
    pub fn is_only_controller(&self) -> bool {
        self.is_statically_cordoned && self.endpoints.len() == 1
    }

    /// The advertised endpoint of the listener with this name.
    pub fn endpoint(&self, listener: &str) -> Option<&BrokerEndpoint> {
        let mut endpoints = self.endpoints.iter();
        let named = endpoints.find(|endpoint| endpoint.name == listener);
        named.or_else(|| self.endpoints.first().filter(|_| listener == HTTP_LISTENER))
    }
}

/// The name of the HTTP port where listeners have theirs: in `listener.name.http.ssl.…`, in metrics and in the audit log.
/// Its users reach all brokers, and know each by its first address.
pub const HTTP_LISTENER: &str = "HTTP";
