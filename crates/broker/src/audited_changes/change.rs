//! Which requests change something, and what: for the audit log.

use std::sync::Arc;

use ottla_broker_state::audit::{Activity, AuditedResource, ResourceOutcome};
use ottla_broker_state::context::BrokerContext;
use ottla_metadata::acl::{Operation, PatternType, ResourceType};
use ottla_network::server::{ClientPeer, HandlerReply, ResponseAction};
use ottla_protocol::ErrorCode;
use ottla_protocol::ErrorCodes;
use ottla_protocol::api::ApiSpec;
use ottla_protocol::request::{Request, RequestHeader};

use super::outcomes::set_outcomes;

/// A change that a client has asked for.
pub(crate) struct AuditedChange {
    activity: Activity,
    resources: Vec<AuditedResource>,
}

impl AuditedChange {
    /// `None` for requests that change nothing, or only records and offsets.
    #[expect(clippy::too_many_lines, reason = "one arm for each request")]
    pub(crate) fn of(request: &Request, peer: &ClientPeer) -> Option<AuditedChange> {
        let (activity, kind, names): (_, _, Vec<String>) = match request {
            Request::CreateTopics(request) if !request.validate_only => {
                let topics = request.topics.iter();
                let names = topics.map(|topic| topic.name.to_string());
                (Activity::Create, "topic", names.collect())
            }
            Request::DeleteTopics(request) => {
                let named = request.topic_names.iter().map(|name| name.to_string());
                let topics = request.topics.iter().map(|topic| match &topic.name {
                    Some(name) => name.to_string(),
                    None => topic.topic_id.to_string(),
                });
                (Activity::Delete, "topic", named.chain(topics).collect())
            }
            Request::CreatePartitions(request) if !request.validate_only => {
                let topics = request.topics.iter();
                let names = topics.map(|topic| topic.name.to_string());
                (Activity::Update, "topic", names.collect())
            }
            Request::DeleteRecords(request) => {
                let topics = request.topics.iter();
                let names = topics.map(|topic| topic.name.to_string());
                (Activity::Delete, "records", names.collect())
            }
            Request::AlterPartitionReassignments(request) => {
                let topics = request.topics.iter();
                let names = topics.map(|topic| topic.name.to_string());
                (Activity::Update, "topic", names.collect())
            }
            Request::AlterConfigs(request) if !request.validate_only => {
                let resources = request.resources.iter();
                let names = resources.map(|it| configured(it.resource_type, &it.resource_name));
                (Activity::Update, "config", names.collect())
            }
            Request::IncrementalAlterConfigs(request) if !request.validate_only => {
                let resources = request.resources.iter();
                let names = resources.map(|it| configured(it.resource_type, &it.resource_name));
                (Activity::Update, "config", names.collect())
            }
            Request::CreateAcls(request) => {
                let acls = request.creations.iter().map(|acl| {
                    let permission = if acl.permission_type == 2 {
                        "deny"
                    } else {
                        "allow"
                    };
                    let operation = Operation::from_code(acl.operation);
                    let resource_type = ResourceType::from_code(acl.resource_type);
                    let pattern_type = PatternType::from_code(acl.resource_pattern_type);
                    format!(
                        "{permission} {} from {} {} on {} {} {}",
                        &*acl.principal,
                        &*acl.host,
                        operation.map_or("UNKNOWN", Operation::name),
                        pattern_type.map_or("UNKNOWN", PatternType::name),
                        resource_type.map_or("UNKNOWN", ResourceType::name),
                        &*acl.resource_name
                    )
                });
                (Activity::Create, "acl", acls.collect())
            }
            Request::DeleteAcls(request) => {
                let any = |text: &Option<_>| text.as_deref().unwrap_or("any").to_owned();
                let filters = request.filters.iter().map(|filter| {
                    let principal = any(&filter.principal_filter);
                    let resource = any(&filter.resource_name_filter);
                    format!("principal {principal} on resource {resource}")
                });
                (Activity::Delete, "acl", filters.collect())
            }
            Request::AlterUserScramCredentials(request) => {
                let deleted = request.deletions.iter().map(|user| user.name.to_string());
                let set = request.upsertions.iter().map(|user| user.name.to_string());
                let activity = if request.upsertions.is_empty() {
                    Activity::Delete
                } else {
                    Activity::Update
                };
                (activity, "user", deleted.chain(set).collect())
            }
            Request::AlterClientQuotas(request) if !request.validate_only => {
                let entities = request.entries.iter().map(|entry| {
                    quota_entity(
                        entry
                            .entity
                            .iter()
                            .map(|it| (&*it.entity_type, it.entity_name.as_deref())),
                    )
                });
                (Activity::Update, "quota", entities.collect())
            }
            // The id of a new token is not known yet, and a token's HMAC is its secret.
            Request::CreateDelegationToken(request) => {
                let owner = match (&request.owner_principal_type, &request.owner_principal_name) {
                    (Some(kind), Some(name)) if !name.is_empty() => format!("{kind}:{name}"),
                    _ => peer.principal.to_string(),
                };
                (
                    Activity::Create,
                    "delegation token",
                    vec![format!("token of {owner}")],
                )
            }
            Request::RenewDelegationToken(_) => (Activity::Update, "delegation token", Vec::new()),
            Request::ExpireDelegationToken(_) => (Activity::Delete, "delegation token", Vec::new()),
            Request::DeleteGroups(request) => {
                let names = request.groups_names.iter().map(|name| name.to_string());
                (Activity::Delete, "group", names.collect())
            }
            Request::OffsetDelete(request) => {
                let names = request.topics.iter().map(|topic| topic.name.to_string());
                (Activity::Delete, "committed offsets", names.collect())
            }
            Request::AlterReplicaLogDirs(request) => {
                let topics = request.dirs.iter().flat_map(|dir| &dir.topics);
                (
                    Activity::Update,
                    "topic",
                    topics.map(|topic| topic.name.to_string()).collect(),
                )
            }
            Request::AlterShareGroupOffsets(request) => (
                Activity::Update,
                "group",
                vec![request.group_id.to_string()],
            ),
            Request::DeleteShareGroupOffsets(request) => (
                Activity::Update,
                "group",
                vec![request.group_id.to_string()],
            ),
            Request::UpdateFeatures(request) if !request.validate_only => {
                let features = request.feature_updates.iter();
                let names = features.map(|feature| feature.feature.to_string());
                (Activity::Update, "feature", names.collect())
            }
            Request::ElectLeaders(request) => {
                let topics = request.topic_partitions.iter().flatten();
                let names = topics.map(|topic| topic.topic.to_string());
                (Activity::Update, "topic", names.collect())
            }
            Request::AddRaftVoter(request) => {
                let names = vec![request.voter_id.to_string()];
                (Activity::Create, "voter", names)
            }
            Request::RemoveRaftVoter(request) => {
                let names = vec![request.voter_id.to_string()];
                (Activity::Delete, "voter", names)
            }
            Request::UnregisterController(request) => (
                Activity::Delete,
                "controller",
                vec![request.controller_id.to_string()],
            ),
            Request::UnregisterBroker(request) => {
                let names = vec![request.broker_id.0.to_string()];
                (Activity::Delete, "broker", names)
            }
            Request::DescribeLogDirs(request) => {
                let change = crate::handlers::cluster::store_command::parse(request)?.change()?;
                (Activity::Update, "object store", vec![change])
            }
            _ => return None,
        };
        let details = details(request).into_iter().chain(std::iter::repeat(None));
        let resources = names
            .into_iter()
            .zip(details)
            .map(|(name, detail)| AuditedResource {
                detail,
                ..AuditedResource::new(kind, name)
            });
        Some(AuditedChange {
            activity,
            resources: resources.collect(),
        })
    }

