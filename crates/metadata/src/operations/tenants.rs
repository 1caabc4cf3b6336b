//! The rules for the configs of a tenant that concern other tenants, what it owns, and the brokers.

use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::tenants::{KEEP_RESOURCES, PREFIXES};

use super::MetadataError;
use crate::acl::ResourceType;
use crate::config::is_true;
use crate::image::{Configs, MetadataImage};
use crate::tenant::{COUNTED_LIMITS, Tenant, Tenants, check_tenant, counts};

/// It includes namespaces.
const TENANTS_MAX: usize = 10_000;
const NAMESPACES_MAX: usize = 100;

/// The tenants as they will be after a request.
pub(super) struct TenantPlan<'a> {
    image: &'a MetadataImage,
    tenants: Tenants,
}

impl<'a> TenantPlan<'a> {
    pub(super) fn new(image: &'a MetadataImage) -> TenantPlan<'a> {
        TenantPlan {
            image,
            tenants: image.tenants().clone(),
        }
    }

    /// Checks the next configs of a tenant and adds them to the plan. Without its prefixes, a tenant is deleted.
    pub(super) fn settle(&mut self, name: &str, next: &mut Configs) -> Result<(), MetadataError> {
        let keeps_resources = is_true(next.remove(KEEP_RESOURCES));
        let configs = Arc::new(next.clone());
        let checked = match (self.tenants.get(name), Tenant::read(name, &configs)) {
            (_, Some(new)) => check_tenant(name, next).and_then(|()| self.check_place(&new)),
            (Some(old), None) => {
                next.clear();
                self.check_deletion(old, keeps_resources)
            }
            (None, None) if next.is_empty() => Ok(()),
            (None, None) => Err(format!(
                "tenant {name:.100} does not exist: create it with `ottla tenant create`, or set {PREFIXES}"
            )),
        };
        checked.map_err(|why| MetadataError::new(ErrorCode::InvalidConfig, why))?;
        self.tenants.set(name, Some(&configs));
        Ok(())
    }

    fn check_place(&self, new: &Tenant) -> Result<(), String> {
        let tenants = &self.tenants;
        let is_new = tenants.get(&new.name).is_none();
        if is_new && tenants.iter().len() >= TENANTS_MAX {
            return Err(format!(
                "the limit of {TENANTS_MAX} tenants and namespaces has been reached: delete one first"
            ));
        }
        if let Some(parent) = new.parent() {
            let parent = tenants.get(parent).ok_or_else(|| {
                format!("tenant {parent} does not exist: create it before its namespaces")
            })?;
            if is_new && tenants.namespaces_of(&parent.name).count() >= NAMESPACES_MAX {
                return Err(format!(
                    "{parent} has reached the limit of {NAMESPACES_MAX} namespaces: delete one first"
                ));
            }
            check_inside(new, parent)?;
        }
        tenants
            .namespaces_of(&new.name)
            .try_for_each(|it| check_inside(it, new))?;
        for (at, prefix) in new.prefixes.iter().enumerate() {
            let above = tenants.owners_with_prefixes(ResourceType::Topic, prefix);
            let others = above.chain(tenants.with_prefix_below(prefix));
            let others =
                others.filter(|(it, _)| it.parent() == new.parent() && it.name != new.name);
            let own = new.prefixes[..at]
                .iter()
                .filter(|it| it.starts_with(prefix) || prefix.starts_with(*it));
            if let Some((owner, other)) = others
                .map(|(it, prefix)| (&**it, prefix))
                .chain(own.map(|it| (new, it.as_str())))
                .next()
            {
                return Err(format!(
                    "the prefix \"{prefix}\" overlaps the prefix \"{other}\" of {owner}: no prefix may begin with another one"
                ));
            }
        }
        Ok(())
    }

    fn check_deletion(&self, old: &Tenant, keeps_resources: bool) -> Result<(), String> {
        if let Some(namespace) = self.tenants.namespaces_of(&old.name).next() {
            return Err(format!(
                "{old} still has the {namespace}: delete its namespaces first"
            ));
        }
        let owned = COUNTED_LIMITS
            .into_iter()
            .filter(|_| !keeps_resources)
            .filter_map(|limit| {
                let count = *counts(self.image, limit).get(&*old.name)?;
                Some(format!("{}={count}", limit.name()))
            });
        let owned = Vec::from_iter(owned).join(", ");
        if owned.is_empty() {
            return Ok(());
        }
        Err(format!(
            "{old} still owns resources ({owned}): delete them first, or use --keep-resources to delete only the tenant"
        ))
    }
}

fn check_inside(namespace: &Tenant, tenant: &Tenant) -> Result<(), String> {
    let is_inside = |prefix: &&String| {
        tenant
            .prefixes
            .iter()
            .any(|it| prefix.starts_with(it) && prefix.len() > it.len())
    };
    match namespace.prefixes.iter().find(|it| !is_inside(it)) {
        Some(prefix) => Err(format!(
            "the prefix \"{prefix}\" of {namespace} must be longer than a prefix of {tenant}, and begin with it"
        )),
        None => Ok(()),
    }
}
