//! Replaces placeholders such as `${file:/etc/ottla/secrets.properties:password}` in values, by `config.providers`.
//!
//! | class | placeholder | value |
//! |---|---|---|
//! | `FileConfigProvider` | `${name:path:key}` | that of the key in a properties file |
//! | `DirectoryConfigProvider` | `${name:path:key}` | the content of the file `key` in the directory `path` |
//! | `EnvVarConfigProvider` | `${name:KEY}` | the environment variable |
//!
//! `config.providers.<name>.class` has the class with its package, which is `org.apache.kafka.common.config.provider`.
//! `config.providers.<name>.param.allowed.paths` limits the first two to some absolute paths, and
//! `….param.allowlist.pattern` the third one to the names of variables that contain a match.
//!
//! A placeholder whose provider is not in `config.providers` is left as it is, with a warning. Where Kafka would use the
//! placeholder itself as the value, because the key or the provider's class is missing, there is an error here.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use regex::Regex;

use super::properties;
use super::raw_setting::{RawSetting, SettingSource};
use super::text::decode;

const PROVIDERS: &str = "config.providers";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";

/// Reads the files of placeholders.
#[derive(Clone, Copy, Debug)]
pub struct FileReader {
    /// The content of a file.
    pub read: fn(&Path) -> io::Result<Vec<u8>>,
    /// The absolute path of an existing file or directory, without symbolic links.
    pub resolve: fn(&Path) -> io::Result<PathBuf>,
}

impl Default for FileReader {
    /// Without files.
    fn default() -> Self {
        FileReader {
            read: |_| Err(io::ErrorKind::Unsupported.into()),
            resolve: |_| Err(io::ErrorKind::Unsupported.into()),
        }
    }
}

/// Why a placeholder has no value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlaceholderError {
    #[error("config.providers lists {provider}, but config.providers.{provider}.class is not set")]
    NoClass { provider: String },
    #[error(
        "config provider {provider} uses the class {class}, which Ottla cannot load: use \
         FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider from {PACKAGE}*"
    )]
    OtherClass { provider: String, class: String },
    #[error("{path} cannot be read: {reason}")]
    Unreadable { path: String, reason: String },
    #[error("{path} is not in config.providers.{provider}.param.allowed.paths")]
    PathNotAllowed { provider: String, path: String },
    #[error("{path} has no key {key}")]
    NoKey { path: String, key: String },
    #[error("there is no environment variable {0}")]
    NoVariable(String),
    #[error("{variable} does not match config.providers.{provider}.param.allowlist.pattern")]
    VariableNotAllowed { provider: String, variable: String },
    #[error(
        "config.providers.{provider}.param.allowlist.pattern is not a valid regular expression"
    )]
    BadPattern { provider: String },
    #[error("a placeholder for {provider} needs a path: ${{{provider}:path:key}}")]
    NoPath { provider: String },
    #[error("a placeholder for {provider} cannot have a path: ${{{provider}:VARIABLE}}")]
    PathOfVariable { provider: String },
}

/// Replaces the placeholders in the settings of a client, and removes the settings of the providers.
///
/// # Errors
/// The name of the first setting whose placeholder has no value, and the reason.
pub fn replace_placeholders(
    settings: Vec<(String, String)>,
    environment: Vec<(String, String)>,
    files: FileReader,
) -> Result<Vec<(String, String)>, (String, PlaceholderError)> {
    let mut given = Vec::from_iter(settings.into_iter().map(|(key, value)| RawSetting {
        key,
        value,
        source: SettingSource::Default,
    }));
    let providers = ConfigProviders::take(&mut given, environment, files);
    let own = given.into_iter().filter(|it| it.key != PROVIDERS);
    own.map(|it| match providers.replace(&it.value) {
        Ok(replaced) => Ok((it.key, replaced.text)),
        Err(error) => Err((it.key, error)),
    })
    .collect()
}

/// The providers, with what they read from.
#[derive(Default)]
pub(super) struct ConfigProviders {
    /// The names in `config.providers`.
    names: Vec<String>,
    /// The settings `config.providers.…`, without this prefix.
    settings: BTreeMap<String, String>,
    environment: BTreeMap<String, String>,
    files: FileReader,
}

/// A value after the placeholders are replaced.
#[derive(Debug, PartialEq)]
pub(super) struct ProvidedText {
    pub(super) text: String,
    /// A placeholder is left because `config.providers` does not have its provider.
    pub(super) has_unknown: bool,
}

impl ConfigProviders {
    /// Reads the providers from the settings of all sources, and removes the settings for a single provider that are
    /// supported. `given` is sorted by increasing precedence.
    pub(super) fn take(
        given: &mut Vec<RawSetting>,
        environment: Vec<(String, String)>,
        files: FileReader,
    ) -> ConfigProviders {
        let mut providers = ConfigProviders {
            environment: environment.into_iter().collect(),
            files,
            ..ConfigProviders::default()
        };
        let names = given.iter().rfind(|setting| setting.key == PROVIDERS);
        let names = names.map_or("", |setting| &setting.value).split(',');
        let names = names.map(str::trim).filter(|name| !name.is_empty());
        providers.names = names.map(str::to_owned).collect();
        given.retain(|setting| {
            let rest = setting.key.strip_prefix("config.providers.");
            let supported = rest.filter(|rest| {
                let (_, rest) = rest.split_once('.').unwrap_or_default();
                ["class", "param.allowed.paths", "param.allowlist.pattern"].contains(&rest)
            });
            if let Some(name) = supported {
                let value = setting.value.trim().to_owned();
                providers.settings.insert(name.to_owned(), value);
            }
            supported.is_none()
        });
        providers
    }

