//! Roles: principals such as `Role:analyst` that have ACLs, and members that share them.
//!
//! A member has an ACL of its own: it may do ALL with the USER resource of the role's name. So Kafka's tools manage members,
//! and copies of the ACLs have them. The role must be named literally: whoever may do everything with all users is no
//! member of all roles. A role has no roles.

use std::collections::{BTreeMap, BTreeSet};

use super::entry::{AclEntry, Operation, PatternType, Permission, ResourceType};
use super::rights::Subject;

/// What the principals of roles begin with.
pub const ROLE_PREFIX: &str = "Role:";

impl AclEntry {
    /// The role of which this ACL makes its principal a member, or excludes it.
    pub fn role(&self) -> Option<&str> {
        let is_membership = self.resource_type == ResourceType::User
            && self.pattern_type == PatternType::Literal
            && self.operation == Operation::All;
        let role = is_membership.then_some(self.resource_name.as_str())?;
        role.starts_with(ROLE_PREFIX).then_some(role)
    }
}

/// The roles of a client, given the ACLs that concern it.
pub fn roles_of<'a>(
    acls: impl IntoIterator<Item = &'a AclEntry>,
    subject: Subject<'_>,
) -> BTreeSet<String> {
    let (mut roles, mut excluded) = (BTreeSet::new(), BTreeSet::new());
    for acl in acls.into_iter().filter(|acl| subject.matches(acl)) {
        let of_permission = match acl.permission {
            Permission::Allow => &mut roles,
            Permission::Deny => &mut excluded,
        };
        of_permission.extend(acl.role().map(str::to_owned));
    }
    roles.retain(|role| !excluded.contains(role));
    roles
}

#[derive(Debug, Default, Eq, PartialEq)]
pub struct Role {
    pub members: BTreeSet<String>,
    pub excluded: BTreeSet<String>,
    pub acls: usize,
}

/// All roles that are granted or have ACLs.
pub fn roles(acls: &[AclEntry]) -> BTreeMap<&str, Role> {
    let mut roles: BTreeMap<&str, Role> = BTreeMap::new();
    for acl in acls {
        if acl.principal.starts_with(ROLE_PREFIX) {
            roles.entry(&acl.principal).or_default().acls += 1;
        }
        if let Some(role) = acl.role() {
            let role = roles.entry(role).or_default();
            let member = match acl.host.as_str() {
                "*" => acl.principal.clone(),
                host => format!("{} from {host}", acl.principal),
            };
            match acl.permission {
                Permission::Allow => role.members.insert(member),
                Permission::Deny => role.excluded.insert(member),
            };
        }
    }
    roles
}
