//! Keeps `--prune` away from what tenants own, because their admins manage that without the operator's files.

use std::collections::BTreeMap;

use ottla_client::Client;
use ottla_metadata::acl::ResourceType;
use ottla_metadata::tenant::{COUNTED_LIMITS, Tenant, Tenants};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::tenants::parent_of;

use super::definitions::{ClusterDefinitions, DefinitionKind};
use crate::failure::CommandError;
use crate::own_tenants::own_tenants;

/// Whose resources are pruned.
pub(super) struct PruneScope {
    tenants: Tenants,
    /// The tenants as they are after the files have been applied. A new one takes over the topics with its prefix.
    planned: Tenants,
    /// Their namespaces are not included.
    owners: Vec<String>,
    has_unowned: bool,
}

impl PruneScope {
    /// Without `named` tenants, an admin prunes its own, and anybody else none.
    pub(super) async fn read(
        client: &Client,
        named: &[String],
        wanted: &ClusterDefinitions,
    ) -> Result<PruneScope, CommandError> {
        let visible = match client.admin().describe_tenants().await {
            Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                if client.admin().has_hidden_tenants().await? {
                    return Err(CommandError::failed(
                        "the cluster has tenants, and --prune cannot spare what they own, because you may not describe \
                         them: you need the DESCRIBE_CONFIGS permission on the cluster",
                    ));
                }
                BTreeMap::new()
            }
            tenants => tenants?,
        };
        if let Some(unknown) = named.iter().find(|it| !visible.contains_key(*it)) {
            return Err(CommandError::failed(format!(
                "tenant {unknown:?} does not exist, or you have no permission to describe it: run `ottla tenant list`"
            )));
        }
        let owners = if named.is_empty() {
            own_tenants(client).await
        } else {
            named.to_vec()
        };
        let mut planned = visible.clone();
        planned.extend(wanted.tenants.clone());
        Ok(PruneScope {
            planned: Tenants::from_iter(planned),
            tenants: Tenants::from_iter(visible),
            has_unowned: owners.is_empty(),
            owners,
        })
    }

    /// Hides from the comparison what the files do not define and is outside the scope. Returns how many resources of the pruned
    /// kinds each tenant keeps in this way.
    pub(super) fn spare(
        &self,
        present: &mut ClusterDefinitions,
        wanted: &ClusterDefinitions,
        prune: &[DefinitionKind],
    ) -> BTreeMap<String, usize> {
        let mut spared = BTreeMap::new();
        let mut is_compared = |kind, is_defined: bool, owner: Option<&str>| {
            let is_in_scope = owner.map_or(self.has_unowned, |owner| {
                self.owners.iter().any(|it| it == owner)
            });
            let is_spared = prune.contains(&kind) && !is_defined && !is_in_scope;
            if let Some(owner) = owner.filter(|_| is_spared) {
                *spared.entry(owner.to_owned()).or_default() += 1;
            }
            !is_spared
        };
        let both = [&self.planned, &self.tenants];
        let owner = |kind, name: &str| both.iter().find_map(|it| innermost(it.owners(kind, name)));
        present.topics.retain(|name, _| {
            is_compared(
                DefinitionKind::Topics,
                wanted.topics.contains_key(name),
                owner(ResourceType::Topic, name),
            )
        });
        present.groups.retain(|name, _| {
            is_compared(
                DefinitionKind::Groups,
                wanted.groups.contains_key(name),
                owner(ResourceType::Group, name),
            )
        });
        present.acls.retain(|acl| {
            is_compared(
                DefinitionKind::Acls,
                wanted.acls.contains(acl),
                owner(acl.resource_type, &acl.resource_name),
            )
        });
        present.quotas.retain(|entity, _| {
            let user = entity
                .0
                .get("user")
                .and_then(Option::as_deref)
                .unwrap_or_default();
            is_compared(
                DefinitionKind::Quotas,
                wanted.quotas.contains_key(entity),
                both.iter()
                    .find_map(|it| innermost(it.owners_of_user(user))),
            )
        });
        present.tenants.retain(|name, _| {
            is_compared(
                DefinitionKind::Tenants,
                wanted.tenants.contains_key(name),
                parent_of(name),
            )
        });
        spared
    }

    /// Hides from the comparison the tenants that the files do not define and that cannot be deleted. Returns their names,
    /// each with the reason.
    pub(super) async fn spare_tenants(
        &self,
        client: &Client,
        present: &mut ClusterDefinitions,
        wanted: &ClusterDefinitions,
    ) -> Result<Vec<(String, &'static str)>, CommandError> {
        let mut spared = Vec::new();
        // A namespace sorts after its tenant, and is decided first.
        for name in Vec::from_iter(present.tenants.keys().rev().cloned()) {
            let is_owner = self.owners.contains(&name);
            let keeps_namespace = self.tenants.namespaces_of(&name).any(|it| {
                wanted.tenants.contains_key(&*it.name) || !present.tenants.contains_key(&*it.name)
            });
            let reason = if wanted.tenants.contains_key(&name) {
                continue;
            } else if keeps_namespace {
                "it has namespaces"
            } else if !is_owner && owns_resources(client, &name).await? {
                "it owns resources"
            } else {
                continue;
            };
            present.tenants.remove(&name);
            spared.push((name, reason));
        }
        Ok(spared)
    }
}

async fn owns_resources(client: &Client, tenant: &str) -> Result<bool, CommandError> {
    let used = client.admin().tenant_status(tenant).await?.used;
    Ok(COUNTED_LIMITS
        .iter()
        .any(|limit| used.get(limit.name()).is_some_and(|count| *count > 0)))
}

fn innermost<'a>(owners: impl Iterator<Item = &'a std::sync::Arc<Tenant>>) -> Option<&'a str> {
    owners.last().map(|it| &*it.name)
}
