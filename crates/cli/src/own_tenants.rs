//! Recognizes the admin of a tenant, to whom a cluster shows only what the tenant owns.

use ottla_client::Client;
use ottla_metadata::acl::Operation;
use ottla_protocol::extensions::tenants::parent_of;

/// The tenants or namespaces to which the user's view is limited. There are none for an operator, and for a user who is no admin.
pub(crate) async fn own_tenants(client: &Client) -> Vec<String> {
    let admin = client.admin();
    if !admin
        .cluster_operations()
        .await
        .denies(Operation::DescribeConfigs.code())
    {
        return Vec::new();
    }
    let visible = admin.list_tenants().await.unwrap_or_default();
    let is_highest =
        |name: &&String| parent_of(name).is_none_or(|parent| visible.iter().all(|it| it != parent));
    visible.iter().filter(is_highest).cloned().collect()
}
