//! Routes each decoded request to its handler.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::access::Reply;
use ottla_broker_state::client_quotas::QuotaClient;
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_config::HTTP_LISTENER;
use ottla_network::server::{
    ClientPeer, CompletedRequest, HandledRequest, HandlerReply, RequestHandler, ResponseAction,
    SignIn,
};
use ottla_platform::work::blocking;
use ottla_protocol::api::ApiKey;
use ottla_protocol::request::{Request, RequestHeader};
use ottla_protocol::response::Response;
use ottla_protocol::{ErrorCode, ErrorCodes};
use tokio::time::Instant;

use crate::audited_changes::AuditedChange;
use crate::handlers::{
    cluster, configs, groups, records, security, share, telemetry, topics, transactions,
};
use crate::observer::RequestObserver;

/// The requests that a broker which is out of touch still answers.
const LEADS_ELSEWHERE: [ApiKey; 3] = [
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::DescribeCluster,
];
/// The requests that a client sends to any broker, and repeats there until they succeed.
const ASKED_OF_ANY_BROKER: [ApiKey; 3] = [
    ApiKey::Metadata,
    ApiKey::FindCoordinator,
    ApiKey::InitProducerId,
];

/// Calls the handler of a request's API.
pub struct Dispatch {
    broker: Arc<BrokerContext>,
    observer: Arc<RequestObserver>,
}

impl Dispatch {
    /// Serves requests with this broker's components.
    pub(crate) fn new(broker: Arc<BrokerContext>, observer: Arc<RequestObserver>) -> Self {
        Dispatch { broker, observer }
    }

    fn note_failure(&self, request: HandledRequest<'_>, response: &mut Response) {
        let peer = request.peer;
        if let Response::Produce(response) = response {
            peer.failures.finish_produce(response);
            let image = self.broker.metadata_cache.current();
            self.observer
                .log_rejected_batches(request, response, &image);
            return;
        }
        // The clients inside a broker would only come back.
        if &*peer.listener == HTTP_LISTENER || self.broker.peers.has_controller() {
            return;
        }
        let is_unhelpful = ASKED_OF_ANY_BROKER.contains(&request.header.api.key)
            || response.has_error(ErrorCode::NotController);
        if is_unhelpful && self.broker.peers.is_cut_off() {
            peer.failures.send_elsewhere();
        } else if is_unhelpful {
            peer.failures.note_unhelpful_response();
        }
    }
}

impl RequestHandler for Dispatch {
    fn on_file_shortage(&self) {
        let directories = self.broker.storage.directories.clone();
        // This blocks: logs that are being written to have to be waited for.
        tokio::spawn(blocking(move || {
            directories.iter().for_each(|it| it.close_files())
        }));
    }