    /// Writes the change to the audit log once its outcome is known.
    pub(crate) fn log_outcome(
        self,
        broker: &Arc<BrokerContext>,
        peer: &Arc<ClientPeer>,
        header: &RequestHeader,
        reply: HandlerReply,
    ) -> HandlerReply {
        let (broker, peer, api) = (Arc::clone(broker), Arc::clone(peer), header.api);
        match reply {
            HandlerReply::Now(action) => {
                self.log(&broker, &peer, api, &action);
                HandlerReply::Now(action)
            }
            // Only Produce does that, which is not audited.
            alone @ HandlerReply::Alone(_) => alone,
            HandlerReply::Later(outcome) => {
                let pending = PendingChange {
                    change: Some(self),
                    broker,
                    peer,
                    api,
                };
                HandlerReply::Later(Box::pin(async move {
                    let action = outcome.await;
                    pending.log(&action);
                    action
                }))
            }
        }
    }

    fn log(
        mut self,
        broker: &BrokerContext,
        peer: &ClientPeer,
        api: &ApiSpec,
        action: &ResponseAction,
    ) {
        let mut errors = Vec::new();
        if let ResponseAction::Send(response) = action {
            set_outcomes(&mut self.resources, response);
            response.for_each_error(|code| {
                let name = ErrorCode::from_code(code).name();
                if !errors.contains(&name) {
                    errors.push(name);
                }
            });
        }
        if errors.contains(&ErrorCode::RequestTimedOut.name()) {
            let unknown = ResourceOutcome::of(ErrorCode::RequestTimedOut);
            self.resources
                .iter_mut()
                .for_each(|it| _ = it.outcome.get_or_insert(unknown));
        }
        let audit = &broker.security.audit;
        audit.changed(peer, api.name, self.activity, &self.resources, &errors);
    }
}

