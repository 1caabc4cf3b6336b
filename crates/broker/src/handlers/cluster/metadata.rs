//! Metadata: brokers, topics, and the leaders of partitions.
//!
//! | requested topics | result | versions |
//! |---|---|---|
//! | null | all topics, but those that a link has set aside only with [`SET_ASIDE_TAG`] | 1+ |
//! | none | all topics in version 0, otherwise none | |
//! | by name | these; missing ones are created if both request and broker allow it | all |
//! | by id | these; if any topic has an id, names are ignored | 12+ |

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, ListedTopic, MetadataView, RequestContext};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_metadata::topic_name::{TopicName, is_internal};
use ottla_network::server::{ClientPeer, ResponseAction, TopicUse};
use ottla_protocol::extensions::links::SET_ASIDE_TAG;
use ottla_protocol::messages::metadata_request::MetadataRequestTopic;
use ottla_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use ottla_protocol::messages::{Encodable, MetadataRequest, MetadataResponse, StrBytes};
use ottla_protocol::request::RequestHeader;
use ottla_protocol::{ErrorCode, ErrorCodes, TopicId};
use parking_lot::Mutex;

use super::cluster_view;
use crate::handlers::topics::auto_create;

/// First version that lists all replicas; before, only reachable ones.
const FIRST_WITH_ALL_REPLICAS: i16 = 1;
/// First version whose response begins with a throttle time.
const FIRST_WITH_THROTTLE_TIME: i16 = 3;
/// First version whose clients understand LISTENER_NOT_FOUND.
const FIRST_WITH_LISTENER_NOT_FOUND: i16 = 6;
/// First version that can return authorized operations.
const FIRST_WITH_OPERATIONS: i16 = 8;
/// Last version that can return the authorized operations on the cluster.
const LAST_WITH_CLUSTER_OPERATIONS: i16 = 10;
/// First version with topic ids, in which names may be null.
const FIRST_WITH_TOPIC_IDS: i16 = 12;
/// First version whose request says whether topics may be created; before, they may.
const FIRST_WITH_CREATION_CHOICE: i16 = 4;
/// Listing so many partitions keeps a network thread for about two milliseconds.
const PARTITIONS_LISTED_INLINE_MAX: usize = 1_000;

pub(crate) fn handle(call: RequestContext<'_>, request: MetadataRequest) -> Reply {
    if let Err(code) = check(call, &request) {
        return Access::open(Open::Rejection).now(rejected(request, code));
    }
    let query = MetadataQuery::of(call, &request);
    let image = call.metadata_image();
    let (may_create, missing) = query.to_create(call, &image);
    if missing.is_empty() && query.partition_count(&image) > PARTITIONS_LISTED_INLINE_MAX {
        return may_create.act_later(list_many_partitions(call, query));
    } else if missing.is_empty() {
        let (access, response) = respond(call, &query);
        return access.now(response);
    }
    let (broker, peer) = (Arc::clone(call.broker), Arc::clone(call.peer));
    let header = call.header.clone();
    let creation = auto_create(call, missing);
    may_create.later(async move {
        creation.await;
        let call = RequestContext {
            broker: &broker,
            peer: &peer,
            header: &header,
        };
        let (_, response) = respond(call, &query);
        response
    })
}

/// A request whose response is built on another thread.
struct LargeRequest {
    broker: Arc<BrokerContext>,
    peer: Arc<ClientPeer>,
    header: RequestHeader,
    query: MetadataQuery,
    work_time: Mutex<Duration>,
}

