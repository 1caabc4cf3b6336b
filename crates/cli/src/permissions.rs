//! Finds missing permissions before the requests that need them are sent.

use futures::StreamExt;
use ottla_client::Client;
use ottla_metadata::acl::Operation;

use crate::escape::escaped;
use crate::failure::CommandError;
use crate::own_tenants::own_tenants;

const REQUESTS_IN_FLIGHT_MAX: usize = 16;

#[derive(Clone, Copy)]
pub(crate) enum NeededResource<'a> {
    Cluster,
    Topic(&'a str),
    Group(&'a str),
}

/// Returns those of the permissions that the cluster denies, such as `READ on topic orders`.
pub(crate) async fn denied(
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

/// Fails a dry run if the cluster would deny the real one.
pub(crate) async fn require(
    client: &Client,
    needed: Vec<(Operation, NeededResource<'_>)>,
) -> Result<(), CommandError> {
    match denied(client, needed).await {
        missing if missing.is_empty() => Ok(()),
        missing => Err(CommandError::Failed(format!(
            "permission denied: you need {}",
            escaped(&missing.join(", "))
        ))),
    }
}

/// Like [`require`], for a change of users or ACLs. The admin of a tenant can make some without a permission on the cluster.
pub(crate) async fn require_security_admin(client: &Client) -> Result<(), CommandError> {
    let checked = require(client, vec![(Operation::Alter, NeededResource::Cluster)]).await;
    if checked.is_err() && !own_tenants(client).await.is_empty() {
        message!(
            "note: a dry run does not check whether the admin of a tenant may make this change"
        );
        return Ok(());
    }
    checked
}
