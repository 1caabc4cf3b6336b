//! Authorization by the ACLs in the cluster metadata (`authorizer.class.name`).
//!
//! The ACLs that concern a client are compiled at its first request, and again when any ACL or tenant has changed. Clients with the
//! same principal and groups share them, unless an ACL tells their addresses apart. A check takes no lock and allocates nothing.

use std::net::IpAddr;
use std::sync::Arc;

use arc_swap::ArcSwap;
use imbl::ordmap::DiffItem;
use imbl::{OrdMap, Vector};
use ottla_config::AuthorizerSettings;
use ottla_metadata::acl::{
    AclEntry, CLUSTER_NAME, EVERYBODY, NamedNetworks, Network, Operation, ResourceType, Rights,
    Subject, roles_of,
};
use ottla_metadata::image::{AclsById, MetadataImage};
use ottla_metadata::operations::is_founding_acl;
use ottla_metadata::tenant::{Tenant, TenantScope, Tenants};
use ottla_network::server::ClientPeer;
use ottla_protocol::extensions::links::SET_ASIDE;
use ottla_security::principal::Principal;

use crate::authorizer::AclVerdict;
use crate::limits::COMPILED_RIGHTS_BYTES_MAX;
use crate::metadata_cache::MetadataCache;

pub(crate) struct AclAuthorizer {
    settings: AuthorizerSettings,
    local_administrator: Principal,
    metadata_cache: Arc<MetadataCache>,
    compiled: ArcSwap<CompiledRights>,
}

/// The principals of a client's groups.
type Groups = Arc<Vec<String>>;

/// What the rights of a client depend on, besides its principal.
type Circumstances = (Option<Network>, Groups);

/// What one client may do.
#[derive(Default)]
pub(crate) struct ClientRights {
    /// They include what the client may do as the admin of a tenant.
    rights: Rights,
    /// If resources without ACLs are open to this client, those that are not.
    closed: Option<Arc<Rights>>,
    pub(crate) scope: TenantScope,
    pub(crate) memberships: Vec<Arc<Tenant>>,
}

impl ClientRights {
    /// An estimate.
    fn memory_bytes(&self) -> usize {
        1_000 + 100 * self.rights.pattern_count()
    }
}

/// What was compiled from one version of the ACLs and the tenants.
#[derive(Clone, Default)]
struct CompiledRights {
    acls: AclsById,
    tenants: Tenants,
    by_principal: OrdMap<String, AclsById>,
    networks: NamedNetworks,
    /// The resources that have ACLs or belong to a tenant; only needed if others are open to everybody.
    resources: Option<Arc<Rights>>,
    by_client: OrdMap<Principal, OrdMap<Circumstances, Arc<ClientRights>>>,
    /// The keys of `by_client`, the oldest first.
    clients: Vector<(Principal, Circumstances)>,
    client_bytes: usize,
}

impl AclAuthorizer {
    pub(crate) fn new(
        settings: AuthorizerSettings,
        metadata_cache: Arc<MetadataCache>,
    ) -> AclAuthorizer {
        let none =
            CompiledRights::default().changed_to(&AclsById::new(), &Tenants::default(), &settings);
        AclAuthorizer {
            settings,
            local_administrator: Principal::local_administrator(),
            metadata_cache,
            compiled: ArcSwap::from_pointee(none),
        }
    }

