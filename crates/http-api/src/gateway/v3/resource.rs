//! The JSON that all resources have: their kind, their URL, and links to other resources.

use hyper::StatusCode;
use serde_json::{Value, json};

use crate::gateway::call::{GatewayCall, encoded};
use crate::gateway::error::{GatewayError, GatewayErrorCode, GatewayResult};
use crate::reply::response;

pub(super) const JSON: &str = "application/json";

/// Where a resource is.
#[derive(Clone)]
pub(super) struct ResourcePath {
    cluster_id: String,
    url: String,
    /// The same in the form of a Confluent resource name.
    name: String,
}

impl ResourcePath {
    pub(super) fn of_cluster(call: &GatewayCall) -> ResourcePath {
        let cluster_id = cluster_id(call);
        ResourcePath {
            url: format!("{}/v3/clusters/{}", call.origin(), encoded(&cluster_id)),
            name: format!("crn:///kafka={cluster_id}"),
            cluster_id,
        }
    }

    /// One item of a list such as `topics`.
    pub(super) fn item(&self, list: &str, id: impl ToString) -> ResourcePath {
        let id = encoded(&id.to_string());
        ResourcePath {
            cluster_id: self.cluster_id.clone(),
            url: format!("{}/{list}/{id}", self.url),
            name: format!("{}/{}={id}", self.name, list.trim_end_matches('s')),
        }
    }

    /// A resource of which there is only one.
    pub(super) fn part(&self, name: &str) -> ResourcePath {
        ResourcePath {
            cluster_id: self.cluster_id.clone(),
            url: format!("{}/{name}", self.url),
            name: format!("{}/{name}", self.name),
        }
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    pub(super) fn link(&self) -> Value {
        json!({"related": self.url})
    }

    pub(super) fn link_to(&self, part: &str) -> Value {
        self.part(part).link()
    }

    /// Completes the object with the resource's own fields.
    pub(super) fn resource(&self, kind: &str, mut fields: Value) -> Value {
        fields["kind"] = json!(kind);
        fields["metadata"] = json!({"self": self.url, "resource_name": self.name});
        fields["cluster_id"] = json!(self.cluster_id);
        fields
    }
}

pub(super) fn cluster_id(call: &GatewayCall) -> String {
    let image = call.broker().metadata_cache.current();
    image
        .cluster_id()
        .map(|it| it.to_string())
        .unwrap_or_default()
}

pub(super) fn one(status: StatusCode, resource: &Value) -> GatewayResult {
    let mut response = response(JSON, resource.to_string());
    *response.status_mut() = status;
    Ok(response)
}

/// `kind` is that of the items. Each item becomes text at once, which takes much less memory.
pub(super) fn many(url: &str, kind: &str, items: impl Iterator<Item = Value>) -> GatewayResult {
    let metadata = json!({"self": url, "next": null});
    let data = Vec::from_iter(items.map(|it| it.to_string())).join(",");
    Ok(response(
        JSON,
        format!(r#"{{"kind":"{kind}List","metadata":{metadata},"data":[{data}]}}"#),
    ))
}

pub(super) fn with_code_of_version_3(mut error: GatewayError) -> GatewayError {
    error.code = match error.code {
        GatewayErrorCode::TopicNotFound => GatewayErrorCode::ConsumerNotFound,
        GatewayErrorCode::PartitionNotFound => GatewayErrorCode::NotFound,
        other => other,
    };
    error
}
