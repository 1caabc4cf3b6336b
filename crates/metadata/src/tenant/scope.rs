//! What the admins of tenants may manage without permissions on the cluster: ACLs, users, roles, quotas and namespaces.
//!
//! Whoever sets the password of a user, or joins a role, gains its permissions. So an admin cannot manage a user or a role
//! whose permissions reach beyond the admin's own.

use std::collections::BTreeSet;

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::tenants::parent_of;
use serde::{Deserialize, Serialize};

use super::{Tenant, Tenants};
use crate::acl::{ANY_NAME, AclEntry, Operation, PatternType, Permission, ResourceType};
use crate::image::MetadataImage;
use crate::operations::MetadataError;

/// The tenants and namespaces of which a client is an admin.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct TenantScope(pub BTreeSet<String>);

/// A scope in one image.
pub struct ManagedResources<'a> {
    scope: &'a TenantScope,
    tenants: &'a Tenants,
    /// The principals whose permissions reach beyond the scope.
    privileged: BTreeSet<&'a str>,
}

impl TenantScope {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the admin may see this tenant or namespace.
    pub fn includes(&self, name: &str) -> bool {
        self.0.contains(name) || self.may_define(name)
    }

    /// Only the level above creates, changes and deletes a namespace.
    pub fn may_define(&self, name: &str) -> bool {
        parent_of(name).is_some_and(|it| self.0.contains(it))
    }

    pub fn owns(&self, tenants: &Tenants, kind: ResourceType, name: &str) -> bool {
        tenants
            .owners(kind, name)
            .any(|it| self.0.contains(&*it.name))
    }

    pub fn owns_user(&self, tenants: &Tenants, user: &str) -> bool {
        tenants
            .owners_of_user(user)
            .any(|it| self.0.contains(&*it.name))
    }

    /// Whether all resources of an ACL are inside.
    pub fn owns_acl(&self, tenants: &Tenants, acl: &AclEntry) -> bool {
        self.owns(tenants, acl.resource_type, &acl.resource_name)
    }

    /// The error for something that the admin does not own.
    pub fn outside(&self, tenants: &Tenants, what: &str) -> MetadataError {
        let owned = self.0.iter().filter_map(|it| tenants.get(it));
        let prefixes = Vec::from_iter(
            owned
                .flat_map(|it| &it.prefixes)
                .take(10)
                .map(|it| format!("\"{it}\"")),
        );
        denied(format!(
            "the admin of a tenant can manage only {what} whose names begin with {}",
            prefixes.join(" or ")
        ))
    }

    pub fn in_image<'a>(&'a self, image: &'a MetadataImage) -> ManagedResources<'a> {
        let tenants = image.tenants();
        let allowing = || {
            image
                .acls()
                .map(|(_, acl)| acl)
                .filter(|it| it.permission == Permission::Allow)
        };
        let wide = allowing().filter(|it| is_wide(tenants, it));
        let mut privileged = BTreeSet::from_iter(wide.map(|it| it.principal.as_str()));
        let members = allowing().filter(|acl| acl.role().is_some_and(|it| privileged.contains(it)));
        let members = Vec::from_iter(members.map(|it| it.principal.as_str()));
        privileged.extend(members);
        for tenant in tenants.iter().filter(|it| !self.includes(&it.name)) {
            let admins = tenant
                .admins
                .iter()
                .filter(|it| is_protected_admin(tenants, tenant, it));
            privileged.extend(admins.map(String::as_str));
        }
        ManagedResources {
            scope: self,
            tenants,
            privileged,
        }
    }
}

impl ManagedResources<'_> {
    /// Whether the admin may create or delete an ACL.
    ///
    /// # Errors
    /// The error names the rule that forbids it.
    pub fn check_acl(&self, acl: &AclEntry) -> Result<(), MetadataError> {
        if !self.scope.owns_acl(self.tenants, acl) {
            return Err(self.scope.outside(self.tenants, "the ACLs of resources"));
        }
        match acl.role() {
            Some(role) => self.check_principal(role),
            None if acl.resource_type == ResourceType::User => Err(denied(
                "the admin of a tenant can grant roles, but no other permission on a user"
                    .to_owned(),
            )),
            None => Ok(()),
        }
    }

    /// Whether the admin may change the password or the quotas of a user. The caller also excludes super users.
    ///
    /// # Errors
    /// The error names the rule that forbids it.
    pub fn check_user(&self, user: &str) -> Result<(), MetadataError> {
        if !self.scope.owns_user(self.tenants, user) {
            return Err(self.scope.outside(self.tenants, "users"));
        }
        self.check_principal(&format!("User:{user}"))
    }

    fn check_principal(&self, principal: &str) -> Result<(), MetadataError> {
        if self.privileged.contains(principal) {
            Err(ManagedResources::privileged(principal))
        } else {
            Ok(())
        }
    }

    /// The error for a user or a role whose permissions reach beyond the tenant.
    pub fn privileged(principal: &str) -> MetadataError {
        denied(format!(
            "{principal} has permissions beyond your tenant, so changing it requires the ALTER permission on the cluster"
        ))
    }
}

fn is_wide(tenants: &Tenants, acl: &AclEntry) -> bool {
    match (acl.resource_type, acl.pattern_type) {
        // Old producers need this permission, which gives access to nothing.
        (ResourceType::Cluster, _) => acl.operation != Operation::IdempotentWrite,
        // A permission on a user creates delegation tokens that act as that user.
        (ResourceType::User, _) => acl.role().is_none(),
        (_, PatternType::Literal) => acl.resource_name == ANY_NAME,
        (kind, PatternType::Prefixed) => tenants.is_above_tenants(kind, &acl.resource_name),
    }
}

/// One tenant must not be able to take a user away from another by making it the admin of a namespace.
fn is_protected_admin(tenants: &Tenants, administered: &Tenant, admin: &str) -> bool {
    administered.parent().is_none_or(|parent| {
        tenants
            .owners(ResourceType::User, admin)
            .any(|it| *it.name == *parent)
    })
}

fn denied(message: String) -> MetadataError {
    MetadataError::new(ErrorCode::ClusterAuthorizationFailed, message)
}