impl LargeRequest {
    /// Does work for which the client's quota is charged.
    fn work<T>(&self, work: impl FnOnce(RequestContext<'_>, &MetadataQuery) -> T) -> T {
        let call = RequestContext {
            broker: &self.broker,
            peer: &self.peer,
            header: &self.header,
        };
        let started = self.broker.clock.monotonic();
        let result = work(call, &self.query);
        *self.work_time.lock() += self.broker.clock.monotonic().saturating_sub(started);
        result
    }
}

fn list_many_partitions(
    call: RequestContext<'_>,
    query: MetadataQuery,
) -> impl Future<Output = ResponseAction> + use<> {
    let request = Arc::new(LargeRequest {
        broker: Arc::clone(call.broker),
        peer: Arc::clone(call.peer),
        header: call.header.clone(),
        query,
        work_time: Mutex::default(),
    });
    let (viewed, built) = (Arc::clone(&request), Arc::clone(&request));
    let view = move || viewed.work(view_of);
    let build = move |view: &MetadataView| built.work(|call, query| encode(call, query, view));
    async move {
        let memory = &request
            .broker
            .storage
            .directories
            .first()
            .memory()
            .responses;
        let shared = &request.broker.clients.all_metadata;
        let action = shared
            .get(memory, view, build)
            .await
            .map(|it| ResponseAction::SendBuilt {
                body: it.body,
                has_throttle_time: request.header.version >= FIRST_WITH_THROTTLE_TIME,
                summary: MetadataResponse::default()
                    .with_error_code(it.error_code)
                    .into(),
                work_time: *request.work_time.lock(),
            });
        action.unwrap_or(ResponseAction::CloseConnection)
    }
}

fn view_of(call: RequestContext<'_>, query: &MetadataQuery) -> MetadataView {
    let image = call.metadata_image();
    let is_personal = query.cluster_operations || query.topic_operations;
    MetadataView {
        version: call.version(),
        listener: Arc::clone(&call.peer.listener),
        controller: cluster_view::controller(call, &cluster_view::brokers(call, &image, false)).0,
        topics: topics(call, &image, query).1,
        connection: is_personal.then_some(call.peer.connection_id),
    }
}

/// Returns the body of the response, and its first error code.
fn encode(
    call: RequestContext<'_>,
    query: &MetadataQuery,
    view: &MetadataView,
) -> Option<(Vec<u8>, i16)> {
    let response = response(call, &call.metadata_image(), query, &view.topics);
    let (mut body, mut first_error) = (Vec::new(), None);
    response.encode(&mut body, view.version).ok()?;
    body.shrink_to_fit();
    response.for_each_error(|code| first_error = first_error.or(Some(code)));
    Some((body, first_error.unwrap_or(0)))
}

/// Null names and topic ids are valid only in versions that have them; each topic needs one of the two.
fn check(call: RequestContext<'_>, request: &MetadataRequest) -> Result<(), ErrorCode> {
    let by_id = call.version() >= FIRST_WITH_TOPIC_IDS;
    let is_valid = |topic: &MetadataRequestTopic| match (&topic.name, topic.topic_id.is_nil()) {
        (Some(_), true) => true,
        (_, false) => by_id,
        (None, true) => false,
    };
    let mut topics = request.topics.iter().flatten();
    if topics.all(is_valid) {
        Ok(())
    } else {
        Err(ErrorCode::InvalidRequest)
    }
}

/// Rejects the whole request: each topic gets the error.
fn rejected(request: MetadataRequest, code: ErrorCode) -> MetadataResponse {
    let topics = request.topics.unwrap_or_default().into_iter().map(|topic| {
        let name = topic.name.unwrap_or_else(|| StrBytes::new().into());
        MetadataResponseTopic::default()
            .with_error_code(code.code())
            .with_name(Some(name))
            .with_topic_id(topic.topic_id)
    });
    MetadataResponse::default()
        .with_topics(topics.collect())
        .with_error_code(code.code())
}

struct MetadataQuery {
    topics: RequestedTopics,
    may_create: bool,
    cluster_operations: bool,
    topic_operations: bool,
    /// Most consumers match their patterns against the list of all topics, so it usually lacks these.
    lists_set_aside: bool,
}

enum RequestedTopics {
    All,
    Named(BTreeSet<String>),
    Identified(BTreeSet<TopicId>),
}

impl MetadataQuery {
    fn of(call: RequestContext<'_>, request: &MetadataRequest) -> MetadataQuery {
        let version = call.version();
        let may_create = version < FIRST_WITH_CREATION_CHOICE || request.allow_auto_topic_creation;
        MetadataQuery {
            topics: RequestedTopics::of(version, request),
            may_create: may_create
                && call.broker.config.topics.auto_create
                && !call.broker.peers.is_out_of_touch(),
            cluster_operations: request.include_cluster_authorized_operations,
            topic_operations: request.include_topic_authorized_operations,
            lists_set_aside: request.unknown_tagged_fields.contains_key(&SET_ASIDE_TAG),
        }
    }

    /// The number of partitions that the response may list.
    fn partition_count(&self, image: &MetadataImage) -> usize {
        let count = |topic: Option<&Arc<TopicImage>>| topic.map_or(1, |it| it.partitions.len());
        match &self.topics {
            RequestedTopics::All => image.partition_count(),
            RequestedTopics::Named(names) => names.iter().map(|it| count(image.topic(it))).sum(),
            RequestedTopics::Identified(ids) => {
                ids.iter().map(|it| count(image.topic_by_id(*it))).sum()
            }
        }
    }

