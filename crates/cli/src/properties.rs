//! Settings by Kafka's names, from `--command-config` and `--property`.

use std::path::Path;

use clap::builder::TypedValueParser;
use clap::error::ErrorKind;
use ottla_client::config::InvalidSetting;
use ottla_config::nearest::most_similar;
use ottla_config::{FileReader, properties, replace_placeholders};
use ottla_metadata::config::{TOPIC_KEYS, topic_key};
use ottla_platform::files;
use ottla_security::secret::Secret;

use crate::escape::escaped;
use crate::failure::CommandError;
use crate::quantities::without_unit;

/// The maximum size of a file with values for placeholders.
const PROVIDED_BYTES_MAX: u64 = 1 << 20;

/// Name and value of a setting.
pub(crate) type Property = (String, String);

/// A setting of the client. It may be a password, so its value is never printed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ClientProperty {
    pub(crate) name: String,
    pub(crate) value: Secret,
}

impl ClientProperty {
    pub(crate) fn new(name: impl Into<String>, value: impl Into<String>) -> Self {
        ClientProperty {
            name: name.into(),
            value: Secret::new(value),
        }
    }
}

/// Parses `NAME=VALUE` as a setting of the client. Its errors do not repeat what was given.
#[derive(Clone)]
pub(crate) struct ClientPropertyParser;

impl TypedValueParser for ClientPropertyParser {
    type Value = ClientProperty;

    fn parse_ref(
        &self,
        command: &clap::Command,
        _argument: Option<&clap::Arg>,
        text: &std::ffi::OsStr,
    ) -> Result<ClientProperty, clap::Error> {
        let parsed = text.to_str().and_then(|text| parse_property(text).ok());
        let (name, value) = parsed.ok_or_else(|| {
            let text = "a value of --property is not in the format NAME=VALUE\n";
            clap::Error::raw(ErrorKind::ValueValidation, text).with_cmd(command)
        })?;
        Ok(ClientProperty::new(name, value))
    }
}

/// Applies a setting if it knows the name, and returns whether it does.
pub(crate) type SettingHandler<'a> = &'a mut dyn FnMut(&str, &str) -> Result<bool, InvalidSetting>;

/// Parses `NAME=VALUE`.
pub(crate) fn parse_property(text: &str) -> Result<Property, String> {
    match text.split_once('=') {
        Some((name, value)) if !name.trim().is_empty() => {
            Ok((name.trim().to_owned(), value.to_owned()))
        }
        _ => Err(format!("\"{text}\" is not in the format NAME=VALUE")),
    }
}

/// Parses `NAME=VALUE` as a config of the cluster. A time or a size may have a unit.
pub(crate) fn parse_config(text: &str) -> Result<Property, String> {
    let (name, value) = parse_property(text)?;
    let value = without_unit(&name, &value)?;
    Ok((name, value))
}

/// Prints the known topic config that is most similar to each unknown one, after the broker has rejected a request.
pub(crate) fn suggest_topic_configs<'a>(names: impl IntoIterator<Item = &'a String>) {
    for name in names.into_iter().filter(|it| topic_key(it).is_none()) {
        if let Some(known) = most_similar(
            name,
            TOPIC_KEYS.iter().map(|it| it.name).filter(|it| {
                *it != ottla_metadata::config::JOB_PRINCIPAL
                    && !ottla_protocol::extensions::links::is_mirror_config(it)
                    && !ottla_protocol::extensions::growth::is_growth_state(it)
                    && *it != ottla_protocol::extensions::partition_counts::GROWN_AT
            }),
        ) {
            message!(
                "hint: there is no topic config {}; did you mean {known}?",
                escaped(name)
            );
        }
    }
}

/// Reads a file in the syntax of Kafka's properties files.
pub(crate) fn read_file(path: &Path) -> Result<Vec<ClientProperty>, CommandError> {
    let usage =
        |error: &dyn std::fmt::Display| CommandError::Usage(format!("{}: {error}", path.display()));
    let bytes = std::fs::read(path).map_err(|error| usage(&error))?;
    let entries = properties::parse(&bytes).map_err(|error| usage(&error))?;
    let settings = entries.into_iter().map(|it| (it.key, it.value)).collect();
    let settings = replace_placeholders(settings, environment(), SYSTEM_FILES)
        .map_err(|(name, error)| usage(&format_args!("{name}: {error}")))?;
    let settings = settings.into_iter();
    Ok(settings
        .map(|(name, value)| ClientProperty::new(name, value))
        .collect())
}

/// Reads the files of placeholders such as `${file:path:key}`.
pub(crate) const SYSTEM_FILES: FileReader = FileReader {
    read: |path| files::read_limited(path, PROVIDED_BYTES_MAX),
    resolve: |path| std::fs::canonicalize(path),
};

/// The environment variables. One that is not valid Unicode cannot be a setting.
pub(crate) fn environment() -> Vec<(String, String)> {
    let variables = std::env::vars_os();
    variables
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect()
}

/// Passes each setting to the first of `takers` that knows it. Returns the names that none of them knows.
pub(crate) fn apply<'a>(
    properties: &'a [ClientProperty],
    takers: &mut [SettingHandler<'_>],
) -> Result<Vec<&'a str>, CommandError> {
    let mut unknown = Vec::new();
    for ClientProperty { name, value } in properties {
        let mut is_taken = false;
        for take in takers.iter_mut() {
            is_taken = take(name, value.expose())
                .map_err(|error| CommandError::Usage(error.to_string()))?;
            if is_taken {
                break;
            }
        }
        if !is_taken {
            unknown.push(name.as_str());
        }
    }
    Ok(unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_property_is_a_name_and_a_value_that_may_hold_anything() {
        assert_eq!(parse_property("a.b=c=d"), Ok(("a.b".into(), "c=d".into())));
        assert_eq!(parse_property("a="), Ok(("a".into(), String::new())));
        assert!(parse_property("a").is_err());
        assert!(parse_property("=a").is_err());
    }

    #[test]
    fn settings_go_to_the_first_that_knows_them_and_unknown_names_are_returned() {
        let properties = [("a", "1"), ("b", "2"), ("c", "3")]
            .map(|(name, value)| ClientProperty::new(name, value));
        let mut seen = Vec::new();
        let mut one = |name: &str, _: &str| Ok(name == "a");
        let mut two = |name: &str, value: &str| {
            seen.push(value.to_owned());
            Ok(name == "b")
        };
        let unknown = apply(&properties, &mut [&mut one, &mut two]).unwrap();
        assert_eq!(unknown, ["c"]);
        assert_eq!(seen, ["2", "3"]);
    }

    #[test]
    fn an_invalid_value_is_a_usage_error() {
        let properties = [ClientProperty::new("a", "x")];
        let mut strict = |name: &str, value: &str| Err(InvalidSetting::new(name, value, "no"));
        assert!(matches!(
            apply(&properties, &mut [&mut strict]),
            Err(CommandError::Usage(_))
        ));
    }
}
