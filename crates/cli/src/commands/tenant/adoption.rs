//! Finds the existing resources whose names begin with a new prefix. The admins of the tenant would gain access to them.

use ottla_client::Client;
use ottla_client::admin::TenantConfigs;
use ottla_metadata::acl::ResourceType;
use ottla_metadata::tenant::Tenants;

use crate::findings::some_of;

/// One line for each kind of resource. What the user may not list is left out.
pub(super) async fn adopted(
    client: &Client,
    name: &str,
    before: &TenantConfigs,
    after: &TenantConfigs,
) -> Vec<String> {
    let [before, after] =
        [before, after].map(|it| Tenants::from_iter([(name.to_owned(), it.clone())]));
    let admin = client.admin();
    let topics = admin.list_topics().await.unwrap_or_default();
    let groups = admin.list_groups(&[]).await.unwrap_or_default();
    let users = admin.describe_scram_users().await.unwrap_or_default();
    let kinds = [
        (
            "topics",
            ResourceType::Topic,
            Vec::from_iter(topics.into_iter().map(|it| it.name.to_string())),
        ),
        (
            "groups",
            ResourceType::Group,
            Vec::from_iter(groups.into_iter().map(|it| it.id)),
        ),
        (
            "users",
            ResourceType::User,
            Vec::from_iter(users.into_iter().map(|it| format!("User:{}", it.name))),
        ),
    ];
    let lines = kinds.into_iter().filter_map(|(label, kind, mut names)| {
        names.retain(|it| {
            after.owners(kind, it).next().is_some() && before.owners(kind, it).next().is_none()
        });
        (!names.is_empty()).then(|| format!("{label}: {}", some_of(&names)))
    });
    lines.collect()
}
