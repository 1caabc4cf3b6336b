//! The requests for ACLs, users, quotas and tenants need a permission on the cluster. The admin of a tenant may send them
//! too, for what the tenant owns.

use ottla_config::HTTP_LISTENER;
use ottla_metadata::acl::ResourceType;
use ottla_metadata::operations::MetadataError;
use ottla_metadata::tenant::{ManagedResources, Tenant, TenantScope};
use ottla_protocol::ErrorCode;
use ottla_security::principal::Principal;

use crate::access::Access;
use crate::authorizer::{AclResource, Operation};
use crate::context::RequestContext;

/// What a client may administer.
#[derive(Clone, Debug)]
pub enum AdminReach {
    Cluster,
    Tenants(TenantScope),
}

impl AdminReach {
    /// `None` for the whole cluster.
    pub fn scope(&self) -> Option<&TenantScope> {
        match self {
            AdminReach::Cluster => None,
            AdminReach::Tenants(scope) => Some(scope),
        }
    }

    /// Whether it is the whole cluster, or a scope for which `is_inside` holds.
    pub fn covers(&self, is_inside: impl FnOnce(&TenantScope) -> bool) -> bool {
        self.scope().is_none_or(is_inside)
    }
}

impl RequestContext<'_> {
    /// Asks whether the client may perform the operation on the cluster, or is at least the admin of a tenant.
    pub fn authorize_administration(
        &self,
        operation: Operation,
    ) -> (Access, Result<AdminReach, MetadataError>) {
        let authorizer = &self.broker.security.authorizer;
        let scope = authorizer.tenant_scope(self.peer);
        if !scope.is_empty()
            && !authorizer.is_trial()
            && !self.has_right(operation, AclResource::Cluster)
        {
            return (Access::of_tenant_admin(), Ok(AdminReach::Tenants(scope)));
        }
        let (access, is_allowed) = self.authorize(operation, AclResource::Cluster);
        let denied = || MetadataError::from_code(ErrorCode::ClusterAuthorizationFailed);
        (
            access,
            is_allowed.then_some(AdminReach::Cluster).ok_or_else(denied),
        )
    }

    /// Like [`Self::authorize_administration`], but a request that concerns only the client's own password needs no permission.
    pub fn authorize_passwords(
        &self,
        operation: Operation,
        is_own: bool,
    ) -> (Access, Result<AdminReach, MetadataError>) {
        if is_own && !self.has_right(operation, AclResource::Cluster) {
            (
                Access::of_tenant_admin(),
                Ok(AdminReach::Tenants(
                    self.broker.security.authorizer.tenant_scope(self.peer),
                )),
            )
        } else {
            self.authorize_administration(operation)
        }
    }

    /// Whether the client is this user itself, and does not act for it with a delegation token.
    pub fn is_own_user(&self, user: &str) -> bool {
        // The HTTP port accepts no delegation tokens.
        let is_itself =
            self.peer.may_delegate || *self.peer.listener == *HTTP_LISTENER && !self.peer.is_job;
        is_itself && self.peer.principal == Principal::user(user)
    }

    /// The error for a resource that the client has no permission for. A member of a tenant is told if the name is the cause.
    pub fn denial(&self, code: ErrorCode, kind: ResourceType, name: &str) -> MetadataError {
        let (image, mut error) = (self.metadata_image(), MetadataError::from_code(code));
        let memberships = self.broker.security.authorizer.memberships(self.peer);
        let is_owned = |tenant: &Tenant| {
            image
                .tenants()
                .owners(kind, name)
                .any(|it| it.name == tenant.name)
        };
        if let Some(tenant) = memberships.last().filter(|it| !is_owned(it)) {
            let prefixes = Vec::from_iter(
                tenant
                    .prefixes
                    .iter()
                    .take(10)
                    .map(|it| format!("\"{it}\"")),
            );
            let denied = error.message.trim_end_matches('.');
            error.message = format!(
                "{denied}: the names that {tenant} owns begin with {}",
                prefixes.join(" or ")
            );
        }
        error
    }

    /// Checks that the admin of a tenant may change the password or the quotas of a user.
    ///
    /// # Errors
    /// The error names the rule that forbids it.
    pub fn check_managed_user(
        &self,
        managed: &ManagedResources<'_>,
        user: &str,
    ) -> Result<(), MetadataError> {
        managed.check_user(user)?;
        if self.broker.security.authorizer.is_super_user_name(user) {
            return Err(ManagedResources::privileged(&format!("User:{user}")));
        }
        Ok(())
    }
}
