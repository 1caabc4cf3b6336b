//! The settings of `/config` between JSON and what the metadata has: texts by name.

use std::collections::BTreeMap;

use ottla_metadata::image::Configs;
use ottla_metadata::registry::{ALIAS, MODE, RegistryError, RegistryErrorCode};
use serde_json::{Map, Value};

use super::call::shown;
use super::contract::{ContractMetadata, ContractRules};
use crate::reply::to_json;

/// Requests call it `compatibility`.
pub(crate) const LEVEL: &str = "compatibilityLevel";
pub(super) const NORMALIZE: &str = "normalize";
pub(super) const GROUP: &str = "compatibilityGroup";
pub(super) const POLICY: &str = "compatibilityPolicy";
pub(super) const VALIDATE_FIELDS: &str = "validateFields";
pub(super) const VALIDATE_NEW_SCHEMAS: &str = "validateNewSchemas";
/// The registry does not execute rules, so this can only be off.
const VALIDATE_RULES: &str = "validateRules";
const FLAGS: [&str; 4] = [
    NORMALIZE,
    VALIDATE_FIELDS,
    VALIDATE_NEW_SCHEMAS,
    VALIDATE_RULES,
];
const TEXTS: [&str; 4] = [LEVEL, ALIAS, GROUP, POLICY];
pub(super) const LENIENT: &str = "LENIENT";
/// What a new version's own metadata is put over, and what is put over it.
pub(super) const METADATA: [&str; 2] = ["defaultMetadata", "overrideMetadata"];
pub(super) const RULES: [&str; 2] = ["defaultRuleSet", "overrideRuleSet"];

pub(crate) const DEFAULT_LEVEL: &str = "BACKWARD";
pub(crate) const LEVELS: [&str; 7] = [
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
];
const SETTING_BYTES_MAX: usize = 64 << 10;

/// What a JSON object has.
#[derive(Default)]
pub(crate) struct ConfigFields {
    /// `None` for null or an empty text, which removes a setting.
    pub(crate) known: BTreeMap<String, Option<String>>,
    /// The names of the others, with the value if only that is not supported.
    pub(crate) unsupported: Vec<String>,
}

impl ConfigFields {
    pub(crate) fn read(object: Map<String, Value>) -> Result<ConfigFields, RegistryError> {
        let mut fields = ConfigFields::default();
        for (name, value) in object {
            let name = if name == "compatibility" {
                LEVEL.to_owned()
            } else {
                name
            };
            let wrong = |why: String| {
                let message = format!("{name} is not valid: {}.", shown(&why));
                RegistryError::new(RegistryErrorCode::Unprocessable, message)
            };
            let is_known = [&FLAGS[..], &TEXTS, &METADATA, &RULES]
                .concat()
                .contains(&&*name);
            let text = match (&*name, value) {
                (_, Value::Null) if is_known => {
                    fields.known.entry(name).or_insert(None);
                    continue;
                }
                (_, Value::Null) | ("subject", _) => continue,
                (LEVEL, value) => level(value.as_str().unwrap_or_default())?.to_owned(),
                (VALIDATE_RULES, Value::Bool(true)) => {
                    fields.unsupported.push(format!("{name}=true"));
                    continue;
                }
                (name, Value::Bool(value)) if FLAGS.contains(&name) => value.to_string(),
                (POLICY, Value::String(text)) => match text.trim().to_ascii_uppercase() {
                    policy if ["", "STRICT", LENIENT].contains(&&*policy) => policy,
                    _ => {
                        fields.unsupported.push(format!("{name}={}", shown(&text)));
                        continue;
                    }
                },
                (ALIAS | GROUP, Value::String(text)) => text,
                (name, _) if FLAGS.contains(&name) || TEXTS.contains(&name) => {
                    return Err(wrong("the value has the wrong JSON type".into()));
                }
                (name, value) if METADATA.contains(&name) => {
                    let metadata = serde_json::from_value::<ContractMetadata>(value);
                    to_json(&metadata.map_err(|error| wrong(error.to_string()))?)
                }
                (name, value) if RULES.contains(&name) => {
                    let rules = serde_json::from_value::<ContractRules>(value);
                    let rules = rules.map_err(|error| wrong(error.to_string()))?;
                    rules.check()?;
                    to_json(&rules)
                }
                (name, _) => {
                    fields.unsupported.push(shown(name));
                    continue;
                }
            };
            if text.len() > SETTING_BYTES_MAX {
                return Err(wrong(format!(
                    "the value exceeds {SETTING_BYTES_MAX} bytes"
                )));
            }
            fields
                .known
                .insert(name, Some(text).filter(|it| !it.is_empty()));
        }
        Ok(fields)
    }
}

/// All but the mode.
pub(crate) fn config_json(settings: &Configs) -> Map<String, Value> {
    let config = settings.iter().filter(|(name, _)| *name != MODE);
    let json = |(name, text): (&String, &String)| {
        let value = match &**name {
            name if TEXTS.contains(&name) => Value::from(&**text),
            _ => serde_json::from_str(text).unwrap_or_default(),
        };
        (name.clone(), value)
    };
    config.map(json).collect()
}

fn level(text: &str) -> Result<&'static str, RegistryError> {
    let found = LEVELS
        .into_iter()
        .find(|it| it.eq_ignore_ascii_case(text.trim()));
    found.ok_or_else(|| {
        let message = "Invalid compatibility level. Valid values are none, backward, forward, full, \
                       backward_transitive, forward_transitive, and full_transitive";
        RegistryError::new(RegistryErrorCode::InvalidCompatibility, message)
    })
}

/// The value of a setting that is true or false, if it is set.
pub(super) fn flag(settings: &Configs, name: &str) -> Option<bool> {
    settings.get(name)?.parse().ok()
}
