//! Finds missing permissions before the requests that need them are sent.

use futures::StreamExt;
use ottla_client::Client;
use ottla_metadata::acl::Operation;

const REQUESTS_IN_FLIGHT_MAX: usize = 16;

#[derive(Clone, Copy)]
pub(in crate::commands) enum NeededResource<'a> {
    Cluster,
    Topic(&'a str),
    Group(&'a str),
}

/// Returns those of the permissions that the cluster denies, such as `READ on topic orders`.
pub(in crate::commands) async fn denied(
    client: &Client,
    needed: Vec<(Operation, NeededResource<'_>)>,
) -> Vec<String> {
    let admin = client.admin();
    let checks = needed.into_iter().map(|(operation, resource)| async move {
        let (allowed, name) = match resource {
            NeededResource::Cluster => (admin.cluster_operations().await, "the cluster".to_owned()),
            NeededResource::Topic(it) => (admin.topic_operations(it).await, format!("topic {it}")),
            NeededResource::Group(it) => (admin.group_operations(it).await, format!("group {it}")),
        };
        let is_denied = allowed.denies(operation.code());
        is_denied.then(|| format!("{} on {name}", operation.name()))
    });
    let checked = futures::stream::iter(checks).buffered(REQUESTS_IN_FLIGHT_MAX);
    let checked: Vec<Option<String>> = checked.collect().await;
    checked.into_iter().flatten().collect()
}
