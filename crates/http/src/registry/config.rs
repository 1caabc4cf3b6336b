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
    /// `None` for an empty text, which removes a setting.
    pub(crate) known: BTreeMap<String, Option<String>>,
    /// The names of others, unless they are off.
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
            let text = match (&*name, value) {
                (_, Value::Null) | ("subject", _) => continue,
                (LEVEL, value) => level(value.as_str().unwrap_or_default())?.to_owned(),
                (NORMALIZE, Value::Bool(value)) => value.to_string(),
                (ALIAS | GROUP, Value::String(text)) => text,
                (NORMALIZE | ALIAS | GROUP, _) => {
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
                (_, Value::Bool(false)) => continue,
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
            LEVEL | ALIAS | GROUP => Value::from(&**text),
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