    /// Replaces all placeholders in a value.
    pub(super) fn replace(&self, text: &str) -> Result<ProvidedText, PlaceholderError> {
        let mut replaced = ProvidedText {
            text: String::new(),
            has_unknown: false,
        };
        let mut rest = text;
        while let Some((before, from)) = rest.split_once("${") {
            let placeholder = from.split_once('}');
            let placeholder =
                placeholder.and_then(|(inner, after)| Some((inner.split_once(':')?, after)));
            let Some(((provider, place), after)) = placeholder else {
                replaced.text.push_str(before);
                replaced.text.push_str("${");
                rest = from;
                continue;
            };
            replaced.text.push_str(before);
            if self.names.iter().any(|name| name == provider) {
                let (path, key) = place.split_once(':').unwrap_or(("", place));
                replaced.text.push_str(&self.value(provider, path, key)?);
            } else {
                replaced.has_unknown = true;
                replaced
                    .text
                    .push_str(&rest[before.len()..rest.len() - after.len()]);
            }
            rest = after;
        }
        replaced.text.push_str(rest);
        Ok(replaced)
    }

    fn value(&self, provider: &str, path: &str, key: &str) -> Result<String, PlaceholderError> {
        let class = self.setting(provider, "class");
        let class = class.ok_or_else(|| PlaceholderError::NoClass {
            provider: provider.to_owned(),
        })?;
        match class.strip_prefix(PACKAGE) {
            Some("FileConfigProvider") => {
                let path = self.allowed_path(provider, path)?;
                let entries = properties::parse(&self.read(&path)?);
                let mut entries = entries.map_err(|error| unreadable(&path, &error))?;
                entries.retain(|entry| entry.key == key);
                let value = entries.pop().map(|entry| entry.value);
                value.ok_or_else(|| no_key(&path, key))
            }
            Some("DirectoryConfigProvider") => {
                let directory = self.allowed_path(provider, path)?;
                // The key is the name of a file, not a path that leads out of the directory.
                if key.is_empty() || key.contains(['/', '\\']) || matches!(key, "." | "..") {
                    return Err(no_key(&directory, key));
                }
                let path = directory.join(key);
                let bytes = self.read(&path)?;
                let decoded = decode(&bytes).map_err(|error| unreadable(&path, &error))?;
                Ok(decoded.into_owned())
            }
            Some("EnvVarConfigProvider") if path.is_empty() => self.variable(provider, key),
            Some("EnvVarConfigProvider") => Err(PlaceholderError::PathOfVariable {
                provider: provider.to_owned(),
            }),
            _ => Err(PlaceholderError::OtherClass {
                provider: provider.to_owned(),
                class: class.to_owned(),
            }),
        }
    }

    fn setting(&self, provider: &str, name: &str) -> Option<&str> {
        let value = self.settings.get(&format!("{provider}.{name}"))?;
        Some(value.as_str()).filter(|value| !value.is_empty())
    }

    fn read(&self, path: &Path) -> Result<Vec<u8>, PlaceholderError> {
        (self.files.read)(path).map_err(|error| unreadable(path, &error))
    }

    /// The path, if the provider may read there. As in Kafka, links are followed before it is compared.
    fn allowed_path(&self, provider: &str, path: &str) -> Result<PathBuf, PlaceholderError> {
        if path.is_empty() {
            return Err(PlaceholderError::NoPath {
                provider: provider.to_owned(),
            });
        }
        let path = PathBuf::from(path);
        let Some(allowed) = self.setting(provider, "param.allowed.paths") else {
            return Ok(path);
        };
        let resolve =
            |path: &Path| (self.files.resolve)(path).map_err(|error| unreadable(path, &error));
        let resolved = resolve(&path)?;
        for allowed in allowed.split(',').map(|allowed| Path::new(allowed.trim())) {
            if allowed.is_absolute() && resolved.starts_with(resolve(allowed)?) {
                return Ok(resolved);
            }
        }
        Err(PlaceholderError::PathNotAllowed {
            provider: provider.to_owned(),
            path: path.display().to_string(),
        })
    }

    fn variable(&self, provider: &str, variable: &str) -> Result<String, PlaceholderError> {
        if let Some(pattern) = self.setting(provider, "param.allowlist.pattern") {
            let pattern = Regex::new(pattern).map_err(|_| PlaceholderError::BadPattern {
                provider: provider.to_owned(),
            })?;
            if !pattern.is_match(variable) {
                return Err(PlaceholderError::VariableNotAllowed {
                    provider: provider.to_owned(),
                    variable: variable.to_owned(),
                });
            }
        }
        let value = self.environment.get(variable).cloned();
        value.ok_or_else(|| PlaceholderError::NoVariable(variable.to_owned()))
    }
}

fn unreadable(path: &Path, reason: &dyn std::fmt::Display) -> PlaceholderError {
    PlaceholderError::Unreadable {
        path: path.display().to_string(),
        reason: reason.to_string(),
    }
}

fn no_key(path: &Path, key: &str) -> PlaceholderError {
    PlaceholderError::NoKey {
        path: path.display().to_string(),
        key: key.to_owned(),
    }
}

#[cfg(test)]
mod tests;
