//! Writes definitions as a file that `files` reads. Pure.

use ottla_metadata::acl::{ANY_NAME, AclEntry, PatternType, Permission, ResourceType};
use toml_edit::{Key, Value};

use super::definitions::ClusterDefinitions;
use crate::commands::acl::operations::word;
use crate::commands::acl::text::{ANY_HOST, type_word};
use crate::quantities::format_quantity;

pub(super) fn to_toml(definitions: &ClusterDefinitions) -> String {
    let mut sections: Vec<Vec<String>> = Vec::new();
    for (name, configs) in &definitions.tenants {
        let options = super::tenants::section(name, configs)
            .into_iter()
            .map(|(key, value)| line(key, value));
        sections.push(
            ["[[tenant]]".to_owned(), line("name", name)]
                .into_iter()
                .chain(options)
                .collect(),
        );
    }
    for (name, topic) in &definitions.topics {
        let mut lines = vec!["[[topic]]".to_owned(), line("name", name)];
        lines.extend(
            topic
                .partitions
                .map(|count| line("partitions", i64::from(count))),
        );
        lines.extend(
            topic
                .replication_factor
                .map(|count| line("replication-factor", i64::from(count))),
        );
        lines.extend(
            topic
                .configs
                .iter()
                .map(|(name, value)| format!("config.{}", line(name, value))),
        );
        sections.push(lines);
    }
    let acls: Vec<&AclEntry> = definitions.acls.iter().collect();
    let is_same_but_for_operation = |one: &&AclEntry, other: &&AclEntry| {
        **one
            == AclEntry {
                operation: one.operation,
                permission: one.permission,
                ..(*other).clone()
            }
    };
    sections.extend(acls.chunk_by(is_same_but_for_operation).map(acl_section));
    for (entity, values) in &definitions.quotas {
        let mut lines = vec!["[[quota]]".to_owned()];
        lines.extend(entity.0.iter().rev().map(|(kind, name)| match name {
            Some(name) => line(kind, name),
            None => line(&format!("default-{kind}"), true),
        }));
        lines.extend(
            values
                .iter()
                .map(|(key, value)| line(&key.replace('_', "-"), format_quantity(*value))),
        );
        sections.push(lines);
    }
    for (name, configs) in &definitions.groups {
        let configs = configs
            .iter()
            .map(|(name, value)| format!("config.{}", line(name, value)));
        sections.push(
            ["[[group]]".to_owned(), line("name", name)]
                .into_iter()
                .chain(configs)
                .collect(),
        );
    }
    let sections: Vec<String> = sections
        .iter()
        .map(|lines| lines.join("\n") + "\n")
        .collect();
    sections.join("\n")
}

fn acl_section(acls: &[&AclEntry]) -> Vec<String> {
    let first = acls[0];
    let mut lines = vec!["[[acl]]".to_owned(), line("principal", &first.principal)];
    for (key, permission) in [("allow", Permission::Allow), ("deny", Permission::Deny)] {
        let operations = acls.iter().filter(|acl| acl.permission == permission);
        let operations: Vec<String> = operations.map(|acl| word(acl.operation)).collect();
        if !operations.is_empty() {
            lines.push(line(key, Value::from_iter(operations)));
        }
    }
    let (kind, name) = (type_word(first.resource_type), &first.resource_name);
    match first.pattern_type {
        _ if first.resource_type == ResourceType::Cluster => lines.push(line("cluster", true)),
        PatternType::Prefixed => lines.push(line(&kind, format!("{name}{ANY_NAME}"))),
        PatternType::Literal => {
            lines.push(line(&kind, name));
            lines.extend(
                (name.ends_with(ANY_NAME) && name != ANY_NAME).then(|| line("literal", true)),
            );
        }
    }
    lines.extend((first.host.as_str() != ANY_HOST).then(|| line("host", first.host.as_str())));
    lines
}

fn line(key: &str, value: impl Into<Value>) -> String {
    format!("{} = {}", Key::new(key), value.into())
}

#[cfg(test)]
mod tests {
    use super::super::files::tests::{ALL_KINDS, parsed};
    use super::*;

    #[test]
    fn what_is_exported_is_read_as_the_same() {
        let definitions = parsed(ALL_KINDS.replace("zoë", "z\\u001b\\\"\\n")).unwrap();
        let text = to_toml(&definitions);
        assert_eq!(
            (text.matches("[[acl]]").count(), text.contains('\u{1b}')),
            (3, false),
            "{text}"
        );
        assert_eq!(parsed(text), Ok(definitions));
    }
}
