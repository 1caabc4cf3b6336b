//! Authorization: who may perform which operation on which resource.
//!
//! Handlers name Kafka's operation and resource, and build the response if access is denied; the
//! decision is made here alone.

use std::sync::Arc;

use ottla_config::AuthorizerSettings;
use ottla_metadata::acl::{ANY_NAME, ResourceType};
pub use ottla_metadata::acl::{CLUSTER_NAME, Operation};
use ottla_metadata::tenant::{Tenant, TenantScope};
use ottla_network::server::ClientPeer;
use ottla_security::principal::Principal;

use crate::acl_authorizer::AclAuthorizer;
use crate::metadata_cache::MetadataCache;

/// The resource that an operation applies to.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum AclResource<'a> {
    /// A topic, by name.
    Topic(&'a str),
    /// A group, by id.
    Group(&'a str),
    Cluster,
    /// A transactional id.
    TransactionalId(&'a str),
    /// The id of a delegation token.
    DelegationToken(&'a str),
    /// A principal, for example `User:ann`.
    User(&'a str),
    /// Any topic: an idempotent producer needs write access to at least one.
    AnyTopic,
}

impl<'a> AclResource<'a> {
    /// The type and name in ACLs.
    pub(crate) fn parts(self) -> (ResourceType, &'a str) {
        match self {
            AclResource::Topic(name) => (ResourceType::Topic, name),
            AclResource::Group(name) => (ResourceType::Group, name),
            AclResource::Cluster => (ResourceType::Cluster, CLUSTER_NAME),
            AclResource::TransactionalId(name) => (ResourceType::TransactionalId, name),
            AclResource::DelegationToken(id) => (ResourceType::DelegationToken, id),
            AclResource::User(principal) => (ResourceType::User, principal),
            AclResource::AnyTopic => (ResourceType::Topic, ANY_NAME),
        }
    }
}

const TOPIC_OPERATIONS: &[Operation] = &[
    Operation::Read,
    Operation::Write,
    Operation::Create,
    Operation::Delete,
    Operation::Alter,
    Operation::Describe,
    Operation::DescribeConfigs,
    Operation::AlterConfigs,
];

const GROUP_OPERATIONS: &[Operation] = &[
    Operation::Read,
    Operation::Delete,
    Operation::Describe,
    Operation::DescribeConfigs,
    Operation::AlterConfigs,
];

const CLUSTER_OPERATIONS: &[Operation] = &[
    Operation::Create,
    Operation::Alter,
    Operation::Describe,
    Operation::ClusterAction,
    Operation::DescribeConfigs,
    Operation::AlterConfigs,
    Operation::IdempotentWrite,
];

/// What the ACLs say about an operation on a resource.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum AclVerdict {
    Allowed,
    Denied,
    /// No ACL is for the resource, and such resources are open to everybody.
    Open,
    NotAllowed,
}

/// The authorizer.
#[derive(Default)]
pub struct Authorizer(Rules);

#[derive(Default)]
enum Rules {
    /// There is none: everybody may do everything.
    #[default]
    Disabled,
    /// For tests.
    Denying(Vec<Operation>),
    Acls(Box<AclAuthorizer>),
}

impl Authorizer {
    /// An authorizer that denies these operations to everyone, on every resource.
    pub fn denying(operations: &[Operation]) -> Authorizer {
        Authorizer(Rules::Denying(operations.to_vec()))
    }

    /// An authorizer that follows the ACLs in the metadata.
    pub fn with_acls(
        settings: AuthorizerSettings,
        metadata_cache: Arc<MetadataCache>,
    ) -> Authorizer {
        let acls = AclAuthorizer::new(settings, metadata_cache);
        Authorizer(Rules::Acls(Box::new(acls)))
    }

    /// Whether ACLs have an effect.
    pub fn is_enabled(&self) -> bool {
        !matches!(self.0, Rules::Disabled)
    }

    /// Whether the client may perform the operation on the resource.
    pub fn allows(
        &self,
        peer: &ClientPeer,
        operation: Operation,
        resource: AclResource<'_>,
    ) -> bool {
        let acls = match &self.0 {
            Rules::Disabled => return true,
            Rules::Denying(denied) => return !denied.contains(&operation),
            Rules::Acls(acls) => acls,
        };
        let (resource_type, name) = resource.parts();
        match resource {
            AclResource::AnyTopic => acls.allows_any(peer, operation, resource_type),
            _ => acls.allows(peer, operation, resource_type, name),
        }
    }

    /// For rights that several resources decide together.
    pub(crate) fn topic_verdict(
        &self,
        peer: &ClientPeer,
        operation: Operation,
        name: &str,
    ) -> AclVerdict {
        match &self.0 {
            Rules::Acls(acls) => acls.verdict(peer, operation, ResourceType::Topic, name),
            _ if self.allows(peer, operation, AclResource::Topic(name)) => AclVerdict::Allowed,
            _ => AclVerdict::Denied,
        }
    }

    /// The tenants and namespaces of which the client is an admin.
    pub fn tenant_scope(&self, peer: &ClientPeer) -> TenantScope {
        self.acls()
            .map(|it| it.client(peer).scope.clone())
            .unwrap_or_default()
    }

    /// The tenant of which the client is a member, and then its namespace.
    pub(crate) fn memberships(&self, peer: &ClientPeer) -> Vec<Arc<Tenant>> {
        let acls = self.acls().filter(|it| !it.is_super_user(&peer.principal));
        acls.map(|it| it.client(peer).memberships.clone())
            .unwrap_or_default()
    }

    /// Whether no ACL restricts the client. That is so for everybody if there is no authorizer, or if it is only tried out.
    pub(crate) fn is_unrestricted(&self, principal: &Principal) -> bool {
        match &self.0 {
            Rules::Disabled => true,
            Rules::Denying(_) => false,
            Rules::Acls(acls) => acls.is_trial() || acls.is_super_user(principal),
        }
    }

    pub(crate) fn is_super_user_name(&self, user: &str) -> bool {
        self.acls()
            .is_some_and(|it| it.is_super_user(&Principal::user(user)))
    }

    fn acls(&self) -> Option<&AclAuthorizer> {
        match &self.0 {
            Rules::Acls(acls) => Some(acls),
            Rules::Disabled | Rules::Denying(_) => None,
        }
    }

    /// Whether rejections are only logged (`ottla.authorizer.mode`).
    pub fn is_trial(&self) -> bool {
        matches!(&self.0, Rules::Acls(acls) if acls.is_trial())
    }

    /// All operations that the client may perform on a resource, as the bit field of Kafka's responses.
    pub fn allowed_operations(&self, peer: &ClientPeer, resource: AclResource<'_>) -> i32 {
        let operations = match resource {
            AclResource::Cluster => CLUSTER_OPERATIONS,
            AclResource::Topic(_) | AclResource::AnyTopic => TOPIC_OPERATIONS,
            AclResource::Group(_) => GROUP_OPERATIONS,
            // No response has authorized operations for them.
            AclResource::TransactionalId(_)
            | AclResource::DelegationToken(_)
            | AclResource::User(_) => &[],
        };
        let allowed = operations
            .iter()
            .filter(|&&operation| self.is_trial() || self.allows(peer, operation, resource));
        allowed.fold(0, |field, &operation| field | 1 << operation.code())
    }
}

#[cfg(test)]
mod tests {
    use ottla_security::principal::Principal;

    use super::*;

    fn peer() -> ClientPeer {
        ClientPeer {
            address: "127.0.0.1:1".parse().unwrap(),
            listener: "PLAINTEXT".into(),
            connection_id: 0,
            principal: Principal::anonymous(),
            groups: Default::default(),
            may_delegate: false,
            is_job: false,
            software: Default::default(),
            tenant: Default::default(),
            used_topics: Default::default(),
            failures: Default::default(),
        }
    }

    #[test]
    fn authorized_operations_match_kafka_without_an_authorizer() {
        let authorizer = Authorizer::default();
        assert_eq!(
            authorizer.allowed_operations(&peer(), AclResource::Topic("t")),
            3576
        );
        assert_eq!(
            authorizer.allowed_operations(&peer(), AclResource::Cluster),
            8096
        );
        assert_eq!(
            authorizer.allowed_operations(&peer(), AclResource::Group("g")),
            3400
        );
    }

    #[test]
    fn denied_operations_are_not_in_the_bit_field() {
        let authorizer = Authorizer::denying(&[Operation::Alter]);
        assert!(!authorizer.allows(&peer(), Operation::Alter, AclResource::Topic("t")));
        assert_eq!(
            authorizer.allowed_operations(&peer(), AclResource::Topic("t")),
            3576 - 128
        );
    }
}