    pub(crate) fn allows(
        &self,
        peer: &ClientPeer,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> bool {
        self.is_super_user(&peer.principal) || {
            let image = self.metadata_cache.current();
            let client = self.client_in(&image, peer);
            let allows = |name: &str| {
                client.rights.allows(operation, resource_type, name)
                    || client
                        .closed
                        .as_ref()
                        .is_some_and(|all| !all.allows(operation, resource_type, name))
            };
            // Records that a link has set aside stay subject to the ACLs of the topic that they came from.
            let original = || {
                let topic = (resource_type == ResourceType::Topic).then(|| image.topic(name));
                topic.flatten()?.configs.get(SET_ASIDE)
            };
            allows(name) && original().is_none_or(|it| allows(it.trim()))
        }
    }

    pub(crate) fn verdict(
        &self,
        peer: &ClientPeer,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> AclVerdict {
        let rights = &self.client(peer).rights;
        if self.is_super_user(&peer.principal) || rights.allows(operation, resource_type, name) {
            AclVerdict::Allowed
        } else if rights.denies(operation, resource_type, name) {
            AclVerdict::Denied
        } else if self.allows(peer, operation, resource_type, name) {
            AclVerdict::Open
        } else {
            AclVerdict::NotAllowed
        }
    }

    /// Whether there can be a resource of this type for which the operation is allowed.
    pub(crate) fn allows_any(
        &self,
        peer: &ClientPeer,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        // Kafka asks for a resource of this name first.
        self.allows(peer, operation, resource_type, "hardcode") || {
            let rights = &self.client(peer).rights;
            rights.allows_any(operation, resource_type)
        }
    }

    pub(crate) fn is_trial(&self) -> bool {
        self.settings.is_trial
    }

    pub(crate) fn is_super_user(&self, principal: &Principal) -> bool {
        self.settings.super_users.contains(principal) || *principal == self.local_administrator
    }

    pub(crate) fn client(&self, peer: &ClientPeer) -> Arc<ClientRights> {
        self.client_in(&self.metadata_cache.current(), peer)
    }

    fn client_in(&self, image: &MetadataImage, peer: &ClientPeer) -> Arc<ClientRights> {
        let (acls, tenants) = (image.acls_by_id(), image.tenants());
        let (address, groups) = (peer.address.ip(), peer.groups.current());
        let compiled = self.compiled.load();
        let is_current = compiled.acls.ptr_eq(acls) && compiled.tenants.ptr_eq(tenants);
        let mut client = (compiled.networks.narrowest(address), groups);
        if is_current && let Some(rights) = compiled.find(&peer.principal, &client) {
            return Arc::clone(rights);
        }
        let mut next = if is_current {
            CompiledRights::clone(&compiled)
        } else {
            compiled.changed_to(acls, tenants, &self.settings)
        };
        client.0 = next.networks.narrowest(address);
        let rights = Arc::new(next.compile(&peer.principal, address, &client.1));
        next.insert(&peer.principal, client, Arc::clone(&rights));
        // Another request may have done the same: then one of both does it again.
        self.compiled.store(Arc::new(next));
        rights
    }
}

impl CompiledRights {
    /// For another version, compiled for no client yet.
    fn changed_to(
        &self,
        acls: &AclsById,
        tenants: &Tenants,
        settings: &AuthorizerSettings,
    ) -> CompiledRights {
        let resources = settings.allow_everyone_if_no_acl_found.then(|| {
            // Those that a new cluster's first user begins with are for everything, and close nothing to others.
            let restricting = acls.iter().filter(|(id, _)| !is_founding_acl(**id));
            let owned = Vec::from_iter(tenants.iter().flat_map(|it| it.owned_patterns(EVERYBODY)));
            Arc::new(Rights::of_resources(
                restricting.map(|(_, acl)| &**acl).chain(&owned),
            ))
        });
        let (mut by_principal, mut networks) = (self.by_principal.clone(), self.networks.clone());
        for change in self.acls.diff(acls) {
            let (removed, added) = match change {
                DiffItem::Add(id, acl) => (None, Some((id, acl))),
                DiffItem::Remove(id, acl) => (Some((id, acl)), None),
                DiffItem::Update { old, new } => (Some(old), Some(new)),
            };
            if let Some((id, acl)) = removed {
                networks.remove(&acl.host);
                remove_inner(&mut by_principal, &acl.principal, id);
            }
            if let Some((id, acl)) = added {
                networks.add(&acl.host);
                let of_principal = by_principal.entry(acl.principal.clone()).or_default();
                of_principal.insert(*id, Arc::clone(acl));
            }
        }
        CompiledRights {
            acls: acls.clone(),
            tenants: tenants.clone(),
            by_principal,
            networks,
            resources,
            ..CompiledRights::default()
        }
    }

    fn find(&self, principal: &Principal, client: &Circumstances) -> Option<&Arc<ClientRights>> {
        self.by_client.get(principal)?.get(client)
    }

    /// Adds a client that is not there yet, and evicts as many others as necessary.
    fn insert(&mut self, principal: &Principal, client: Circumstances, rights: Arc<ClientRights>) {
        self.client_bytes += rights.memory_bytes();
        while self.client_bytes > COMPILED_RIGHTS_BYTES_MAX
            && let Some((principal, client)) = self.clients.pop_front()
        {
            let evicted = remove_inner(&mut self.by_client, &principal, &client);
            self.client_bytes -= evicted.map_or(0, |it| it.memory_bytes());
        }
        self.clients.push_back((principal.clone(), client.clone()));
        self.by_client
            .entry(principal.clone())
            .or_default()
            .insert(client, rights);
    }

    /// The rights of a client, its groups and its roles.
    fn compile(&self, principal: &Principal, address: IpAddr, groups: &Groups) -> ClientRights {
        let mut own = vec![principal.to_string()];
        own.extend(groups.iter().cloned());
        let subject = |principals| Subject {
            principals,
            address,
        };
        let mut principals = own.clone();
        principals.extend(roles_of(self.concerning(&own), subject(&own)));
        let administered = Vec::from_iter(self.tenants.administered_by(&own));
        let as_admin = Vec::from_iter(administered.iter().flat_map(|it| it.admin_acls(&own[0])));
        let acls = || self.concerning(&principals).chain(&as_admin);
        let mut rights = Rights::of_subject(acls(), subject(&principals));
        // An operator belongs to no tenant, so that suspending one cannot lock out whoever has to resume it.
        let is_operator = rights.allows(Operation::Alter, ResourceType::Cluster, CLUSTER_NAME);
        let memberships = if is_operator {
            let binding = acls().filter(|it| self.tenants.binds_operators(it));
            rights = Rights::of_subject(binding, subject(&principals));
            Vec::new()
        } else {
            self.tenants.memberships(&own)
        };
        if memberships.iter().any(|it| it.is_suspended) {
            return ClientRights {
                memberships,
                ..ClientRights::default()
            };
        }
        ClientRights {
            rights,
            closed: self.resources.clone().filter(|_| memberships.is_empty()),
            scope: TenantScope(administered.iter().map(|it| it.name.to_string()).collect()),
            memberships,
        }
    }

    /// The ACLs of these principals and of everybody.
    fn concerning<'a>(&'a self, principals: &'a [String]) -> impl Iterator<Item = &'a AclEntry> {
        let named = principals.iter().map(String::as_str);
        let lists = named.chain([EVERYBODY]);
        let lists = lists.filter_map(|principal| self.by_principal.get(principal));
        lists.flat_map(OrdMap::values).map(|acl| &**acl)
    }
}

/// Leaves no empty map behind.
fn remove_inner<K: Clone + Ord, I: Clone + Ord, V: Clone>(
    maps: &mut OrdMap<K, OrdMap<I, V>>,
    key: &K,
    inner: &I,
) -> Option<V> {
    let map = maps.get_mut(key)?;
    let removed = map.remove(inner);
    if map.is_empty() {
        maps.remove(key);
    }
    removed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn twice_as_many_clients_as_fit_evict_the_oldest() {
        let (mut compiled, rights) = (CompiledRights::default(), Arc::<ClientRights>::default());
        let fitting = COMPILED_RIGHTS_BYTES_MAX / rights.memory_bytes();
        let (user, client) = (
            |it: usize| Principal::user(it.to_string()),
            Circumstances::default(),
        );
        for number in 0..2 * fitting {
            compiled.insert(&user(number), client.clone(), Arc::clone(&rights));
        }
        let kept = [fitting - 1, fitting].map(|it| compiled.find(&user(it), &client).is_some());
        assert_eq!((kept, compiled.by_client.len()), ([false, true], fitting));
    }
}
