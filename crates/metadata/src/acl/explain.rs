//! Tells which ACL decides what a client may do. The answer is that of [`Rights`](super::Rights), which a test compares.

use std::net::IpAddr;

use super::entry::{ANY_NAME, AclEntry, Operation, PatternType, ResourceType, prefix_length_min};
use super::rights::{Grants, Subject};
use super::roles::roles_of;

/// What a client wants to do.
#[derive(Clone, Copy, Debug)]
pub struct AccessQuestion<'a> {
    /// The client's principal and those of its groups, for example `User:ann`.
    pub principals: &'a [String],
    pub address: IpAddr,
    pub operation: Operation,
    pub resource_type: ResourceType,
    pub resource_name: &'a str,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation<'a> {
    pub is_allowed: bool,
    /// The ACL that decides. `None` if no ACL matches: then it is not allowed.
    pub decided_by: Option<&'a AclEntry>,
    /// The client's roles, for example `Role:analyst`.
    pub roles: Vec<String>,
}

/// Explains whether these ACLs allow it.
pub fn explain<'a>(acls: &'a [AclEntry], question: AccessQuestion<'_>) -> Explanation<'a> {
    let AccessQuestion {
        principals,
        address,
        operation,
        ..
    } = question;
    let own = Subject {
        principals,
        address,
    };
    let roles: Vec<String> = roles_of(acls, own).into_iter().collect();
    let principals = [principals, &roles].concat();
    let subject = Subject {
        principals: &principals,
        address,
    };
    let matching = || {
        let matching = acls.iter().filter(|acl| subject.matches(acl));
        matching.filter(|acl| acl.covers(question.resource_type, question.resource_name))
    };
    let denying = matching().find(|acl| Grants::of(acl).has_deny(operation));
    let allowing = matching().find(|acl| Grants::of(acl).has_allow(operation));
    Explanation {
        is_allowed: denying.is_none() && allowing.is_some(),
        decided_by: denying.or(allowing),
        roles,
    }
}

impl AclEntry {
    /// Whether it is for this resource.
    fn covers(&self, resource_type: ResourceType, name: &str) -> bool {
        self.resource_type == resource_type
            && match self.pattern_type {
                PatternType::Literal => {
                    self.resource_name == ANY_NAME || self.resource_name == name
                }
                PatternType::Prefixed => {
                    name.starts_with(&self.resource_name)
                        && self.resource_name.len() >= prefix_length_min(resource_type, name)
                }
            }
    }
}
