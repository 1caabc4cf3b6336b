//! Who may do what with a subject. Kafka's ACLs have no resource type for that, and its tools could not manage a new one.
//!
//! So a subject is the topic `subject:NAME`, a name that no real topic can have. `T-key` and `T-value` also follow the
//! topic `T`: an ACL for either allows, and one that denies either wins.

use std::collections::BTreeSet;

use ottla_metadata::acl::{ResourceType, SUBJECT_PREFIX};
use ottla_metadata::registry::{
    DEFAULT_CONTEXT, RegistryState, SchemaKey, StoredSchema, SubjectName,
};
use ottla_network::server::ClientPeer;
use ottla_protocol::extensions::links::UNSENT_SUBJECT_SUFFIX;

use crate::audit::Rejection;
use crate::authorizer::{AclResource, AclVerdict, Operation};
use crate::context::BrokerContext;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SubjectOperation {
    /// Also for those who may write: producers look schemas up.
    Read,
    Register,
    Delete,
    /// Changing its compatibility, mode and other settings.
    Configure,
}

/// The rights of one client of the registry.
#[derive(Clone, Copy)]
pub struct SubjectRights<'a> {
    pub broker: &'a BrokerContext,
    pub peer: &'a ClientPeer,
    /// For the audit log.
    pub api: &'a str,
}

impl SubjectRights<'_> {
    /// Whether a list has the subject for the client.
    pub fn shows(&self, subject: &SubjectName) -> bool {
        self.may(SubjectOperation::Read, subject)
    }

    /// Whether the client could do something that it has not asked for.
    pub fn may(&self, operation: SubjectOperation, subject: &SubjectName) -> bool {
        self.broker.security.authorizer.is_trial() || self.allows(operation, subject)
    }

    pub fn is_tenant_admin(&self) -> bool {
        !self
            .broker
            .security
            .authorizer
            .tenant_scope(self.peer)
            .is_empty()
    }

    /// Whether the client is an admin of a tenant that owns the subject or the context.
    pub fn administers(&self, subject: &SubjectName) -> bool {
        let (scope, image) = (
            self.broker.security.authorizer.tenant_scope(self.peer),
            self.broker.metadata_cache.current(),
        );
        scope.owns(
            image.tenants(),
            ResourceType::Topic,
            &resource_name(subject),
        )
    }

    /// Whether the client may read a subject that has the schema. Only the rejection of all is audited.
    pub fn may_read_schema(&self, registry: &RegistryState, key: &SchemaKey) -> bool {
        let mut subjects = registry.versions_with(key).map(|it| it.0).peekable();
        let first = subjects.peek().copied();
        subjects.any(|it| self.shows(it))
            || first.is_some_and(|it| self.is_authorized(SubjectOperation::Read, it))
    }

    /// A subject that the client may not read, and to which the schema refers directly or by way of others.
    pub fn unreadable_reference(
        &self,
        registry: &RegistryState,
        context: &str,
        schema: &StoredSchema,
    ) -> Option<SubjectName> {
        let targets = |context: &str, schema: &StoredSchema| {
            let references = schema.references.iter();
            Vec::from_iter(references.map(|it| (it.subject_from(context), it.version)))
        };
        let (mut open, mut seen) = (targets(context, schema), BTreeSet::new());
        while let Some((subject, number)) = open.pop() {
            if !self.is_authorized(SubjectOperation::Read, &subject) {
                return Some(subject);
            } else if let Some(version) = registry.version(&subject, number)
                && seen.insert((subject.clone(), number))
            {
                open.extend(targets(
                    subject.context(),
                    registry.schema_of(&subject, version),
                ));
            }
        }
        None
    }

    /// Whether the client may do what it has asked for. A rejection is audited.
    pub fn is_authorized(&self, operation: SubjectOperation, subject: &SubjectName) -> bool {
        self.allows(operation, subject) || {
            let resource = resource_name(subject);
            self.reject(operation.in_acls()[0], AclResource::Topic(&resource))
        }
    }

    /// For what concerns a context or the whole registry. A rejection is audited.
    pub fn is_authorized_in_cluster(&self, operation: Operation) -> bool {
        let cluster = AclResource::Cluster;
        self.broker
            .security
            .authorizer
            .allows(self.peer, operation, cluster)
            || self.reject(operation, cluster)
    }

    fn allows(&self, operation: SubjectOperation, subject: &SubjectName) -> bool {
        let authorizer = &self.broker.security.authorizer;
        if !authorizer.is_enabled() {
            return true;
        }
        // Schemas that a link has set aside stay subject to the ACLs of the subject that they came from.
        let original = subject.as_str().strip_suffix(UNSENT_SUBJECT_SUFFIX);
        let original = original.map(|it| SubjectName::from(it.to_owned()));
        self.allows_by_name(operation, subject)
            && original.is_none_or(|it| self.allows_by_name(operation, &it))
    }

    fn allows_by_name(&self, operation: SubjectOperation, subject: &SubjectName) -> bool {
        let (authorizer, resource) = (&self.broker.security.authorizer, resource_name(subject));
        let verdict = |operation, name| authorizer.topic_verdict(self.peer, operation, name);
        operation.in_acls().iter().any(|&operation| {
            let of_topic = topic_of(subject).map(|topic| verdict(operation, topic));
            combined(verdict(operation, &resource), of_topic)
        })
    }

    /// Returns whether it is done nevertheless.
    fn reject(&self, operation: Operation, resource: AclResource<'_>) -> bool {
        let is_trial = self.broker.security.authorizer.is_trial();
        let rejection = Rejection {
            api: self.api,
            operation,
            resource,
            is_trial,
        };
        self.broker.security.audit.rejected(self.peer, &rejection);
        is_trial
    }
}

