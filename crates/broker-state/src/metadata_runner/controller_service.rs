//! Requests that brokers forward to the leader of the metadata partition, which alone decides on
//! changes. A [`ControllerRequest`] and its response travel as JSON.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use ottla_metadata::machine::{MetadataInput, MetadataReply, MetadataStateMachine};
use ottla_network::metrics::{HistoryPoints, HistoryQuery, LargestValues, Metrics};
use ottla_protocol::{NodeId, Offset};
use ottla_replication::cluster::Cluster;
use ottla_replication::transport::{
    IncomingRequest, PeerError, PeerRequestHandler, PeerRequestKind, RemoteBroker, ResponseFuture,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::METADATA_GROUP_ID;
use super::load_report::LoadReporter;
use super::quorum::QuorumTracker;
use crate::context::BrokerContext;
use crate::dynamic_config::DynamicConfig;
use crate::groups::log_probes::LogProbe;
use crate::growth::{self, GrowthQuestion};
use crate::metadata_cache::MetadataCache;
use crate::recovery::{RecoveryService, SurvivorRequest};
use crate::shard::ShardHandle;
use crate::tiering::{BackupQuestion, answer_backup_question};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ControllerRequest {
    Change(MetadataInput),
    /// Who replicates the metadata, and how far.
    DescribeQuorum,
    /// The controller asks a broker for its [`super::load_report::LoadReport`].
    DescribeLoad,
    /// A broker asks another for the points of its charts.
    DescribeHistory(HistoryQuery),
    /// A broker asks another for the largest values of these metrics, for the first page of the console.
    DescribeLargest(Vec<String>),
    /// The console has received the confirmation of a preview that another broker has shown.
    ClosePreview(u64),
    /// A group coordinator asks the leader of partitions, for the lag metrics.
    ProbeLogs(Vec<LogProbe>),
    /// A broker with jobs asks for the wall clock of another.
    ReadClock,
    /// A broker tells the controller what tenants use, and gets its shares of their rates.
    ReportTenantUse(crate::tenants::UseReport),
    /// The broker that leads a recovery asks another.
    Recovery(SurvivorRequest),
    /// The controller asks a broker about a topic that grows.
    Growth(GrowthQuestion),
    /// The controller asks a broker about its backups, or is asked for a round of them.
    Backup(BackupQuestion),
}

/// A reply, and the end of the metadata log that an image has to cover to show its effect.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ControllerResponse {
    pub(super) end_offset: Offset,
    pub(super) reply: MetadataReply,
}

/// Answers the metadata requests of other brokers.
pub struct ControllerService {
    /// The metadata state machine on this broker.
    pub shard: ShardHandle<MetadataStateMachine>,
    pub metadata_cache: Arc<MetadataCache>,
    /// Topic defaults: those of the broker that decides apply.
    pub defaults: Arc<DynamicConfig>,
    pub quorum: Arc<QuorumTracker>,
    pub load_reporter: Arc<LoadReporter>,
    pub metrics: Arc<Metrics>,
    pub recovery: RecoveryService,
}

impl PeerRequestHandler for ControllerService {
    fn handle(&self, _from: &RemoteBroker, call: IncomingRequest) -> ResponseFuture {
        let input = match serde_json::from_slice(&call.body) {
            Ok(ControllerRequest::Change(input)) => input,
            Ok(ControllerRequest::DescribeQuorum) => {
                return std::future::ready(self.quorum()).boxed();
            }
            Ok(ControllerRequest::DescribeLoad) => {
                let reporter = Arc::clone(&self.load_reporter);
                let answer = async move {
                    let report = reporter.report().await.ok_or(PeerError::Unavailable)?;
                    serde_json::to_vec(&report)
                        .map(Bytes::from)
                        .map_err(|_| PeerError::Malformed)
                };
                return answer.boxed();
            }
            Ok(ControllerRequest::DescribeHistory(query)) => {
                return answered(&self.metrics.history.lock().query(&query));
            }
            Ok(ControllerRequest::DescribeLargest(metrics)) => {
                return answered(&self.metrics.history.lock().largest(&metrics));
            }
            Ok(ControllerRequest::ClosePreview(ticket)) => {
                let broker = self.load_reporter.broker();
                return answered(&broker.is_some_and(|it| it.statuses.previews.close(ticket)));
            }
            Ok(ControllerRequest::ReadClock) => {
                let now_ms = self
                    .load_reporter
                    .broker()
                    .map(|it| it.clock.now_ms().to_string().into());
                return std::future::ready(now_ms.ok_or(PeerError::Unavailable)).boxed();
            }
            Ok(ControllerRequest::ProbeLogs(probes)) => {
                let broker = self.load_reporter.broker();
                let answer = async move {
                    let broker = broker.ok_or(PeerError::Unavailable)?;
                    let logs = broker.groups.lag_meter.prober.probe_here(probes).await;
                    let encoded = serde_json::to_vec(&logs.ok_or(PeerError::Unavailable)?);
                    encoded.map(Bytes::from).map_err(|_| PeerError::Malformed)
                };
                return answer.boxed();
            }
            Ok(ControllerRequest::ReportTenantUse(report)) => {
                let broker = self.load_reporter.broker().ok_or(PeerError::Unavailable);
                return std::future::ready(broker.and_then(|it| it.answer_tenant_use(report)))
                    .boxed();
            }
            Ok(ControllerRequest::Growth(question)) => return self.growth(question),
            Ok(ControllerRequest::Backup(question)) => return self.backup(question),
            Ok(ControllerRequest::Recovery(request)) => {
                return self.recovery.handle_survivor_request(request);
            }
            Err(_) => return std::future::ready(Err(PeerError::Malformed)).boxed(),
        };
        let pending = self
            .shard
            .submit(input.with_defaults(&self.defaults.topic_defaults()));
        let metadata_cache = Arc::clone(&self.metadata_cache);
        let answer = async move {
            let reply = pending.await.map_err(|_| PeerError::Unavailable)?;
            let end_offset = metadata_cache.end_offset();
            let encoded = serde_json::to_vec(&ControllerResponse { end_offset, reply });
            Ok(Bytes::from(encoded.map_err(|_| PeerError::Malformed)?))
        };
        answer.boxed()
    }
}

