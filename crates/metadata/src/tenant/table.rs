//! All tenants and namespaces, with the indexes that find the owners of a name and the tenant of a client.
//!
//! Invariants, which the controller checks: the prefixes of two tenants do not overlap. Each prefix of a namespace lies
//! inside one of its tenant, and overlaps no other namespace. So a name has at most two owners.

use std::ops::Bound;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use ottla_protocol::extensions::tenants::own_prefix;

use super::definition::{PREFIX_CHARACTERS_MAX, Tenant};
use crate::acl::{AclEntry, Permission, ResourceType};
use crate::image::Configs;

/// What the names of dead-letter topics begin with by default.
pub const DEAD_LETTER_PREFIX: &str = "dlq.";
/// A name that begins with one of these could belong to another tenant, which [`wrappers`] would find behind it.
pub(super) const RESERVED_PREFIXES: [&str; 3] = [DEAD_LETTER_PREFIX, "ottla.", "forward."];

/// What stands before and after a tenant's name in the subjects of its registry context, and in those of its Protobuf imports.
pub(super) const SUBJECT_FRAMES: [(&str, u8); 2] = [("subject::.", b':'), ("subject:", b'/')];

/// What can stand before a tenant's prefix in a name that it owns, the longest first.
pub(super) fn wrappers(kind: ResourceType) -> &'static [&'static str] {
    match kind {
        ResourceType::Topic => &[
            "subject:dlq.",
            "subject::.",
            "subject:",
            DEAD_LETTER_PREFIX,
            "",
        ],
        ResourceType::Group | ResourceType::TransactionalId => &[
            "ottla.job.forward.dlq.",
            "ottla.job.forward.",
            "ottla.job.",
            "",
        ],
        ResourceType::User => &["User:", "Role:"],
        ResourceType::Cluster | ResourceType::DelegationToken => &[],
    }
}

/// Clones share their data.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Tenants {
    by_name: OrdMap<Arc<str>, Arc<Tenant>>,
    /// A prefix and its owner. While the records of a request are applied, two owners can have the same prefix.
    prefixes: OrdMap<Arc<str>, OrdSet<Arc<str>>>,
    /// The tenants that list a principal as an admin or a member.
    listed: OrdMap<Arc<str>, OrdSet<Arc<str>>>,
}

impl Tenants {
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Whether nothing has changed since one of the two was cloned from the other.
    pub fn ptr_eq(&self, other: &Tenants) -> bool {
        self.by_name.ptr_eq(&other.by_name) || (self.is_empty() && other.is_empty())
    }

    pub fn get(&self, name: &str) -> Option<&Arc<Tenant>> {
        self.by_name.get(name)
    }

