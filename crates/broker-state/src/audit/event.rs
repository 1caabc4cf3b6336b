//! Events as OCSF 1.3 has them: the classes Authentication (3002) and API Activity (6003).

use ottla_metadata::acl::{Operation, ResourceType};
use ottla_network::server::ClientPeer;
use serde_json::{Value, json};

use super::resource::{AuditedResource, ResourceOutcome};

const SCHEMA_VERSION: &str = "1.3.0";
/// Resources that one event names; the others are counted.
pub(super) const RESOURCES_MAX: usize = 100;

/// The longest name of a topic has 249.
const NAME_CHARACTERS_MAX: usize = 500;

/// What was done, by OCSF's number in API Activity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    Create = 1,
    Read = 2,
    Update = 3,
    Delete = 4,
}

/// The outcome of an event.
pub(super) struct EventStatus<'a> {
    pub(super) is_success: bool,
    /// Why not, or more about it.
    pub(super) detail: Option<&'a str>,
    /// How often it has happened since it was last logged.
    pub(super) count: u32,
}

impl Activity {
    pub(super) fn of(operation: Operation) -> Activity {
        match operation {
            Operation::Create | Operation::CreateTokens => Activity::Create,
            Operation::Delete => Activity::Delete,
            Operation::Read
            | Operation::Describe
            | Operation::DescribeConfigs
            | Operation::DescribeTokens => Activity::Read,
            Operation::All
            | Operation::Write
            | Operation::Alter
            | Operation::ClusterAction
            | Operation::AlterConfigs
            | Operation::IdempotentWrite
            | Operation::TwoPhaseCommit => Activity::Update,
        }
    }
}

/// A client has signed in, or was rejected.
pub(super) fn sign_in(
    peer: &ClientPeer,
    user: &str,
    method: &str,
    status: &EventStatus<'_>,
    now_ms: i64,
) -> Value {
    let mut event = base(3, 3002, 1, peer, status, now_ms);
    event["user"] = json!({"name": user});
    event["auth_protocol"] = method.into();
    event["service"] = json!({"name": &*peer.listener});
    event
}

/// A client has called an API.
pub(super) fn api_activity(
    peer: &ClientPeer,
    api: &str,
    activity: Activity,
    resources: &[AuditedResource],
    status: &EventStatus<'_>,
    now_ms: i64,
) -> Value {
    let mut event = base(6, 6003, activity as u32, peer, status, now_ms);
    event["actor"] = json!({"user": {"name": peer.principal.to_string()}});
    event["api"] = json!({"operation": api, "service": {"name": &*peer.listener}});
    let named = resources.iter().take(RESOURCES_MAX);
    let named = named.map(|resource| {
        let mut named = json!({"type": resource.kind, "name": shortened(&resource.name)});
        if let Some(detail) = &resource.detail {
            named["data"]["change"] = shortened(detail).into();
        }
        if let Some((result, error)) = resource.outcome.map(ResourceOutcome::parts) {
            named["data"]["result"] = result.into();
            if let Some(error) = error {
                named["data"]["error"] = error.into();
            }
        }
        named
    });
    event["resources"] = named.collect();
    if resources.len() > RESOURCES_MAX {
        event["unmapped"] = json!({"resource_count": resources.len()});
    }
    event
}

/// As much as an event shows of a name that a client has chosen.
pub(super) fn shortened(name: &str) -> String {
    name.chars().take(NAME_CHARACTERS_MAX).collect()
}

fn base(
    category: u32,
    class: u32,
    activity: u32,
    peer: &ClientPeer,
    status: &EventStatus<'_>,
    now_ms: i64,
) -> Value {
    let mut event = json!({
        "time": now_ms,
        "category_uid": category,
        "class_uid": class,
        "activity_id": activity,
        "type_uid": class * 100 + activity,
        "severity_id": if status.is_success { 1 } else { 2 },
        "status_id": if status.is_success { 1 } else { 2 },
        "count": status.count,
        "src_endpoint": {
            "ip": peer.address.ip().to_canonical().to_string(),
            "port": peer.address.port(),
        },
        "metadata": {
            "version": SCHEMA_VERSION,
            "product": {
                "name": "Ottla",
                "vendor_name": "Ottla",
                "version": env!("CARGO_PKG_VERSION"),
            },
        },
    });
    if let Some(detail) = status.detail {
        event["status_detail"] = detail.into();
    }
    event
}

/// The name of a type in events.
pub(super) fn kind(resource_type: ResourceType) -> &'static str {
    match resource_type {
        ResourceType::Topic => "topic",
        ResourceType::Group => "group",
        ResourceType::Cluster => "cluster",
        ResourceType::TransactionalId => "transactional id",
        ResourceType::DelegationToken => "delegation token",
        ResourceType::User => "user",
    }
}