    #[expect(clippy::too_many_lines, reason = "one arm for each request")]
    fn handle(
        &self,
        peer: &Arc<ClientPeer>,
        header: &RequestHeader,
        request: Request,
    ) -> HandlerReply {
        let call = RequestContext {
            broker: &self.broker,
            peer,
            header,
        };
        if call.broker.was_unregistered() {
            return HandlerReply::Now(ResponseAction::CloseConnection);
        }
        if call
            .broker
            .metadata_cache
            .is_standby_listener(&peer.listener)
        {
            peer.failures.send_elsewhere();
            return cluster::api_versions::turn_away(&request);
        }
        // Its ACLs and users may be out of date. Its Metadata responses name only the other brokers.
        if call.broker.peers.is_out_of_touch() && !LEADS_ELSEWHERE.contains(&header.api.key) {
            peer.failures.send_elsewhere();
            return HandlerReply::Now(ResponseAction::CloseConnection);
        }
        // A client may ask for the versions before it has authenticated.
        if header.api.key != ApiKey::ApiVersions && self.sign_in_rejection(peer).is_some() {
            return HandlerReply::Now(ResponseAction::CloseConnection);
        }
        let is_audited = call.broker.security.audit.is_enabled();
        let change = is_audited
            .then(|| AuditedChange::of(&request, peer))
            .flatten();
        let reply: Reply = match request {
            Request::Produce(request) => records::produce::handle(call, request),
            Request::Fetch(request) => records::fetch::handle(call, request),
            Request::ListOffsets(request) => records::list_offsets::handle(call, request),
            Request::Metadata(request) => cluster::metadata::handle(call, request),
            Request::ApiVersions(request) => cluster::api_versions::handle(call, request),
            Request::SaslHandshake(request) => cluster::sasl::handshake(call, request),
            Request::SaslAuthenticate(request) => cluster::sasl::authenticate(call, request),
            Request::OffsetCommit(request) => groups::offset_commit::handle(call, request),
            Request::OffsetFetch(request) => groups::offset_fetch::handle(call, request),
            Request::FindCoordinator(request) => groups::find_coordinator::handle(call, request),
            Request::JoinGroup(request) => groups::join_group::handle(call, request),
            Request::Heartbeat(request) => groups::heartbeat::handle(call, request),
            Request::LeaveGroup(request) => groups::leave_group::handle(call, request),
            Request::SyncGroup(request) => groups::sync_group::handle(call, request),
            Request::DescribeGroups(request) => groups::describe_groups::handle(call, request),
            Request::ConsumerGroupHeartbeat(request) => {
                groups::consumer_heartbeat::handle(call, request)
            }
            Request::ConsumerGroupDescribe(request) => {
                groups::consumer_describe::handle(call, request)
            }
            Request::StreamsGroupHeartbeat(request) => {
                groups::streams_heartbeat::handle(call, request)
            }
            Request::StreamsGroupTopologyDescriptionUpdate(request) => {
                groups::streams_description_update::handle(call, request)
            }
            Request::StreamsGroupDescribe(request) => {
                groups::streams_describe::handle(call, request)
            }
            Request::ShareGroupHeartbeat(request) => share::heartbeat::handle(call, request),
            Request::ShareGroupDescribe(request) => share::describe::handle(call, request),
            Request::ShareFetch(request) => share::fetch::handle(call, request),
            Request::ShareAcknowledge(request) => share::acknowledge::handle(call, request),
            Request::InitializeShareGroupState(request) => share::state::initialize(call, request),
            Request::ReadShareGroupState(request) => share::state::read(call, request),
            Request::WriteShareGroupState(request) => share::state::write(call, request),
            Request::DeleteShareGroupState(request) => share::state::delete(call, request),
            Request::ReadShareGroupStateSummary(request) => share::state::summarize(call, request),
            Request::DescribeShareGroupOffsets(request) => {
                share::describe_offsets::handle(call, request)
            }
            Request::AlterShareGroupOffsets(request) => share::alter_offsets::handle(call, request),
            Request::DeleteShareGroupOffsets(request) => {
                share::delete_offsets::handle(call, request)
            }
            Request::ListGroups(request) => groups::list_groups::handle(call, request),
            Request::DeleteGroups(request) => groups::delete_groups::handle(call, request),
            Request::OffsetDelete(request) => groups::offset_delete::handle(call, request),
            Request::CreateTopics(request) => topics::create_topics::handle(call, request),
            Request::DeleteTopics(request) => topics::delete_topics::handle(call, request),
            Request::DeleteRecords(request) => records::delete_records::handle(call, request),
            Request::InitProducerId(request) => records::init_producer_id::handle(call, request),
            Request::AddPartitionsToTxn(request) => {
                transactions::add_partitions::handle(call, request)
            }
            Request::AddOffsetsToTxn(request) => transactions::add_offsets::handle(call, request),
            Request::EndTxn(request) => transactions::end::handle(call, request),
            Request::WriteTxnMarkers(request) => transactions::write_markers::handle(call, request),
            Request::TxnOffsetCommit(request) => groups::txn_offset_commit::handle(call, request),
            Request::DescribeProducers(request) => {
                records::describe_producers::handle(call, request)
            }
            Request::DescribeTransactions(request) => transactions::describe::handle(call, request),
            Request::ListTransactions(request) => transactions::list::handle(call, request),
            Request::UpdateFeatures(request) => cluster::update_features::handle(call, request),
            Request::OffsetForLeaderEpoch(request) => {
                records::offset_for_leader_epoch::handle(call, request)
            }
            Request::DescribeConfigs(request) => configs::describe_configs::handle(call, request),
            Request::AlterConfigs(request) => configs::alter_configs::handle(call, request),
            Request::DescribeLogDirs(request) if cluster::store_command::is_in(&request) => {
                cluster::store_command::handle(call, &request)
            }
            Request::DescribeLogDirs(request) => cluster::describe_log_dirs::handle(call, request),
            Request::CreatePartitions(request) => topics::create_partitions::handle(call, request),
            Request::IncrementalAlterConfigs(request) => {
                configs::incremental_alter_configs::handle(call, request)
            }
            Request::ElectLeaders(request) => topics::elect_leaders::handle(call, request),
            Request::AlterPartitionReassignments(request) => {
                topics::alter_partition_reassignments::handle(call, request)
            }
            Request::ListPartitionReassignments(request) => {
                topics::list_partition_reassignments::handle(call, request)
            }
            Request::DescribeAcls(request) => security::describe_acls::handle(call, request),
            Request::CreateAcls(request) => security::create_acls::handle(call, request),
            Request::DeleteAcls(request) => security::delete_acls::handle(call, request),
            Request::DescribeClientQuotas(request) => {
                security::describe_client_quotas::handle(call, request)
            }
            Request::AlterClientQuotas(request) => {
                security::alter_client_quotas::handle(call, request)
            }
            Request::DescribeUserScramCredentials(request) => {
                security::describe_user_scram_credentials::handle(call, request)
            }
            Request::CreateDelegationToken(request) => {
                security::create_delegation_token::handle(call, request)
            }
            Request::RenewDelegationToken(request) => {
                security::renew_delegation_token::handle(call, request)
            }
            Request::ExpireDelegationToken(request) => {
                security::expire_delegation_token::handle(call, request)
            }
            Request::DescribeDelegationToken(request) => {
                security::describe_delegation_token::handle(call, request)
            }
            Request::AlterUserScramCredentials(request) => {
                security::alter_user_scram_credentials::handle(call, request)
            }
            Request::DescribeQuorum(request) => cluster::describe_quorum::handle(call, request),
            Request::UnregisterController(request) => {
                cluster::unregister_controller::handle(call, request)
            }
            Request::GetTelemetrySubscriptions(request) => {
                telemetry::get_subscriptions::handle(call, request)
            }
            Request::PushTelemetry(request) => telemetry::push::handle(call, request),
            Request::AlterReplicaLogDirs(request) => {
                cluster::alter_replica_log_dirs::handle(call, request)
            }
            Request::UnregisterBroker(request) => cluster::unregister_broker::handle(call, request),
            Request::AddRaftVoter(request) => cluster::voters::add(call, request),
            Request::RemoveRaftVoter(request) => cluster::voters::remove(call, request),
            Request::DescribeCluster(request) => cluster::describe_cluster::handle(call, request),
            Request::ListConfigResources(request) => {
                configs::list_config_resources::handle(call, request)
            }
            Request::DescribeTopicPartitions(request) => {
                cluster::describe_topic_partitions::handle(call, request)
            }
        };
        match change {
            None => reply.into(),
            Some(change) => change.log_outcome(&self.broker, peer, header, reply.into()),
        }
    }

