//! Recognizes the admin of a tenant, whose commands for a whole cluster apply only to what the tenant owns.

use ottla_client::{Client, ClientError};
use ottla_metadata::acl::{Operation, ResourceType};
use ottla_metadata::tenant::Tenants;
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

/// The names that a command for the whole cluster applies to. An admin also sees what others share with it through ACLs, but does
/// not own that. For any other user, it includes all names.
pub(crate) struct OwnedNames(Option<Tenants>);

impl OwnedNames {
    pub(crate) async fn read(client: &Client) -> Result<OwnedNames, ClientError> {
        if own_tenants(client).await.is_empty() {
            return Ok(OwnedNames(None));
        }
        let tenants = client.admin().describe_tenants().await?;
        Ok(OwnedNames(Some(Tenants::from_iter(tenants))))
    }

    pub(crate) fn has_topic(&self, name: &str) -> bool {
        self.has(ResourceType::Topic, name)
    }

    pub(crate) fn has_group(&self, name: &str) -> bool {
        self.has(ResourceType::Group, name)
    }

    fn has(&self, kind: ResourceType, name: &str) -> bool {
        let tenants = self.0.as_ref();
        tenants.is_none_or(|it| it.owners(kind, name).next().is_some())
    }
}