impl ControllerService {
    fn growth(&self, question: GrowthQuestion) -> ResponseFuture {
        let broker = self.load_reporter.broker();
        Box::pin(async move {
            let answer = growth::answer(&broker.ok_or(PeerError::Unavailable)?, question).await;
            let encoded = serde_json::to_vec(&answer.ok_or(PeerError::Unavailable)?);
            encoded.map(Bytes::from).map_err(|_| PeerError::Malformed)
        })
    }

    fn backup(&self, question: BackupQuestion) -> ResponseFuture {
        let broker = self.load_reporter.broker();
        Box::pin(async move {
            let answer =
                answer_backup_question(&broker.ok_or(PeerError::Unavailable)?, question).await;
            let encoded = serde_json::to_vec(&answer.ok_or(PeerError::Unavailable)?);
            encoded.map(Bytes::from).map_err(|_| PeerError::Malformed)
        })
    }

    fn quorum(&self) -> Result<Bytes, PeerError> {
        let view = self.quorum.state().ok_or(PeerError::Unavailable)?;
        let encoded = serde_json::to_vec(&view);
        encoded.map(Bytes::from).map_err(|_| PeerError::Malformed)
    }
}

impl BrokerContext {
    /// What a broker's metrics were; `None` if it cannot be asked.
    pub async fn history_of(
        &self,
        node: NodeId,
        query: &HistoryQuery,
        wait_max: Duration,
    ) -> Option<Vec<HistoryPoints>> {
        if node == self.node_id {
            return Some(self.metrics.history.lock().query(query));
        }
        ask_peer(
            &self.peers,
            node,
            &ControllerRequest::DescribeHistory(query.clone()),
            wait_max,
        )
        .await
    }

    /// The largest values of these metrics on a broker; `None` if it cannot be asked.
    pub async fn largest_of(
        &self,
        node: NodeId,
        metrics: &[String],
        wait_max: Duration,
    ) -> Option<Vec<LargestValues>> {
        if node == self.node_id {
            return Some(self.metrics.history.lock().largest(metrics));
        }
        let request = ControllerRequest::DescribeLargest(metrics.to_vec());
        ask_peer(&self.peers, node, &request, wait_max).await
    }
}

fn answered(answer: &impl Serialize) -> ResponseFuture {
    let encoded = serde_json::to_vec(answer).map(Bytes::from);
    std::future::ready(encoded.map_err(|_| PeerError::Malformed)).boxed()
}

/// Returns `None` if the other broker fails or does not respond in time. A slow broker gets more than `wait_max`.
pub(crate) async fn ask_peer<T: DeserializeOwned>(
    peers: &Cluster,
    node: NodeId,
    request: &ControllerRequest,
    wait_max: Duration,
) -> Option<T> {
    let asked = peers.request(
        node,
        PeerRequestKind::Metadata,
        METADATA_GROUP_ID,
        encode_request(request),
    );
    let wait_max = peers.delays().at_least(wait_max);
    serde_json::from_slice(&timeout(wait_max, asked).await.ok()?.ok()?).ok()
}

pub(crate) fn encode_request(request: &ControllerRequest) -> Bytes {
    serde_json::to_vec(request)
        .expect("a question is made of texts, numbers and lists")
        .into()
}
