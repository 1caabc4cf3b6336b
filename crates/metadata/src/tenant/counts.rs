//! How much of the metadata each tenant owns. The controller decides one request at a time, so these limits are exact.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::tenants::TenantLimit;

use super::{Tenant, Tenants};
use crate::acl::{ResourceType, SUBJECT_PREFIX};
use crate::image::MetadataImage;
use crate::operations::MetadataError;
use crate::quota::{EntityName, QuotaEntity};
use crate::registry::RegistryState;

/// The limits whose use follows from the metadata.
pub const COUNTED_LIMITS: [TenantLimit; 6] = [
    TenantLimit::Partitions,
    TenantLimit::Users,
    TenantLimit::Acls,
    TenantLimit::Quotas,
    TenantLimit::Jobs,
    TenantLimit::SchemaBytes,
];

/// What each tenant and namespace uses of one of the [`COUNTED_LIMITS`]. Those that use nothing are missing.
pub fn counts(image: &MetadataImage, limit: TenantLimit) -> BTreeMap<&str, u64> {
    let (tenants, mut counts) = (image.tenants(), BTreeMap::new());
    let mut add = |owners: &mut dyn Iterator<Item = &'_ Arc<Tenant>>, count: usize| {
        for owner in owners.filter_map(|it| tenants.get(&it.name)) {
            *counts.entry(&*owner.name).or_default() += count as u64;
        }
    };
    match limit {
        TenantLimit::Partitions => image
            .topics()
            .filter(|it| !it.is_set_aside())
            .for_each(|it| {
                add(
                    &mut tenants.owners(ResourceType::Topic, &it.name),
                    it.partitions.len(),
                )
            }),
        TenantLimit::Users => image
            .scram_users()
            .for_each(|(user, _)| add(&mut tenants.owners_of_user(user), 1)),
        TenantLimit::Acls => image.acls().for_each(|(_, acl)| {
            add(
                &mut tenants.owners(acl.resource_type, &acl.resource_name),
                1,
            )
        }),
        TenantLimit::Jobs => image
            .defined_jobs()
            .for_each(|(group, _)| add(&mut tenants.owners(ResourceType::Group, group), 1)),
        TenantLimit::Quotas => {
            for (entity, _) in image.client_quotas().iter() {
                add(
                    &mut tenants.owners_of_user(entity.user().unwrap_or_default()),
                    1,
                );
            }
        }
        TenantLimit::SchemaBytes => return schema_bytes(tenants, image.registry()),
        TenantLimit::Storage
        | TenantLimit::ProduceRate
        | TenantLimit::ConsumeRate
        | TenantLimit::RequestTime
        | TenantLimit::Connections => {}
    }
    counts
}

/// The size of the subjects of each tenant and namespace, with their schemas and settings.
pub fn schema_bytes<'a>(tenants: &'a Tenants, registry: &RegistryState) -> BTreeMap<&'a str, u64> {
    let mut subjects = BTreeMap::<&str, BTreeSet<_>>::new();
    for subject in registry
        .subjects()
        .chain(registry.all_settings().map(|it| it.0))
    {
        for owner in tenants.owners(
            ResourceType::Topic,
            &[SUBJECT_PREFIX, subject.as_str()].concat(),
        ) {
            subjects.entry(&owner.name).or_default().insert(subject);
        }
    }
    subjects
        .iter()
        .map(|(owner, all)| (*owner, registry.size_bytes_of(all) as u64))
        .collect()
}

impl QuotaEntity {
    /// The user that the quota names, if it names one.
    pub fn user(&self) -> Option<&str> {
        match self {
            QuotaEntity::Client {
                user: EntityName::Named(user),
                ..
            } => Some(user),
            QuotaEntity::Client { .. } | QuotaEntity::Address(_) => None,
        }
    }
}

/// What the tenants use of one limit, including what a request has added so far.
pub(crate) struct TenantBudget<'a> {
    image: &'a MetadataImage,
    limit: TenantLimit,
    /// It is counted only when a request concerns a tenant.
    used: Option<BTreeMap<&'a str, u64>>,
}

impl<'a> TenantBudget<'a> {
    pub(crate) fn new(image: &'a MetadataImage, limit: TenantLimit) -> TenantBudget<'a> {
        TenantBudget {
            image,
            limit,
            used: None,
        }
    }

    /// Adds to the use of the owners of a resource. On an error, nothing is added.
    pub(crate) fn take(
        &mut self,
        kind: ResourceType,
        name: &str,
        count: usize,
    ) -> Result<(), MetadataError> {
        let (image, limit) = (self.image, self.limit);
        let owners = Vec::from_iter(image.tenants().owners(kind, name));
        if owners.is_empty() {
            return Ok(());
        }
        let used = self.used.get_or_insert_with(|| counts(image, limit));
        for owner in &owners {
            let now = used.get(&*owner.name).copied().unwrap_or(0);
            owner.check_use(limit, now, now + count as u64)?;
        }
        for owner in owners {
            *used.entry(&owner.name).or_default() += count as u64;
        }
        Ok(())
    }

    pub(crate) fn take_for_user(&mut self, user: &str) -> Result<(), MetadataError> {
        self.take(ResourceType::User, &format!("User:{user}"), 1)
    }
}

impl Tenant {
    /// A tenant that is above a lowered limit keeps what it has, but cannot add to it.
    pub(crate) fn check_use(
        &self,
        limit: TenantLimit,
        before: u64,
        after: u64,
    ) -> Result<(), MetadataError> {
        let Some(range) = self
            .limit(limit)
            .filter(|it| after > it.ceiling && after > before)
        else {
            return Ok(());
        };
        let name = limit.name();
        let above = self
            .parent()
            .map_or("an operator of the cluster".to_owned(), |it| {
                format!("an admin of tenant {it}")
            });
        let message = format!(
            "{self} would exceed its limit {name}={}: it uses {before}, and the request adds {}. Delete what is no longer needed, \
             or ask {above} to raise the limit",
            range.ceiling,
            after - before
        );
        Err(MetadataError::new(ErrorCode::PolicyViolation, message))
    }
}
