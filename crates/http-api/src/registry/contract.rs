//! What a data contract adds to a schema: metadata and rules. They are kept and returned; clients execute the rules.

use std::collections::{BTreeMap, BTreeSet};

use md5::{Digest, Md5};
use ottla_metadata::registry::{RegistryError, RegistryErrorCode, SchemaReference, StoredSchema};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Deserializer, Serialize};
use uuid::Uuid;

use crate::reply::to_json;

/// The property that has the number of the version. It gives an unchanged schema a new ID.
pub(super) const VERSION_PROPERTY: &str = "confluent:version";
/// The property that lists names which fields must not have.
const RESERVED_PROPERTY: &str = "confluent:reserved";
const MIGRATION_MODES: [&str; 3] = ["UPGRADE", "DOWNGRADE", "UPDOWN"];

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default)]
pub(crate) struct ContractMetadata {
    #[serde(
        deserialize_with = "or_default",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    tags: BTreeMap<String, BTreeSet<String>>,
    #[serde(
        deserialize_with = "or_default",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub(crate) properties: BTreeMap<String, String>,
    #[serde(
        deserialize_with = "or_default",
        skip_serializing_if = "BTreeSet::is_empty"
    )]
    sensitive: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ContractRules {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    migration_rules: Vec<ContractRule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    domain_rules: Vec<ContractRule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    encoding_rules: Vec<ContractRule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    enable_at: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
struct ContractRule {
    #[serde(deserialize_with = "or_default")]
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    doc: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mode: Option<String>,
    #[serde(rename = "type", deserialize_with = "or_default")]
    rule_type: String,
    #[serde(
        deserialize_with = "or_default",
        skip_serializing_if = "BTreeSet::is_empty"
    )]
    tags: BTreeSet<String>,
    #[serde(
        deserialize_with = "or_default",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    params: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expr: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_success: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_failure: Option<String>,
    #[serde(deserialize_with = "or_default")]
    disabled: bool,
}

/// The fields of a schema in requests, and in the records of `_schemas`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct SchemaFields {
    pub(crate) schema: Option<String>,
    pub(crate) schema_type: Option<String>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) references: Vec<SchemaReference>,
    pub(crate) metadata: Option<ContractMetadata>,
    pub(crate) rule_set: Option<ContractRules>,
    pub(crate) id: Option<i32>,
    pub(crate) version: Option<i32>,
    #[serde(deserialize_with = "or_default")]
    schema_tags_to_add: Vec<IgnoredAny>,
    #[serde(deserialize_with = "or_default")]
    schema_tags_to_remove: Vec<IgnoredAny>,
    #[serde(deserialize_with = "or_default")]
    propagate_schema_tags: bool,
}

impl ContractMetadata {
    pub(super) fn of(schema: &StoredSchema) -> ContractMetadata {
        stored_json(schema.metadata.as_ref())
    }

    pub(super) fn without_version(mut self) -> ContractMetadata {
        self.properties.remove(VERSION_PROPERTY);
        self
    }

    pub(super) fn reserved_fields(&self) -> BTreeSet<&str> {
        let names = self.properties.get(RESERVED_PROPERTY).into_iter();
        names
            .flat_map(|it| it.split(','))
            .map(str::trim)
            .filter(|it| !it.is_empty())
            .collect()
    }

    /// `over` wins.
    pub(crate) fn merged(mut self, over: ContractMetadata) -> ContractMetadata {
        self.tags.extend(over.tags);
        self.properties.extend(over.properties);
        self.sensitive.extend(over.sensitive);
        self
    }

    fn hash(&self, hash: &mut Md5) {
        for (path, tags) in &self.tags {
            hash.update(path);
            tags.iter().for_each(|tag| hash.update(tag));
        }
        let properties = self
            .properties
            .iter()
            .flat_map(|(name, value)| [name, value]);
        properties
            .chain(&self.sensitive)
            .for_each(|it| hash.update(it));
    }
}

impl ContractRules {
    /// A rule of `over` replaces the one with its name.
    pub(crate) fn merged(self, over: ContractRules) -> ContractRules {
        let merged = |mut rules: Vec<ContractRule>, over: Vec<ContractRule>| {
            let replaced: BTreeSet<_> = over.iter().map(|it| &it.name).collect();
            rules.retain(|rule| !replaced.contains(&rule.name));
            rules.extend(over);
            rules
        };
        ContractRules {
            migration_rules: merged(self.migration_rules, over.migration_rules),
            domain_rules: merged(self.domain_rules, over.domain_rules),
            encoding_rules: merged(self.encoding_rules, over.encoding_rules),
            enable_at: over.enable_at.or(self.enable_at),
        }
    }