    /// Ordered by name, so a tenant comes before its namespaces.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Arc<Tenant>> {
        self.by_name.values()
    }

    pub fn namespaces_of(&self, tenant: &str) -> impl Iterator<Item = &Arc<Tenant>> {
        let prefix = own_prefix(tenant);
        let from_first = self.by_name.range(Arc::<str>::from(&*prefix)..);
        from_first.map_while(move |(name, it)| name.starts_with(&prefix).then_some(it))
    }

    /// The tenant that owns a name, and then its namespace. For a prefix, they own all names that begin with it.
    pub fn owners<'t>(
        &'t self,
        kind: ResourceType,
        name: &str,
    ) -> impl Iterator<Item = &'t Arc<Tenant>> {
        self.owners_with_prefixes(kind, name)
            .map(|(tenant, _)| tenant)
    }

    /// Whether an ACL applies to operators too. The admin of a tenant must not be able to hide its resources from them, or to
    /// make the backup of the cluster fail.
    pub fn binds_operators(&self, acl: &AclEntry) -> bool {
        acl.permission == Permission::Allow
            || self
                .owners(acl.resource_type, &acl.resource_name)
                .next()
                .is_none()
    }

    /// The owners of a user, who is named without `User:`.
    pub fn owners_of_user<'t>(&'t self, user: &str) -> impl Iterator<Item = &'t Arc<Tenant>> {
        self.owners_from(user, 0).map(|(tenant, _)| tenant)
    }

    /// Each owner comes with the part of the name that ends with its prefix.
    pub fn owners_with_prefixes<'t, 'n>(
        &'t self,
        kind: ResourceType,
        name: &'n str,
    ) -> impl Iterator<Item = (&'t Arc<Tenant>, &'n str)> {
        let wrapper = wrappers(kind).iter().find(|it| name.starts_with(**it));
        self.owners_from(name, wrapper.map_or(name.len(), |it| it.len()))
    }

    fn owners_from<'t, 'n>(
        &'t self,
        name: &'n str,
        start: usize,
    ) -> impl Iterator<Item = (&'t Arc<Tenant>, &'n str)> {
        let length = if self.is_empty() {
            0
        } else {
            PREFIX_CHARACTERS_MAX
        };
        let bytes = name.bytes().enumerate().skip(start).take(length);
        bytes.filter_map(move |(last, byte)| {
            let owner = if b".-".contains(&byte) {
                self.get(self.prefixes.get(&name[start..=last])?.get_min()?)
            } else if SUBJECT_FRAMES.contains(&(&name[..start], byte)) {
                self.get(&name[start..last])
            } else {
                None
            };
            Some((owner?, &name[..=last]))
        })
    }

    /// The owners of the prefixes that begin with this text.
    pub(crate) fn with_prefix_below<'t>(
        &'t self,
        text: &'t str,
    ) -> impl Iterator<Item = (&'t Arc<Tenant>, &'t str)> {
        let from_first = self
            .prefixes
            .range::<_, str>((Bound::Included(text), Bound::Unbounded));
        let below = from_first.take_while(move |it| it.0.starts_with(text));
        below.flat_map(|(prefix, owners)| {
            owners
                .iter()
                .filter_map(|it| Some((self.get(it)?, &**prefix)))
        })
    }

    /// Whether a prefix that no tenant owns covers names that one owns.
    pub(super) fn is_above_tenants(&self, kind: ResourceType, prefix: &str) -> bool {
        let reaches = |wrapper: &&str| {
            wrapper.starts_with(prefix)
                || prefix
                    .strip_prefix(wrapper)
                    .is_some_and(|it| self.with_prefix_below(it).next().is_some())
        };
        self.owners(kind, prefix).next().is_none() && wrappers(kind).iter().any(reaches)
    }

    /// The owner for whom a topic name is reserved, because Kafka does not distinguish `_` from `.` in it.
    pub(crate) fn reserving(&self, topic: &str) -> Option<&Arc<Tenant>> {
        let (first, rest) = topic.split_at_checked(1)?;
        let dotted = format!("{first}{}", rest.replace('_', "."));
        let other = self.owners(ResourceType::Topic, &dotted).last()?;
        self.owners(ResourceType::Topic, topic)
            .all(|it| it.name != other.name)
            .then_some(other)
    }

    /// The tenant of a client, and then its namespace. `principals` are its own and those of its groups.
    ///
    /// The prefix of a user's name decides. Otherwise it is the first one by name that lists one of the principals. A suspended
    /// one comes last, so that it does not lock the client out of the others.
    pub fn memberships(&self, principals: &[String]) -> Vec<Arc<Tenant>> {
        let user = principals.first().and_then(|it| it.strip_prefix("User:"));
        let named = Vec::from_iter(self.owners_of_user(user.unwrap_or_default()));
        let on_level = |parent: Option<&str>| {
            let listing = self.listing(principals).filter(|it| it.parent() == parent);
            let by_name = named.iter().copied().find(|it| it.parent() == parent);
            by_name
                .or_else(|| listing.min_by_key(|it| (it.is_suspended, &it.name)))
                .cloned()
        };
        let Some(tenant) = on_level(None) else {
            return Vec::new();
        };
        let namespace = on_level(Some(&tenant.name));
        [tenant].into_iter().chain(namespace).collect()
    }

    /// The tenants and namespaces that have one of these principals as an admin, unless they are suspended.
    pub fn administered_by<'t>(
        &'t self,
        principals: &[String],
    ) -> impl Iterator<Item = &'t Arc<Tenant>> {
        self.listing(principals).filter(|tenant| {
            let parent = tenant.parent().and_then(|it| self.get(it));
            principals.iter().any(|it| tenant.admins.contains(it))
                && !tenant.is_suspended
                && parent.is_none_or(|it| !it.is_suspended)
        })
    }

    fn listing<'t>(&'t self, principals: &[String]) -> impl Iterator<Item = &'t Arc<Tenant>> {
        let names = principals
            .iter()
            .filter_map(|it| self.listed.get(it.as_str()));
        names.flatten().filter_map(|it| self.get(it))
    }

    /// Replaces a tenant with what these configs define.
    pub(crate) fn set(&mut self, name: &str, configs: Option<&Arc<Configs>>) {
        if let Some(old) = self.by_name.remove(name) {
            self.index(&old, |owners| _ = owners.remove(name));
        }
        if let Some(new) = configs.and_then(|it| Tenant::read(name, it)) {
            self.index(&new, |owners| _ = owners.insert(Arc::clone(&new.name)));
            self.by_name.insert(Arc::clone(&new.name), Arc::new(new));
        }
    }

    fn index(&mut self, tenant: &Tenant, change: impl Fn(&mut OrdSet<Arc<str>>)) {
        let update = |index: &mut OrdMap<Arc<str>, OrdSet<Arc<str>>>, key: &str| {
            let owners = index.entry(key.into()).or_default();
            change(owners);
            if owners.is_empty() {
                index.remove(key);
            }
        };
        tenant
            .prefixes
            .iter()
            .for_each(|it| update(&mut self.prefixes, it));
        tenant
            .admins
            .iter()
            .chain(&tenant.members)
            .for_each(|it| update(&mut self.listed, it));
    }
}

/// The configs of each tenant, by name.
impl FromIterator<(String, Configs)> for Tenants {
    fn from_iter<T: IntoIterator<Item = (String, Configs)>>(all: T) -> Tenants {
        let mut tenants = Tenants::default();
        for (name, configs) in all {
            tenants.set(&name, Some(&Arc::new(configs)));
        }
        tenants
    }
}
