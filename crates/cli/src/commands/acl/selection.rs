//! Filters of ACLs as options name them, for `list` and `delete`.

use clap::Args;
use ottla_metadata::acl::{
    ANY_NAME, AclEntry, AclFilter, Operation, PatternFilter, PatternType, Permission,
};

use super::operations::parse_operation;
use super::resources::ResourceArgs;
use crate::failure::CommandError;
use crate::principals::parse_principal;

#[derive(Args, Debug, Default)]
pub(super) struct AclSelection {
    /// Select only ACLs for this principal, such as User:ann; may be repeated
    #[arg(long, value_name = "PRINCIPAL")]
    principal: Vec<String>,

    /// Select only ALLOW ACLs for this principal; may be repeated
    #[arg(long, value_name = "PRINCIPAL")]
    allow: Vec<String>,

    /// Select only DENY ACLs for this principal; may be repeated
    #[arg(long, value_name = "PRINCIPAL")]
    deny: Vec<String>,

    /// Select only ACLs for these operations
    #[arg(short, long, value_name = "OPERATION,…", value_delimiter = ',', value_parser = parse_operation)]
    operation: Vec<Operation>,

    /// Select only ACLs with this host, exactly as written in the ACL; may be repeated
    #[arg(long, value_name = "ADDRESS")]
    host: Vec<String>,

    #[command(flatten)]
    resources: ResourceArgs,
}

/// What a name without a * means.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum NamedResource {
    /// All ACLs for this resource, also those of prefixes and for all names.
    WithWider,
    /// Only ACLs with exactly this name.
    Exactly,
}

impl AclSelection {
    pub(super) fn is_empty(&self) -> bool {
        self.filters(NamedResource::Exactly)
            .is_ok_and(|filters| filters == [AclFilter::default()])
    }

    /// The ACLs that fit all kinds of options, and one of each kind.
    pub(super) fn select<'a>(
        &self,
        acls: &'a [AclEntry],
        meaning: NamedResource,
    ) -> Result<Vec<&'a AclEntry>, CommandError> {
        let filters = self.filters(meaning)?;
        let fits = |acl: &&AclEntry| filters.iter().any(|filter| filter.fits(acl));
        Ok(acls.iter().filter(fits).collect())
    }

    fn filters(&self, meaning: NamedResource) -> Result<Vec<AclFilter>, CommandError> {
        let mut filters = vec![AclFilter::default()];
        let whom = [
            (&self.principal, None),
            (&self.allow, Some(Permission::Allow)),
            (&self.deny, Some(Permission::Deny)),
        ];
        let mut principals = Vec::new();
        for (names, permission) in whom {
            for name in names {
                let principal = parse_principal(name).map_err(CommandError::Usage)?;
                principals.push((principal.to_string(), permission));
            }
        }
        narrow(&mut filters, &principals, |filter, (name, permission)| {
            filter.principal = Some(name.clone());
            filter.permission = *permission;
        });
        narrow(&mut filters, &self.operation, |filter, operation| {
            filter.operation = Some(*operation);
        });
        narrow(&mut filters, &self.host, |filter, host| {
            filter.host = Some(host.clone());
        });
        narrow(&mut filters, &self.resources.patterns()?, |filter, it| {
            let is_name = it.pattern_type == PatternType::Literal && it.name != ANY_NAME;
            filter.pattern = match meaning {
                NamedResource::WithWider if is_name => PatternFilter::Match,
                _ => PatternFilter::Is(it.pattern_type),
            };
            filter.resource_type = Some(it.resource_type);
            filter.resource_name = Some(it.name.clone());
        });
        Ok(filters)
    }
}

/// Makes a filter of each with each value, if there are any.
fn narrow<T>(filters: &mut Vec<AclFilter>, values: &[T], set: impl Fn(&mut AclFilter, &T)) {
    if values.is_empty() {
        return;
    }
    let narrowed = filters.iter().flat_map(|filter| {
        let set = &set;
        values.iter().map(move |value| {
            let mut filter = filter.clone();
            set(&mut filter, value);
            filter
        })
    });
    *filters = narrowed.collect();
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use ottla_metadata::acl::{AclHost, ResourceType};

    use super::*;

    #[derive(Parser)]
    struct SelectionLine {
        #[command(flatten)]
        selection: AclSelection,
    }

    fn parse(line: &str) -> AclSelection {
        let line = format!("acl {line}");
        SelectionLine::parse_from(line.split_whitespace()).selection
    }

    fn acl(principal: &str, pattern_type: PatternType, name: &str) -> AclEntry {
        AclEntry {
            resource_type: ResourceType::Topic,
            pattern_type,
            resource_name: name.to_owned(),
            principal: principal.to_owned(),
            host: AclHost::new("*"),
            operation: Operation::Read,
            permission: Permission::Allow,
        }
    }

    #[test]
    fn listing_finds_wider_acls_and_deleting_only_exact_ones() {
        let acls = [
            acl("User:ann", PatternType::Literal, "orders"),
            acl("User:bob", PatternType::Prefixed, "ord"),
            acl("User:cy", PatternType::Literal, "*"),
        ];
        let count = |line: &str, meaning| parse(line).select(&acls, meaning).unwrap().len();
        for (line, listed, deleted) in [
            ("", 3, 3),
            ("--topic orders", 3, 1),
            ("--topic ord*", 1, 1),
            ("--topic *", 1, 1),
            ("--topic orders --topic ord*", 3, 2),
            ("--principal ann --principal User:bob", 2, 2),
            ("--allow ann", 1, 1),
            ("--deny ann", 0, 0),
            ("--operation write,read --allow ann", 1, 1),
            ("--operation write", 0, 0),
            ("--host 10.0.0.1", 0, 0),
            ("--group orders", 0, 0),
        ] {
            assert_eq!(count(line, NamedResource::WithWider), listed, "{line}");
            assert_eq!(count(line, NamedResource::Exactly), deleted, "{line}");
        }
        assert!(parse("").is_empty());
        assert!(!parse("--host *").is_empty());
    }
}
