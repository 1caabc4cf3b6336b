//! The ACLs that concern one client, compiled so that a check allocates nothing and does not depend on how many ACLs there
//! are.
//!
//! As in Kafka, a deny wins over any allow; READ, WRITE, DELETE and ALTER include DESCRIBE, and ALTER_CONFIGS includes
//! DESCRIBE_CONFIGS, but only in an allow.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::entry::{
    ANY_NAME, AclEntry, EVERYBODY, Operation, PatternType, Permission, ResourceType,
    prefix_length_min,
};

/// Whom ACLs are compared with.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// The client's own principal, and those of its groups and roles.
    pub principals: &'a [String],
    pub address: IpAddr,
}

/// What one client may do.
#[derive(Clone, Debug, Default)]
pub struct Rights {
    by_type: BTreeMap<ResourceType, TypeRights>,
}

/// What a client may do with the resources of a type.
#[derive(Clone, Debug, Default)]
pub(super) struct TypeRights {
    /// For all names.
    pub(super) any: Grants,
    pub(super) literal: BTreeMap<String, Grants>,
    /// Sorted by prefix.
    pub(super) prefixed: Vec<PrefixGrants>,
}

#[derive(Clone, Debug)]
pub(super) struct PrefixGrants {
    pub(super) prefix: String,
    pub(super) own: Grants,
    /// With those of all shorter prefixes of this one.
    all: Grants,
    /// The longest other entry that is a prefix of this one.
    parent: Option<usize>,
}

/// Sets of operations, as bits.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Grants {
    allowed: u32,
    denied: u32,
}

impl Rights {
    /// Compiles the ACLs that concern a client.
    pub fn of_subject<'a>(
        acls: impl IntoIterator<Item = &'a AclEntry>,
        subject: Subject<'_>,
    ) -> Rights {
        let own = acls.into_iter().filter(|acl| subject.matches(acl));
        Rights::compile(own.map(|acl| (acl, Grants::of(acl))))
    }

    /// Allows everything with the resources that any ACL is for, whomever it names.
    pub fn of_resources<'a>(acls: impl IntoIterator<Item = &'a AclEntry>) -> Rights {
        let everything = Grants {
            allowed: u32::MAX,
            denied: 0,
        };
        Rights::compile(acls.into_iter().map(|acl| (acl, everything)))
    }

    fn compile<'a>(acls: impl Iterator<Item = (&'a AclEntry, Grants)>) -> Rights {
        let mut rights = Rights::default();
        let mut prefixes: BTreeMap<(ResourceType, &str), Grants> = BTreeMap::new();
        for (acl, added) in acls {
            let of_type = rights.by_type.entry(acl.resource_type).or_default();
            let grants = match acl.pattern_type {
                PatternType::Literal if acl.resource_name == ANY_NAME => &mut of_type.any,
                PatternType::Literal => of_type
                    .literal
                    .entry(acl.resource_name.clone())
                    .or_default(),
                PatternType::Prefixed => prefixes
                    .entry((acl.resource_type, &acl.resource_name))
                    .or_default(),
            };
            *grants = grants.and(added);
        }
        for ((resource_type, prefix), own) in prefixes {
            let of_type = rights.by_type.entry(resource_type).or_default();
            of_type.add_prefix(prefix, own);
        }
        rights
    }

    /// Whether an ACL allows the operation, and none denies it.
    pub fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.grants(resource_type, name).allows(operation)
    }

    /// The number of names and prefixes, which determines its memory.
    pub fn pattern_count(&self) -> usize {
        self.by_type
            .values()
            .map(|it| it.literal.len() + it.prefixed.len())
            .sum()
    }

    /// Whether an ACL denies the operation.
    pub fn denies(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.grants(resource_type, name).has_deny(operation)
    }

    fn grants(&self, resource_type: ResourceType, name: &str) -> Grants {
        let Some(of_type) = self.by_type.get(&resource_type) else {
            return Grants::default();
        };
        let literal = of_type.literal.get(name).copied().unwrap_or_default();
        let prefixed = of_type.of_prefixes(name, prefix_length_min(resource_type, name));
        of_type.any.and(literal).and(prefixed)
    }

    pub(super) fn of_type(&self, resource_type: ResourceType) -> Option<&TypeRights> {
        self.by_type.get(&resource_type)
    }
}

impl Subject<'_> {
    pub(super) fn matches(self, acl: &AclEntry) -> bool {
        let is_named = acl.principal == EVERYBODY || self.principals.contains(&acl.principal);
        is_named && acl.host.contains(self.address)
    }
}

impl TypeRights {
    /// Adds the next prefix; they come in order.
    fn add_prefix(&mut self, prefix: &str, own: Grants) {
        let last = self.prefixed.len().checked_sub(1);
        let parent = self.longest_prefix(last, prefix);
        let inherited = parent.map_or(Grants::default(), |parent| self.prefixed[parent].all);
        self.prefixed.push(PrefixGrants {
            prefix: prefix.to_owned(),
            own,
            all: own.and(inherited),
            parent,
        });
    }

    /// The grants of all prefixes of a name that have at least this length.
    fn of_prefixes(&self, name: &str, length_min: usize) -> Grants {
        let not_above = self
            .prefixed
            .partition_point(|entry| *entry.prefix <= *name);
        let longest = self.longest_prefix(not_above.checked_sub(1), name);
        if length_min == 0 {
            return longest.map_or(Grants::default(), |at| self.prefixed[at].all);
        }
        std::iter::successors(longest, |at| self.prefixed[*at].parent)
            .map(|at| &self.prefixed[at])
            .take_while(|entry| entry.prefix.len() >= length_min)
            .fold(Grants::default(), |all, entry| all.and(entry.own))
    }

    /// The longest prefix of a name, from the last entry that is not above the name: whatever is between a prefix of the name
    /// and the name begins with that prefix, too.
    fn longest_prefix(&self, mut at: Option<usize>, name: &str) -> Option<usize> {
        while let Some(index) = at {
            let entry = &self.prefixed[index];
            if name.starts_with(&entry.prefix) {
                return at;
            }
            at = entry.parent;
        }
        None
    }
}

impl Grants {
    pub(super) fn of(acl: &AclEntry) -> Grants {
        let named = bits(acl.operation);
        match acl.permission {
            Permission::Deny => Grants {
                allowed: 0,
                denied: named,
            },
            Permission::Allow => Grants {
                allowed: named | implied(acl.operation),
                denied: 0,
            },
        }
    }

    fn and(self, other: Grants) -> Grants {
        Grants {
            allowed: self.allowed | other.allowed,
            denied: self.denied | other.denied,
        }
    }

    fn allows(self, operation: Operation) -> bool {
        self.allowed & !self.denied & bit(operation) != 0
    }

    pub(super) fn has_allow(self, operation: Operation) -> bool {
        self.allowed & bit(operation) != 0
    }

    pub(super) fn has_deny(self, operation: Operation) -> bool {
        self.denied & bit(operation) != 0
    }
}

const fn bit(operation: Operation) -> u32 {
    1 << operation.code()
}

const fn bits(operation: Operation) -> u32 {
    match operation {
        Operation::All => u32::MAX,
        other => bit(other),
    }
}

const fn implied(operation: Operation) -> u32 {
    match operation {
        Operation::Read | Operation::Write | Operation::Delete | Operation::Alter => {
            bit(Operation::Describe)
        }
        Operation::AlterConfigs => bit(Operation::DescribeConfigs),
        _ => 0,
    }
}
