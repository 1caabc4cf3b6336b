//! A setting as a source gives it, before it is parsed, and where it came from.

use std::fmt;

/// The source of a value, by decreasing precedence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingSource {
    Flag {
        /// Including the dashes.
        name: &'static str,
    },
    Environment {
        /// Including the prefix `OTTLA_` or `KAFKA_`.
        variable: String,
    },
    /// The properties file.
    File {
        name: String,
        /// The line number, starting at 1.
        line: usize,
    },
    /// A default of the container image.
    Image,
    /// A default that was reduced to fit the memory limit.
    MemoryLimit,
    /// A default that was raised for a large machine.
    MachineSize,
    Default,
}

/// A setting from a source, not parsed yet.
#[derive(Clone)]
pub(super) struct RawSetting {
    pub(super) key: String,
    pub(super) value: String,
    pub(super) source: SettingSource,
}

impl RawSetting {
    pub(super) fn of_variable(key: &str, value: &str, variable: &str) -> RawSetting {
        RawSetting {
            key: key.to_owned(),
            value: value.to_owned(),
            source: SettingSource::Environment {
                variable: variable.to_owned(),
            },
        }
    }
}

impl SettingSource {
    /// The precedence: a source overrides those of lower rank.
    pub(super) fn rank(&self) -> u8 {
        match self {
            SettingSource::Flag { .. } => 4,
            SettingSource::Environment { .. } => 3,
            SettingSource::File { .. } => 2,
            SettingSource::Image | SettingSource::MemoryLimit | SettingSource::MachineSize => 1,
            SettingSource::Default => 0,
        }
    }
}

impl fmt::Display for SettingSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SettingSource::Flag { name } => write!(formatter, "flag {name}"),
            SettingSource::Environment { variable } => write!(formatter, "environment {variable}"),
            SettingSource::File { name, line } => write!(formatter, "file {name}:{line}"),
            SettingSource::Image => write!(formatter, "default of the image"),
            SettingSource::MemoryLimit => write!(formatter, "default for the memory limit"),
            SettingSource::MachineSize => write!(formatter, "default for this machine"),
            SettingSource::Default => write!(formatter, "default"),
        }
    }
}

/// Whether a value is in quotes, as in a shell or in YAML.
pub(super) fn is_quoted(value: &str) -> bool {
    let value = value.trim();
    let within = |quote| value.len() > 1 && value.starts_with(quote) && value.ends_with(quote);
    within('"') || within('\'')
}
