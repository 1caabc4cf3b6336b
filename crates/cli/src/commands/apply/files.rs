//! Reads definitions from TOML files. docs/operate/apply.md describes them.
//!
//! An unknown key is an error, and so is a tenant, a topic, a quota or a group that is defined twice.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ottla_client::admin::QuotaEntityParts;
use ottla_config::text::decode;
use ottla_metadata::acl::{AclEntry, AclHost, Permission};
use ottla_metadata::quota::{EntityType, QuotaKey};
use ottla_platform::files::read_limited;
use ottla_protocol::extensions::job_definition::is_job_secret;
use serde::Deserialize;
use serde_json::Value;

use super::definitions::{ClusterDefinitions, QuotaValues, TopicDefinition};
use super::schemas::SchemaSection;
use crate::commands::acl::operations::{check_operation, parse_operation};
use crate::commands::acl::resources::ResourceArgs;
use crate::commands::acl::text::ANY_HOST;
use crate::failure::CommandError;
use crate::principals::parse_principal;
use crate::quantities::{parse_quantity, without_unit};
use crate::topic_configs::ConfigValues;

const FILE_BYTES_MAX: u64 = 64 * 1024 * 1024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DefinitionsFile {
    #[serde(default)]
    tenant: Vec<BTreeMap<String, Value>>,
    #[serde(default)]
    topic: Vec<TopicSection>,
    #[serde(default)]
    acl: Vec<AclSection>,
    #[serde(default)]
    quota: Vec<BTreeMap<String, Value>>,
    #[serde(default)]
    group: Vec<GroupSection>,
    #[serde(default)]
    schema: Vec<SchemaSection>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct GroupSection {
    name: String,
    #[serde(default)]
    config: BTreeMap<String, Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct TopicSection {
    name: String,
    partitions: Option<i32>,
    #[serde(alias = "replication_factor")]
    replication_factor: Option<i16>,
    #[serde(default)]
    config: BTreeMap<String, Value>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
struct AclSection {
    principal: String,
    allow: Vec<String>,
    deny: Vec<String>,
    host: Option<String>,
    topic: Option<String>,
    group: Option<String>,
    #[serde(alias = "transactional_id")]
    transactional_id: Option<String>,
    #[serde(alias = "delegation_token")]
    delegation_token: Option<String>,
    user: Option<String>,
    cluster: bool,
    literal: bool,
    prefixed: bool,
}

/// Reads files, and the files named `*.toml` in directories.
pub(super) fn read(paths: &[PathBuf]) -> Result<ClusterDefinitions, CommandError> {
    let mut definitions = ClusterDefinitions::default();
    for path in paths {
        let in_file = |file: &Path, error: String| {
            CommandError::Usage(format!("{}: {error}", file.display()))
        };
        for file in files_of(path).map_err(|error| in_file(path, error))? {
            let bytes = read_limited(&file, FILE_BYTES_MAX).map_err(|error| error.to_string());
            let directory = file.parent().unwrap_or(Path::new(""));
            let added = bytes.and_then(|bytes| add_file(&mut definitions, &bytes, directory));
            if added.map_err(|error| in_file(&file, error))? == 0 {
                message!("warning: {} defines nothing", file.display());
            }
        }
    }
    super::state_targets::complete_targets(&mut definitions);
    Ok(definitions)
}

fn files_of(path: &Path) -> Result<Vec<PathBuf>, String> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let entries = path
        .read_dir()
        .and_then(|all| all.map(|entry| Ok(entry?.path())).collect());
    let mut files: Vec<PathBuf> = entries.map_err(|error| error.to_string())?;
    // Editors and macOS leave hidden files beside those that people mean.
    let is_hidden = |file: &Path| {
        file.file_name()
            .is_some_and(|it| it.as_encoded_bytes().starts_with(b"."))
    };
    files.retain(|file| {
        !is_hidden(file)
            && file
                .extension()
                .is_some_and(|it| it.eq_ignore_ascii_case("toml"))
    });
    files.sort();
    if files.is_empty() {
        Err("the directory contains no *.toml files (subdirectories are not searched)".to_owned())
    } else {
        Ok(files)
    }
}

#[cfg(test)]
pub(super) fn add(definitions: &mut ClusterDefinitions, bytes: &[u8]) -> Result<(), String> {
    add_file(definitions, bytes, Path::new("")).map(drop)
}

/// Returns the number of sections. The files of schemas are looked for in `directory`.
fn add_file(
    definitions: &mut ClusterDefinitions,
    bytes: &[u8],
    directory: &Path,
) -> Result<usize, String> {
    let decoded = decode(bytes).map_err(|error| error.to_string())?;
    // The parser would keep Windows' line ends in strings of several lines.
    let file: DefinitionsFile = toml_edit::de::from_str(&decoded.replace("\r\n", "\n"))
        .map_err(|error| error.to_string())?;
    let count = file.tenant.len()
        + file.acl.len()
        + file.quota.len()
        + file.group.len()
        + file.schema.len()
        + file.topic.len();
    for GroupSection { name, config } in file.group {
        let configs = flattened(config).map_err(|error| format!("group {name:?}: {error}"))?;
        if let Some(secret) = configs.keys().find(|it| is_job_secret(it)) {
            return Err(format!(
                "group {name:?}: {secret} is a secret: set it with `ottla push rotate-secret` or `ottla push update`"
            ));
        } else if definitions.groups.insert(name.clone(), configs).is_some() {
            return Err(format!("group {name:?} is defined twice"));
        }
    }
    for section in file.tenant {
        let (name, configs) = super::tenants::parse(section)?;
        if definitions.tenants.insert(name.clone(), configs).is_some() {
            return Err(format!("tenant {name:?} is defined twice"));
        }
    }
    for section in file.schema {
        section.add_to(&mut definitions.schemas, directory)?;
    }
    for section in file.topic {
        let name = section.name.clone();
        let topic = topic(section).map_err(|error| format!("topic {name:?}: {error}"))?;
        if definitions.topics.insert(name.clone(), topic).is_some() {
            return Err(format!("topic {name:?} is defined twice"));
        }
    }
    for (number, section) in (1..).zip(file.acl) {
        let acls = acls(section).map_err(|error| format!("[[acl]] number {number}: {error}"))?;
        definitions.acls.extend(acls);
    }
    for (number, section) in (1..).zip(file.quota) {
        let (entity, values) =
            quota(section).map_err(|error| format!("[[quota]] number {number}: {error}"))?;
        if definitions.quotas.insert(entity.clone(), values).is_some() {
            return Err(format!("the quotas of {entity} are defined twice"));
        }
    }
    Ok(count)
}

fn topic(section: TopicSection) -> Result<TopicDefinition, String> {
    if section.partitions.is_some_and(|it| it < 1)
        || section.replication_factor.is_some_and(|it| it < 1)
    {
        return Err("partitions and replication-factor must be at least 1".to_owned());
    }
    Ok(TopicDefinition {
        partitions: section.partitions,
        replication_factor: section.replication_factor,
        configs: flattened(section.config)?,
    })
}

fn flattened(tables: BTreeMap<String, Value>) -> Result<ConfigValues, String> {
    let mut configs = ConfigValues::new();
    for (name, value) in tables {
        flatten(name, value, &mut configs)?;
    }
    Ok(configs)
}

/// To TOML, `retention.ms = 1` without quotes is a table `retention`.
fn flatten(name: String, value: Value, configs: &mut ConfigValues) -> Result<(), String> {
    let text = |value: Value| match value {
        Value::String(text) => text.trim().to_owned(),
        other => other.to_string(),
    };
    let value = match value {
        Value::Object(inner) => {
            let mut inner = inner.into_iter();
            return inner
                .try_for_each(|(rest, value)| flatten(format!("{name}.{rest}"), value, configs));
        }
        Value::Array(items) => items.into_iter().map(text).collect::<Vec<_>>().join(","),
        value => text(value),
    };
    match configs.insert(name.clone(), without_unit(&name, &value)?) {
        Some(_) => Err(format!("{name} is set twice")),
        None => Ok(()),
    }
}

fn acls(section: AclSection) -> Result<Vec<AclEntry>, String> {
    let resources = ResourceArgs {
        topic: Vec::from_iter(section.topic),
        group: Vec::from_iter(section.group),
        transactional_id: Vec::from_iter(section.transactional_id),
        delegation_token: Vec::from_iter(section.delegation_token),
        user: Vec::from_iter(section.user),
        cluster: section.cluster,
        literal: section.literal,
        prefixed: section.prefixed,
    };
    let patterns = resources.patterns().map_err(|error| match error {
        CommandError::Usage(text) => text,
        other => format!("{other:?}"),
    })?;
    let [pattern] = &patterns[..] else {
        return Err(
            "an ACL must specify exactly one of topic, group, transactional-id, user, \
             delegation-token or cluster"
                .to_owned(),
        );
    };
    if section.principal.is_empty() || (section.allow.is_empty() && section.deny.is_empty()) {
        return Err(
            "an ACL must specify a principal, and at least one operation in allow or deny"
                .to_owned(),
        );
    }
    let principal = parse_principal(&section.principal)?.to_string();
    let entry = |(permission, text): (Permission, &String)| {
        let operation = parse_operation(text)
            .map_err(|known| format!("{text:?} is not a valid ACL operation: {known}"))?;
        check_operation(operation, pattern.resource_type)?;
        Ok(AclEntry {
            resource_type: pattern.resource_type,
            pattern_type: pattern.pattern_type,
            resource_name: pattern.name.clone(),
            principal: principal.clone(),
            host: AclHost::new(section.host.as_deref().unwrap_or(ANY_HOST)),
            operation,
            permission,
        })
    };
    let allowed = section.allow.iter().map(|it| (Permission::Allow, it));
    allowed
        .chain(section.deny.iter().map(|it| (Permission::Deny, it)))
        .map(entry)
        .collect()
}

/// The keys are the options of `ottla quota set`.
fn quota(section: BTreeMap<String, Value>) -> Result<(QuotaEntityParts, QuotaValues), String> {
    let (mut entity, mut values) = (QuotaEntityParts::default(), QuotaValues::new());
    for (key, value) in section {
        let dashed = key.replace('_', "-");
        let default_of = dashed
            .strip_prefix("default-")
            .and_then(EntityType::from_name);
        let quota = QuotaKey::from_name(&key.replace('-', "_"));
        let is_twice = match (EntityType::from_name(&dashed), default_of, quota, value) {
            (Some(kind), _, _, Value::String(name)) => entity
                .0
                .insert(kind.name().to_owned(), Some(name))
                .is_some(),
            (_, Some(kind), _, Value::Bool(true)) => {
                entity.0.insert(kind.name().to_owned(), None).is_some()
            }
            (_, _, Some(quota), value) => {
                let number = parse_quantity(value.as_str().unwrap_or(&value.to_string()))?;
                values.insert(quota.name().to_owned(), number).is_some()
            }
            _ => {
                return Err(format!(
                    "{key:?} is an unknown quota key or has an invalid value; the valid keys \
                     are the options of `ottla quota set`"
                ));
            }
        };
        if is_twice {
            return Err(format!(
                "{key} conflicts with another key in the same [[quota]] section"
            ));
        }
    }
    if entity.0.is_empty() {
        Err(
            "a quota must specify at least one of user, client-id, ip, default-user, \
             default-client-id or default-ip"
                .to_owned(),
        )
    } else {
        Ok((entity, values))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::commands::acl::text::sentence;

    pub(in super::super) const ALL_KINDS: &str = r#"
[[topic]]
name = "orders.eu"
partitions = 3
replication_factor = 1
config.retention.ms = 1000
config."cleanup.policy" = ["compact", "delete"]

[[acl]]
principal = "zoë"
allow = ["Read", "describe-configs"]
deny = ["write"]
topic = "orders*"

[[acl]]
principal = "Role:admins"
allow = ["all"]
cluster = true
host = "10.0.0.1"

[[acl]]
principal = "ann"
allow = ["read"]
group = "odd*"
literal = true

[[quota]]
user = "ann"
default-client-id = true
producer-byte-rate = "1M"
request_percentage = 50.5
"#;

    pub(in super::super) fn parsed(text: impl AsRef<[u8]>) -> Result<ClusterDefinitions, String> {
        let mut definitions = ClusterDefinitions::default();
        add(&mut definitions, text.as_ref()).map(|()| definitions)
    }

    #[test]
    fn a_file_has_topics_acls_and_quotas() {
        let read = parsed(ALL_KINDS).unwrap();
        let configs = &read.topics["orders.eu"].configs;
        assert_eq!(
            (&*configs["retention.ms"], &*configs["cleanup.policy"]),
            ("1000", "compact,delete")
        );
        let acls: Vec<String> = read.acls.iter().map(sentence).collect();
        assert_eq!(
            acls,
            [
                "allow User:zoë READ on topic orders*",
                "deny User:zoë WRITE on topic orders*",
                "allow User:zoë DESCRIBE_CONFIGS on topic orders*",
                "allow User:ann READ on group odd* (literal)",
                "allow Role:admins ALL on cluster from 10.0.0.1",
            ]
        );
        let (entity, values) = read.quotas.first_key_value().unwrap();
        assert_eq!(entity.to_string(), "user ann, default client-id");
        assert_eq!(
            (values["producer_byte_rate"], values["request_percentage"]),
            (1_048_576.0, 50.5)
        );
    }

    #[test]
    fn a_file_is_read_as_windows_saves_it() {
        let windows = format!("\u{feff}{}", ALL_KINDS.replace('\n', "\r\n"));
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(
            (parsed(windows), parsed(utf16)),
            (parsed(ALL_KINDS), parsed(ALL_KINDS))
        );
        let lines = "[[group]]\nname = 'g'\nconfig.a = '''\nx\ny'''";
        assert_eq!(
            parsed(lines.replace('\n', "\r\n")),
            Ok(parsed(lines).unwrap())
        );
        let error = parsed(b"[[quota]]\nuser = 'Zo\xeb'").unwrap_err();
        assert!(error.contains("line 2 is not valid UTF-8"), "{error}");
    }

    #[test]
    fn mistakes_are_named() {
        for (text, expected) in [
            ("[[topic]]\nname = 'a'\npartition = 3", "line 3"),
            ("[[topics]]\nname = 'a'", "unknown field `topics`"),
            (
                "[[topic]]\nname = 'a'\n[[topic]]\nname = 'a'",
                "defined twice",
            ),
            ("[[topic]]\nname = 'a'\npartitions = 0", "at least 1"),
            (
                "[[topic]]\nname = 'a'\nconfig = { a.b = 1, 'a.b' = 2 }",
                "a.b is set twice",
            ),
            (
                "[[acl]]\nprincipal = 'a'\nallow = ['read']",
                "number 1: an ACL must specify exactly one of",
            ),
            ("[[acl]]\nprincipal = 'a'\ntopic = 't'", "allow or deny"),
            (
                "[[acl]]\nprincipal = 'a'\nallow = ['write']\ngroup = 'g'",
                "not a valid operation on a group",
            ),
            (
                "[[quota]]\nproducer-byte-rate = 1",
                "must specify at least one of user",
            ),
            (
                "[[quota]]\nuser = 'a'\ndefault-user = true",
                "conflicts with",
            ),
            (
                "[[quota]]\nuser = 'a'\nrate = 1",
                "\"rate\" is an unknown quota key",
            ),
            (
                "[[quota]]\nuser = 'a'\nproducer-byte-rate = -1",
                "not a number",
            ),
        ] {
            let error = parsed(text).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
