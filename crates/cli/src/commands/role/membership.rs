//! The ACL that makes a principal a member of a role: it may do ALL with the USER resource of the role's name.

use ottla_metadata::acl::{
    AclEntry, AclHost, Operation, PatternType, Permission, ROLE_PREFIX, ResourceType,
};

use crate::commands::acl::text::ANY_HOST;

pub(super) fn membership(role: &str, member: &str) -> AclEntry {
    AclEntry {
        resource_type: ResourceType::User,
        pattern_type: PatternType::Literal,
        resource_name: role.to_owned(),
        principal: member.to_owned(),
        host: AclHost::new(ANY_HOST),
        operation: Operation::All,
        permission: Permission::Allow,
    }
}

/// Parses a role, with or without its type.
pub(super) fn parse_role(text: &str) -> Result<String, String> {
    let name = text.strip_prefix(ROLE_PREFIX).unwrap_or(text);
    if name.is_empty() || name.starts_with("User:") {
        Err(format!(
            "\"{text}\" is not a valid role name: use a name such as analyst"
        ))
    } else {
        Ok(format!("{ROLE_PREFIX}{name}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_read_the_membership_as_one() {
        assert_eq!(membership("Role:x", "User:ann").role(), Some("Role:x"));
    }

    #[test]
    fn a_role_may_be_named_with_and_without_its_type() {
        assert_eq!(parse_role("x"), Ok("Role:x".to_owned()));
        assert_eq!(parse_role("Role:x"), Ok("Role:x".to_owned()));
        for wrong in ["", "Role:", "User:ann"] {
            assert!(parse_role(wrong).is_err(), "{wrong}");
        }
    }
}