impl SubjectOperation {
    /// Any of these is enough.
    pub fn in_acls(self) -> &'static [Operation] {
        match self {
            SubjectOperation::Read => &[Operation::Read, Operation::Write],
            SubjectOperation::Register => &[Operation::Write],
            SubjectOperation::Delete => &[Operation::Delete],
            SubjectOperation::Configure => &[Operation::AlterConfigs],
        }
    }
}

fn resource_name(subject: &SubjectName) -> String {
    [SUBJECT_PREFIX, subject.as_str()].concat()
}

fn topic_of(subject: &SubjectName) -> Option<&str> {
    let name = (subject.context() == DEFAULT_CONTEXT).then_some(subject.name())?;
    let topic = name
        .strip_suffix("-value")
        .or_else(|| name.strip_suffix("-key"));
    // Otherwise the rights for the subject `a` would reach the subject `subject:a-value`.
    topic.filter(|topic| !topic.contains(':'))
}

/// With `allow.everyone.if.no.acl.found`, a subject is open only if its topic is, too.
fn combined(own: AclVerdict, of_topic: Option<AclVerdict>) -> bool {
    use AclVerdict::{Allowed, Denied, Open};
    match (own, of_topic) {
        (Denied, _) | (_, Some(Denied)) => false,
        (Allowed, _) | (_, Some(Allowed)) | (Open, None | Some(Open)) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_wins_and_a_subject_is_no_more_open_than_its_topic() {
        use AclVerdict::{Allowed, Denied, NotAllowed, Open};
        for (own, of_topic, expected) in [
            (Allowed, None, true),
            (NotAllowed, Some(Allowed), true),
            (Allowed, Some(NotAllowed), true),
            (Denied, Some(Allowed), false),
            (Allowed, Some(Denied), false),
            (Open, Some(NotAllowed), false),
            (NotAllowed, Some(Open), false),
            (Open, Some(Open), true),
            (NotAllowed, None, false),
        ] {
            assert_eq!(combined(own, of_topic), expected, "{own:?} {of_topic:?}");
        }
    }
}