/// What the names of a request's resources do not say, in the same order.
fn details(request: &Request) -> Vec<Option<String>> {
    match request {
        Request::CreateTopics(request) => Vec::from_iter(request.topics.iter().map(|topic| {
            let source = topic
                .configs
                .iter()
                .find(|it| &*it.name == "ottla.clone.of")?;
            Some(format!("clone of {}", source.value.as_ref()?))
        })),
        Request::AlterUserScramCredentials(request) => {
            let deleted = request.deletions.iter().map(|_| "password deleted");
            let set = request.upsertions.iter().map(|_| "password set");
            deleted.chain(set).map(|it| Some(it.to_owned())).collect()
        }
        Request::OffsetDelete(request) => {
            let group = event_name(&request.group_id);
            vec![Some(format!("deleted from group {group}")); request.topics.len()]
        }
        _ => Vec::new(),
    }
}

/// The beginning of a name that is repeated for many resources.
fn event_name(name: &str) -> &str {
    &name[..name.floor_char_boundary(255)]
}

/// A change whose outcome is not known yet. It is logged in any case: the client may not wait for the answer.
struct PendingChange {
    change: Option<AuditedChange>,
    broker: Arc<BrokerContext>,
    peer: Arc<ClientPeer>,
    api: &'static ApiSpec,
}

impl PendingChange {
    fn log(mut self, action: &ResponseAction) {
        if let Some(change) = self.change.take() {
            change.log(&self.broker, &self.peer, self.api, action);
        }
    }
}

impl Drop for PendingChange {
    fn drop(&mut self) {
        if let Some(mut change) = self.change.take() {
            for resource in &mut change.resources {
                resource.outcome = Some(ResourceOutcome::Unknown("the client has disconnected"));
            }
            let unknown = [
                "the client did not wait for the outcome, so the change may or may not have \
                 been applied",
            ];
            let (activity, resources) = (change.activity, &change.resources);
            let audit = &self.broker.security.audit;
            audit.changed(&self.peer, self.api.name, activity, resources, &unknown);
        }
    }
}

/// Kafka's types of resources with configurations.
pub(super) fn configured(resource_type: i8, name: &str) -> String {
    let kind = match resource_type {
        2 => "topic",
        4 => "broker",
        8 => "broker logger",
        16 => "client metrics",
        32 => "group",
        ottla_protocol::extensions::links::LINK_RESOURCE => "link",
        ottla_protocol::extensions::tenants::TENANT_RESOURCE => "tenant",
        _ => "unknown",
    };
    format!("{kind} {name}")
}

/// Names a quota by the type and the name of each part of its entity.
pub(super) fn quota_entity<'a>(parts: impl Iterator<Item = (&'a str, Option<&'a str>)>) -> String {
    let parts = parts.map(|(kind, name)| format!("{kind} {}", name.unwrap_or("default")));
    let mut parts = Vec::from_iter(parts);
    // A response need not have the order of its request.
    parts.sort_by(|a, b| b.cmp(a));
    parts.join(", ")
}