    pub(crate) fn check(&self) -> Result<(), RegistryError> {
        let mut names = BTreeSet::new();
        for (at, rule) in self.rules().enumerate() {
            let migrates = rule
                .mode
                .as_deref()
                .is_some_and(|it| MIGRATION_MODES.contains(&it));
            let why = if rule.name.is_empty() || rule.rule_type.is_empty() {
                "must have a name and a type"
            } else if !names.insert(&rule.name) {
                "has the same name as another rule"
            } else if migrates != (at < self.migration_rules.len()) {
                "has an invalid mode: migration rules must use UPGRADE, DOWNGRADE or UPDOWN, and other rules \
                 must not use these modes"
            } else {
                continue;
            };
            let message = format!("Rule '{}' {why}.", super::call::shown(&rule.name));
            return Err(RegistryError::new(
                RegistryErrorCode::InvalidRuleSet,
                message,
            ));
        }
        Ok(())
    }

    pub(super) fn has_type(&self, rule_type: &str) -> bool {
        self.rules().any(|it| it.rule_type == rule_type)
    }

    fn rules(&self) -> impl Iterator<Item = &ContractRule> {
        [
            &self.migration_rules,
            &self.domain_rules,
            &self.encoding_rules,
        ]
        .into_iter()
        .flatten()
    }

    fn hash(&self, hash: &mut Md5) {
        for rule in self.rules() {
            let texts = [&rule.name]
                .into_iter()
                .chain(&rule.doc)
                .chain(&rule.kind)
                .chain(&rule.mode);
            let texts = texts.chain([&rule.rule_type]).chain(&rule.tags);
            let texts = texts.chain(rule.params.iter().flat_map(|(name, value)| [name, value]));
            let texts = texts
                .chain(&rule.expr)
                .chain(&rule.on_success)
                .chain(&rule.on_failure);
            texts.for_each(|text| hash.update(text));
            if rule.disabled {
                hash.update([1]);
            }
        }
        self.enable_at.iter().for_each(|it| hash.update(it));
    }
}

impl SchemaFields {
    /// Rules select fields by their tags, so a tag that is silently missing could leave a field unencrypted.
    pub(super) fn reject_tag_changes(&self) -> Result<(), RegistryError> {
        let asked = [
            ("schemaTagsToAdd", !self.schema_tags_to_add.is_empty()),
            ("schemaTagsToRemove", !self.schema_tags_to_remove.is_empty()),
            ("propagateSchemaTags", self.propagate_schema_tags),
        ];
        asked.iter().find(|it| it.1).map_or(Ok(()), |(name, _)| {
            let message = format!("The field {name} is not supported. Write the tags into the schema, or list them under metadata.tags.");
            Err(RegistryError::new(RegistryErrorCode::Unprocessable, message))
        })
    }

    /// With the GUID that Confluent's clients compute (`Schema.updateHash`). Empty metadata and rules are none.
    pub(crate) fn into_stored(self) -> StoredSchema {
        let text = self.schema.unwrap_or_default();
        let mut hash = Md5::new();
        hash.update(&text);
        for reference in &self.references {
            hash.update(&reference.name);
            hash.update(&reference.subject);
            hash.update(reference.version.to_be_bytes());
        }
        let (metadata, rules) = (
            self.metadata.unwrap_or_default(),
            self.rule_set.unwrap_or_default(),
        );
        metadata.hash(&mut hash);
        rules.hash(&mut hash);
        let schema_type = self.schema_type.filter(|it| !it.is_empty());
        StoredSchema {
            guid: Uuid::from_bytes(hash.finalize().into()),
            schema_type: schema_type.map_or_else(|| "AVRO".into(), |it| it.to_ascii_uppercase()),
            text,
            references: self.references,
            metadata: (metadata != ContractMetadata::default()).then(|| to_json(&metadata)),
            rule_set: (rules != ContractRules::default()).then(|| to_json(&rules)),
        }
    }
}

/// Reads what this module has written; nothing is the default.
pub(crate) fn stored_json<T: DeserializeOwned + Default>(text: Option<&String>) -> T {
    let read = text.and_then(|text| serde_json::from_str(text).ok());
    read.unwrap_or_default()
}

/// Clients write null for what is empty.
fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn stored(fields: serde_json::Value) -> StoredSchema {
        serde_json::from_value::<SchemaFields>(fields)
            .unwrap()
            .into_stored()
    }

    #[test]
    fn the_guid_is_the_md5_of_text_references_and_metadata() {
        // The MD5 of "abc", from RFC 1321.
        let abc = "90015098-3cd2-4fb0-d696-3f7d28e17f72";
        assert_eq!(stored(json!({"schema": "abc"})).guid.to_string(), abc);
        let split = json!({"schema": "a", "metadata": {"properties": {"b": "c"}, "tags": null}});
        assert_eq!(stored(split).guid.to_string(), abc);
    }

    #[test]
    fn empty_parts_are_stored_as_none() {
        let empty = json!({"schema": "a", "schemaType": "", "references": null, "metadata": {}, "ruleSet": {"domainRules": []}});
        assert_eq!(
            stored(empty),
            stored(json!({"schema": "a", "schemaType": "avro"}))
        );
    }
}