    /// Valid names of missing topics that the caller is authorized to create.
    fn to_create(&self, call: RequestContext<'_>, image: &MetadataImage) -> (Access, Vec<String>) {
        let names = match &self.topics {
            RequestedTopics::Named(names) if self.may_create => Some(names),
            _ => None,
        };
        let missing = names.into_iter().flatten();
        let missing = missing.filter(|name| image.topic(name).is_none());
        let (access, missing) = call.authorize_each(missing, |name| may_be_created(call, name));
        let allowed = missing.filter(|(_, allowed)| *allowed);
        (access, allowed.map(|(name, _)| name.clone()).collect())
    }
}

impl RequestedTopics {
    fn of(version: i16, request: &MetadataRequest) -> RequestedTopics {
        let topics = match &request.topics {
            None => return RequestedTopics::All,
            Some(topics) if topics.is_empty() && version == 0 => return RequestedTopics::All,
            Some(topics) => topics,
        };
        let ids: BTreeSet<TopicId> = topics
            .iter()
            .map(|topic| TopicId(topic.topic_id))
            .filter(|id| !id.is_zero())
            .collect();
        if !ids.is_empty() {
            return RequestedTopics::Identified(ids);
        }
        let names = topics
            .iter()
            .filter_map(|topic| Some(topic.name.as_ref()?.to_string()));
        RequestedTopics::Named(names.collect())
    }
}

fn may_be_created(call: RequestContext<'_>, name: &str) -> bool {
    TopicName::parse(name).is_ok()
        && call.is_authorized(Operation::Describe, AclResource::Topic(name))
        && call.is_authorized_by_any(&[
            (Operation::Create, AclResource::Cluster),
            (Operation::Create, AclResource::Topic(name)),
        ])
}

fn respond(call: RequestContext<'_>, query: &MetadataQuery) -> (Access, MetadataResponse) {
    let image = call.metadata_image();
    let (access, topics) = topics(call, &image, query);
    (access, response(call, &image, query, &topics))
}

fn response(
    call: RequestContext<'_>,
    image: &MetadataImage,
    query: &MetadataQuery,
    topics: &[ListedTopic],
) -> MetadataResponse {
    let mut topics = Vec::from_iter(topics.iter().map(|topic| {
        match topic {
            ListedTopic::Existing(topic) => existing(call, image, topic, query),
            ListedTopic::Failed { error, name, id } => MetadataResponseTopic::default()
                .with_error_code(error.code())
                .with_name(name.clone().map(|it| StrBytes::from_string(it).into()))
                .with_topic_id(id.0)
                .with_is_internal(name.as_deref().is_some_and(is_internal)),
        }
    }));
    if query.topic_operations && call.version() >= FIRST_WITH_OPERATIONS {
        let secret = ErrorCode::TopicAuthorizationFailed.code();
        for topic in topics.iter_mut().filter(|topic| topic.error_code != secret) {
            if let Some(name) = &topic.name {
                topic.topic_authorized_operations =
                    call.allowed_operations(AclResource::Topic(name));
            }
        }
    }
    let brokers = cluster_view::brokers(call, image, false);
    let controller = cluster_view::controller(call, &brokers);
    let brokers = brokers.into_iter().map(|broker| {
        MetadataResponseBroker::default()
            .with_node_id(broker.id)
            .with_host(broker.host)
            .with_port(broker.port)
            .with_rack(broker.rack)
    });
    let mut response = MetadataResponse::default()
        .with_brokers(brokers.collect())
        .with_cluster_id(
            image
                .cluster_id()
                .map(|id| StrBytes::from_string(id.to_owned())),
        )
        .with_controller_id(controller)
        .with_topics(topics);
    let has_operations = FIRST_WITH_OPERATIONS..=LAST_WITH_CLUSTER_OPERATIONS;
    if query.cluster_operations && has_operations.contains(&call.version()) {
        response.cluster_authorized_operations =
            if call.may(Operation::Describe, AclResource::Cluster) {
                call.allowed_operations(AclResource::Cluster)
            } else {
                0
            };
    }
    response
}

fn topics(
    call: RequestContext<'_>,
    image: &MetadataImage,
    query: &MetadataQuery,
) -> (Access, Vec<ListedTopic>) {
    match &query.topics {
        RequestedTopics::All => {
            let listed = image
                .topics()
                .filter(|it| query.lists_set_aside || !it.is_set_aside());
            let (access, topics) = call.authorize_each(listed, move |topic| {
                call.may(Operation::Describe, AclResource::Topic(&topic.name))
            });
            let shown = topics.filter(|(_, allowed)| *allowed);
            (
                access,
                shown
                    .map(|(it, _)| ListedTopic::Existing(Arc::clone(it)))
                    .collect(),
            )
        }
        RequestedTopics::Named(names) => {
            let (access, names) = call.authorize_each(names, |name| may_describe(call, name));
            let topics = names.map(|(name, allowed)| {
                if allowed {
                    if let Some(topic) = image.topic(name) {
                        call.peer.used_topics.add(topic.id, TopicUse::Describe);
                    }
                    named(call, image, name, query.may_create)
                } else {
                    failed(
                        ErrorCode::TopicAuthorizationFailed,
                        Some(name),
                        TopicId::ZERO,
                    )
                }
            });
            (access, topics.collect())
        }
        RequestedTopics::Identified(ids) => {
            let topics = ids.iter().map(|id| (*id, image.topic_by_id(*id)));
            let (access, topics) = call.authorize_each(topics, |(_, topic)| {
                topic.is_none_or(|topic| may_describe(call, &topic.name))
            });
            let topics = topics.map(|((id, topic), allowed)| match topic {
                None => failed(ErrorCode::UnknownTopicId, None, id),
                Some(_) if !allowed => failed(ErrorCode::TopicAuthorizationFailed, None, id),
                Some(topic) => ListedTopic::Existing(Arc::clone(topic)),
            });
            (access, topics.collect())
        }
    }
}

fn may_describe(call: RequestContext<'_>, name: &str) -> bool {
    call.is_authorized(Operation::Describe, AclResource::Topic(name))
}

fn named(
    call: RequestContext<'_>,
    image: &MetadataImage,
    name: &str,
    creating: bool,
) -> ListedTopic {
    if let Some(topic) = image.topic(name) {
        return ListedTopic::Existing(Arc::clone(topic));
    }
    let code = if TopicName::parse(name).is_err() {
        ErrorCode::InvalidTopicException
    } else if creating && !may_be_created(call, name) {
        ErrorCode::TopicAuthorizationFailed
    } else {
        ErrorCode::UnknownTopicOrPartition
    };
    failed(code, Some(name), TopicId::ZERO)
}

fn failed(error: ErrorCode, name: Option<&str>, id: TopicId) -> ListedTopic {
    let name = name.map(str::to_owned);
    ListedTopic::Failed { error, name, id }
}

fn existing(
    call: RequestContext<'_>,
    image: &MetadataImage,
    topic: &TopicImage,
    query: &MetadataQuery,
) -> MetadataResponseTopic {
    let partitions = topic.partitions.iter().zip(0..).map(|(partition, number)| {
        let mut view = cluster_view::partition(call, image, topic, number, partition);
        if view.error == ErrorCode::LeaderNotAvailable
            && !matches!(query.topics, RequestedTopics::All)
        {
            call.broker.peers.hurry_election(partition.group_id);
        }
        if call.version() < FIRST_WITH_ALL_REPLICAS {
            remove_offline(&mut view);
        }
        MetadataResponsePartition::default()
            .with_error_code(partition_error(call, view.error).code())
            .with_partition_index(number)
            .with_leader_id(view.leader)
            .with_leader_epoch(view.leader_epoch.0)
            .with_replica_nodes(view.replicas)
            .with_isr_nodes(view.in_sync)
            .with_offline_replicas(view.offline)
    });
    MetadataResponseTopic::default()
        .with_name(Some(StrBytes::from_string(topic.name.to_string()).into()))
        .with_topic_id(topic.id.0)
        .with_is_internal(is_internal(&topic.name))
        .with_partitions(partitions.collect())
}

/// Clients of version 0 expect that every listed replica is reachable.
fn remove_offline(view: &mut cluster_view::PartitionView) {
    let offline = std::mem::take(&mut view.offline);
    let named = view.replicas.len() + view.in_sync.len();
    view.replicas.retain(|id| !offline.contains(id));
    view.in_sync.retain(|id| !offline.contains(id));
    let is_complete = view.replicas.len() + view.in_sync.len() == named;
    if view.error == ErrorCode::None && !is_complete {
        view.error = ErrorCode::ReplicaNotAvailable;
    }
}

fn partition_error(call: RequestContext<'_>, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::ListenerNotFound if call.version() < FIRST_WITH_LISTENER_NOT_FOUND => {
            ErrorCode::LeaderNotAvailable
        }
        error => error,
    }
}
