//! The requests for ACLs, users, quotas and tenants need a permission on the cluster. The admin of a tenant may send them
//! too, for what the tenant owns.

use ottla_metadata::operations::MetadataError;
use ottla_metadata::tenant::{ManagedResources, TenantScope};
use ottla_protocol::ErrorCode;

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