    fn on_close(&self, peer: &ClientPeer) {
        self.broker.clients.telemetry.disconnect(peer.connection_id);
        // A shutdown is no failure of the deliveries that are under way.
        if !self.broker.fetches.purgatory.is_stopped() {
            self.broker.share.manager.disconnect(peer.connection_id);
        }
    }

    fn sign_in_rejection(&self, peer: &ClientPeer) -> Option<String> {
        self.broker
            .has_tenants()
            .then(|| self.broker.tenant_rejection(peer))?
    }

    fn on_sign_in(&self, peer: &ClientPeer, sign_in: &SignIn<'_>) {
        self.broker.security.audit.sign_in(peer, sign_in);
    }

    fn must_wait(&self, request: &Request, arrived: Instant) -> bool {
        matches!(request, Request::Produce(it) if records::backlog::must_wait(&self.broker, it, || arrived.elapsed()))
    }

    fn on_request(&self, peer: &ClientPeer, header: &RequestHeader, bytes: usize) -> Duration {
        let (broker, mut throttled) = (&self.broker, Duration::ZERO);
        if header.api.key == ApiKey::Produce && broker.clients.quotas.are_set() {
            throttled = broker
                .clients
                .quotas
                .count_produced(QuotaClient::new(peer, header), bytes);
        }
        if header.api.key == ApiKey::Produce && broker.has_tenants() {
            throttled = throttled.max(broker.count_for_tenant(peer, bytes));
        }
        throttled
    }

    fn on_response(&self, request: HandledRequest<'_>, response: &mut Response) -> Duration {
        let requests = &self.broker.metrics.requests;
        let mut has_error = false;
        response.for_each_error(|code| {
            has_error = true;
            requests.error(request.header.api.key.code(), code);
        });
        if has_error {
            self.note_failure(request, response);
        }
        let mut throttled = Duration::ZERO;
        if self.broker.has_tenants() {
            throttled = self.broker.count_response_for_tenant(request, response);
        }
        if !self.broker.clients.quotas.are_set() {
            return throttled;
        }
        throttled = throttled.max(self.broker.clients.quotas.count_response(request, response));
        // The handler has set it if a quota of the whole cluster is used up.
        let by_handler_ms = response
            .throttle_time_ms()
            .map_or(0, |ms| ms.unsigned_abs());
        throttled.max(Duration::from_millis(by_handler_ms.into()))
    }

    fn on_completed(&self, request: &CompletedRequest<'_>) {
        self.observer.observe(request);
    }

    fn needs_work_time(&self) -> bool {
        self.broker.clients.quotas.are_set() || self.broker.clients.tenants.limits_request_time()
    }

    fn connection_rate(&self, address: IpAddr) -> Option<f64> {
        if !self.broker.clients.quotas.are_set() {
            return None;
        }
        let image = self.broker.metadata_cache.current();
        let address = address.to_canonical().to_string();
        image.client_quotas().connection_rate(&address)
    }
}
