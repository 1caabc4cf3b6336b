//! Which requests change something, and what: for the audit log.

use std::sync::Arc;

use ottla_broker_state::audit::{Activity, AuditedResource};
use ottla_broker_state::context::BrokerContext;
use ottla_metadata::acl::{Operation, PatternType, ResourceType};
use ottla_network::server::{ClientPeer, HandlerReply, ResponseAction};
use ottla_protocol::ErrorCode;
use ottla_protocol::api::ApiSpec;
use ottla_protocol::request::{Request, RequestHeader};

/// A change that a client has asked for.
pub(crate) struct AuditedChange {
    activity: Activity,
    resources: Vec<AuditedResource>,
}

impl AuditedChange {
    /// `None` for requests that change nothing, or only records and offsets.
    #[expect(clippy::too_many_lines, reason = "one arm for each request")]
    pub(crate) fn of(request: &Request) -> Option<AuditedChange> {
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
                (Activity::Update, "user", deleted.chain(set).collect())
            }
            Request::AlterClientQuotas(request) if !request.validate_only => {
                let entities = request.entries.iter().map(|entry| {
                    let parts = entry.entity.iter().map(|part| {
                        let name = part.entity_name.as_deref().unwrap_or("default");
                        format!("{} {name}", &*part.entity_type)
                    });
                    parts.collect::<Vec<_>>().join(", ")
                });
                (Activity::Update, "quota", entities.collect())
            }
            // The id of a new token is not known yet, and a token's HMAC is its secret.
            Request::CreateDelegationToken(_) => (Activity::Create, "delegation token", Vec::new()),
            Request::RenewDelegationToken(_) => (Activity::Update, "delegation token", Vec::new()),
            Request::ExpireDelegationToken(_) => (Activity::Delete, "delegation token", Vec::new()),
            Request::DeleteGroups(request) => {
                let names = request.groups_names.iter().map(|name| name.to_string());
                (Activity::Delete, "group", names.collect())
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
        let resources = names.into_iter().map(|name| AuditedResource { kind, name });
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
        &self,
        broker: &BrokerContext,
        peer: &ClientPeer,
        api: &ApiSpec,
        action: &ResponseAction,
    ) {
        let mut errors = Vec::new();
        if let ResponseAction::Send(response) = action {
            response.for_each_error(|code| {
                let name = ErrorCode::from_code(code).name();
                if !errors.contains(&name) {
                    errors.push(name);
                }
            });
        }
        let Self {
            activity,
            resources,
        } = self;
        broker
            .audit
            .changed(peer, api.name, *activity, resources, &errors);
    }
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
        if let Some(change) = self.change.take() {
            let unknown = [
                "the client did not wait for the outcome, so the change may or may not have \
                 been applied",
            ];
            let (activity, resources) = (change.activity, &change.resources);
            let audit = &self.broker.audit;
            audit.changed(&self.peer, self.api.name, activity, resources, &unknown);
        }
    }
}

/// Kafka's types of resources with configurations.
fn configured(resource_type: i8, name: &str) -> String {
    let kind = match resource_type {
        2 => "topic",
        4 => "broker",
        8 => "broker logger",
        16 => "client metrics",
        32 => "group",
        _ => "unknown",
    };
    format!("{kind} {name}")
}
