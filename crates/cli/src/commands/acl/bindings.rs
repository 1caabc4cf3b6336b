//! ACLs as requests have them, with Kafka's codes.

use ottla_client::admin::{AclBinding, AclBindingFilter};
use ottla_client::{Client, ClientError};
use ottla_metadata::acl::{AclEntry, AclHost, Operation, PatternType, Permission, ResourceType};

/// All ACLs of the cluster, sorted by resource. Those that only newer versions of Kafka know are left out, and reported.
pub(in crate::commands) async fn read_all(client: &Client) -> Result<Vec<AclEntry>, ClientError> {
    let all = client.admin().describe_acls().await?;
    let mut known: Vec<AclEntry> = all.iter().filter_map(entry).collect();
    if known.len() < all.len() {
        message!(
            "ottla: ignoring {} ACLs with resource types or operations that this version does not support",
            all.len() - known.len()
        );
    }
    known.sort();
    Ok(known)
}

fn entry(acl: &AclBinding) -> Option<AclEntry> {
    Some(AclEntry {
        resource_type: ResourceType::from_code(acl.resource_type)?,
        pattern_type: PatternType::from_code(acl.pattern_type)?,
        resource_name: acl.resource_name.clone(),
        principal: acl.principal.clone(),
        host: AclHost::new(acl.host.clone()),
        operation: Operation::from_code(acl.operation)?,
        permission: Permission::from_code(acl.permission)?,
    })
}

pub(in crate::commands) fn binding(acl: &AclEntry) -> AclBinding {
    AclBinding {
        resource_type: acl.resource_type.code(),
        pattern_type: acl.pattern_type.code(),
        resource_name: acl.resource_name.clone(),
        principal: acl.principal.clone(),
        host: acl.host.as_str().to_owned(),
        operation: acl.operation.code(),
        permission: acl.permission.code(),
    }
}

/// Fits only this ACL.
pub(in crate::commands) fn exact_filter(acl: &AclEntry) -> AclBindingFilter {
    filter_of(binding(acl))
}

pub(in crate::commands) fn filter_of(acl: AclBinding) -> AclBindingFilter {
    AclBindingFilter {
        resource_type: acl.resource_type,
        pattern_type: acl.pattern_type,
        resource_name: Some(acl.resource_name),
        principal: Some(acl.principal),
        host: Some(acl.host),
        operation: acl.operation,
        permission: acl.permission,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acl_is_the_same_after_a_request_and_an_unknown_one_is_none() {
        let acl = AclEntry {
            resource_type: ResourceType::User,
            pattern_type: PatternType::Prefixed,
            resource_name: "User:a".to_owned(),
            principal: "User:ann".to_owned(),
            host: AclHost::new("10.0.0.0/8"),
            operation: Operation::CreateTokens,
            permission: Permission::Deny,
        };
        let sent = binding(&acl);
        assert_eq!(entry(&sent), Some(acl));
        let newer = AclBinding {
            operation: 99,
            ..sent
        };
        assert_eq!(entry(&newer), None);
    }
}
