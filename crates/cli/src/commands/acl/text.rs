//! ACLs for people, with the words of the options, and as JSON, with Kafka's.

use ottla_metadata::acl::{ANY_NAME, AclEntry, PatternType, ResourceType};
use serde_json::{Map, Value, json};

use crate::escape::escaped;
use crate::table;

/// The host of an ACL that is for all.
pub(in crate::commands) const ANY_HOST: &str = "*";

/// For example `allow User:ann READ on topic orders`.
pub(in crate::commands) fn sentence(acl: &AclEntry) -> String {
    let permission = acl.permission.name().to_ascii_lowercase();
    let host = match acl.host.as_str() {
        ANY_HOST => String::new(),
        host => format!(" from {}", escaped(host)),
    };
    format!(
        "{permission} {} {} on {}{host}",
        escaped(&acl.principal),
        acl.operation.name(),
        resource(acl)
    )
}

/// For example `topic orders`, and `topic orders*` for a prefix.
fn resource(acl: &AclEntry) -> String {
    let name = escaped(&acl.resource_name);
    let kind = type_word(acl.resource_type);
    match acl.pattern_type {
        _ if acl.resource_type == ResourceType::Cluster => kind,
        PatternType::Prefixed => format!("{kind} {name}*"),
        PatternType::Literal if name.ends_with(ANY_NAME) && name != ANY_NAME => {
            format!("{kind} {name} (literal)")
        }
        PatternType::Literal => format!("{kind} {name}"),
    }
}

/// The option that names resources of this type, without its dashes.
pub(in crate::commands) fn type_word(resource_type: ResourceType) -> String {
    resource_type.name().to_ascii_lowercase().replace('_', "-")
}

pub(super) fn lines(acls: &[&AclEntry]) -> Vec<String> {
    if acls.is_empty() {
        return Vec::new();
    }
    let row = |acl: &&AclEntry| {
        vec![
            resource(acl),
            escaped(&acl.principal),
            acl.permission.name().to_owned(),
            acl.operation.name().to_owned(),
            escaped(acl.host.as_str()),
        ]
    };
    let rows: Vec<Vec<String>> = acls.iter().map(row).collect();
    let heads = ["RESOURCE", "PRINCIPAL", "PERMISSION", "OPERATION", "HOST"];
    table::lines(&heads, &rows)
}

pub(in crate::commands) fn to_json(acl: &AclEntry) -> Map<String, Value> {
    let fields = json!({
        "resource_type": acl.resource_type.name(),
        "pattern_type": acl.pattern_type.name(),
        "resource_name": acl.resource_name,
        "principal": acl.principal,
        "permission": acl.permission.name(),
        "operation": acl.operation.name(),
        "host": acl.host.as_str(),
    });
    match fields {
        Value::Object(fields) => fields,
        _ => unreachable!("it is written as an object"),
    }
}

#[cfg(test)]
mod tests {
    use ottla_metadata::acl::{AclHost, Operation, Permission};

    use super::*;

    #[test]
    fn a_sentence_tells_prefixes_from_names_and_hides_nothing() {
        let sentence = |resource_type, pattern_type, name: &str, host: &str| {
            sentence(&AclEntry {
                resource_type,
                pattern_type,
                resource_name: name.to_owned(),
                principal: "User:a\u{1b}nn".to_owned(),
                host: AclHost::new(host),
                operation: Operation::DescribeConfigs,
                permission: Permission::Deny,
            })
        };
        let begin = "deny User:a\\u{1b}nn DESCRIBE_CONFIGS on";
        let (topic, literal) = (ResourceType::Topic, PatternType::Literal);
        for (found, end) in [
            (sentence(topic, literal, "a", "*"), "topic a"),
            (sentence(topic, literal, "*", "*"), "topic *"),
            (sentence(topic, literal, "a*", "*"), "topic a* (literal)"),
            (
                sentence(topic, PatternType::Prefixed, "a", "::1"),
                "topic a* from ::1",
            ),
            (
                sentence(ResourceType::Cluster, literal, "kafka-cluster", "*"),
                "cluster",
            ),
            (
                sentence(ResourceType::TransactionalId, literal, "t", "*"),
                "transactional-id t",
            ),
        ] {
            assert_eq!(found, format!("{begin} {end}"));
        }
    }
}
