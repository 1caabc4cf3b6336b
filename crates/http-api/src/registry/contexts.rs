//! `/contexts`, and what clients ask about the registry itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::Body;
use hyper::{Response, StatusCode};
use ottla_metadata::operations::RegistryChange;
use ottla_metadata::registry::{DEFAULT_CONTEXT, RegistryState, SubjectName};
use serde_json::json;

use super::call::RegistryCall;
use crate::reply::{self, Answer};

/// A context whose subjects are all hidden from the client is hidden too.
pub(super) fn list(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let (mut used, mut shown) = (BTreeSet::new(), BTreeSet::from([DEFAULT_CONTEXT]));
    for subject in registry.subjects() {
        used.insert(subject.context());
        if !shown.contains(subject.context()) && call.rights().shows(subject) {
            shown.insert(subject.context());
        }
    }
    shown.extend(registry.contexts().filter(|it| !used.contains(it)));
    let prefix = call.query("contextPrefix").unwrap_or_default();
    reply::json(&call.page(shown.into_iter().filter(|it| it.starts_with(prefix)))?)
}

pub(super) async fn delete(call: Arc<RegistryCall>) -> Answer {
    let context = SubjectName::of_context(&call.context);
    call.authorize_context(&context)?;
    let change = RegistryChange::DeleteContext(call.context.clone());
    call.change_patiently(change, &context).await?;
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    Ok(response)
}

/// Confluent's serializers ask first whether a topic is associated with a subject. None is, so they go by its name.
pub(super) fn associations(_: &RegistryCall, _: &RegistryState) -> Answer {
    reply::json(&json!([]))
}

pub(super) fn cluster_id(call: &RegistryCall, _: &RegistryState) -> Answer {
    let image = call.image();
    let clusters =
        json!({"kafka-cluster": image.cluster_id(), "schema-registry-cluster": "schema-registry"});
    reply::json(&json!({"scope": {"path": [], "clusters": clusters}, "id": ""}))
}

pub(super) fn version(_: &RegistryCall, _: &RegistryState) -> Answer {
    reply::json(&json!({"version": env!("CARGO_PKG_VERSION"), "commitId": ""}))
}

pub(super) fn deployment(_: &RegistryCall, _: &RegistryState) -> Answer {
    reply::json(&json!({"attributes": []}))
}
