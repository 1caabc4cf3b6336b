//! The sources of settings.
//!
//! All inputs are arguments: no file, environment variable or host name is read here. They can have passwords, so their
//! debug output has none of them.

use std::fmt;

use super::environment;
use super::error::ConfigProblem;
use super::image;
use super::properties;
use super::providers::FileReader;
use super::raw_setting::{RawSetting, SettingSource, is_quoted};
use super::report::ConfigReport;

/// All inputs of the configuration.
#[derive(Clone, Default)]
pub struct Sources {
    pub flags: Flags,
    /// The environment of the process. Variables with the prefixes `OTTLA_` and `KAFKA_` are settings; `config.providers`
    /// can read all.
    pub environment: Vec<(String, String)>,
    /// The file of `--config`.
    pub file: Option<PropertiesFile>,
    /// Reads the files that settings and variables name, and looks for existing data.
    pub files: FileReader,
    /// The default advertised host of a listener on all addresses.
    pub host_name: String,
    /// The number of CPU cores that the process may use; 0 if it is not known.
    pub cores: usize,
}

/// The flags of `ottla serve` that are settings.
#[derive(Clone, Default)]
pub struct Flags {
    /// `--listen [NAME://]host:port`, in order.
    pub listen: Vec<String>,
    /// `--advertise [NAME://]host:port`, in order.
    pub advertise: Vec<String>,
    /// `--data dir`.
    pub data: Option<String>,
    /// `--http host:port`.
    pub http: Option<String>,
    /// `--node-id number`.
    pub node_id: Option<String>,
    /// `--peer-listen host:port`.
    pub peer_listen: Option<String>,
    /// `--peer-advertise host:port`.
    pub peer_advertise: Option<String>,
    /// `--join host:port,…`.
    pub join: Option<String>,
    /// `--set key=value`, in order; the last value of a setting is used.
    pub set: Vec<String>,
}

/// The name and content of a properties file.
#[derive(Clone)]
pub struct PropertiesFile {
    /// The name in messages.
    pub name: String,
    pub bytes: Vec<u8>,
}

impl fmt::Debug for Sources {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Sources").finish_non_exhaustive()
    }
}

impl fmt::Debug for Flags {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Flags").finish_non_exhaustive()
    }
}

impl fmt::Debug for PropertiesFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = formatter.debug_struct("PropertiesFile");
        shown.field("name", &self.name).finish_non_exhaustive()
    }
}

impl Sources {
    /// The settings of all sources, by increasing precedence and in the order of each source.
    pub(super) fn gather(self, report: &mut ConfigReport) -> Vec<RawSetting> {
        let is_image = image::is_image(&self.environment);
        let mounted = is_image.then(|| image::mounted_files(self.files, report));
        let is_other =
            |it: &PropertiesFile| self.file.as_ref().is_none_or(|file| file.name != it.name);
        let mounted: Vec<_> = mounted.into_iter().flatten().filter(is_other).collect();
        let mut given = Vec::new();
        for file in self.file.into_iter().chain(mounted) {
            given.extend(file.gather(report));
        }
        given.extend(environment::gather(self.environment, self.files, report));
        given.extend(self.flags.gather(report));
        given
    }
}

impl PropertiesFile {
    fn gather(self, report: &mut ConfigReport) -> Vec<RawSetting> {
        let PropertiesFile { name, bytes } = self;
        let entries = match properties::parse(&bytes) {
            Ok(entries) => entries,
            Err(error) => {
                report.problem(ConfigProblem::Syntax { file: name, error });
                return Vec::new();
            }
        };
        if let Some(cut) = entries.iter().find(|entry| is_cut_pem(&entry.value)) {
            // The next lines are parts of a key. Each would be reported as a setting that does not exist.
            let (key, line) = (cut.key.clone(), cut.line);
            report.problem(ConfigProblem::CutPem {
                file: name,
                line,
                key,
            });
            return Vec::new();
        }
        for (at, entry) in entries.iter().enumerate() {
            if let Some(later) = entries[at + 1..].iter().find(|next| next.key == entry.key) {
                report.warn(format!(
                    "{name}: {} is set on line {} and again on line {}; the last value is used",
                    entry.key, entry.line, later.line
                ));
            }
        }
        for entry in &entries {
            let (key, line) = (&entry.key, entry.line);
            if is_quoted(&entry.value) {
                report.warn(format!(
                    "{name}:{line}: the quotes are treated as part of the value of {key}, as in Kafka: \
                     remove them"
                ));
            }
        }
        entries
            .into_iter()
            .map(|entry| RawSetting {
                key: entry.key,
                value: entry.value,
                source: SettingSource::File {
                    name: name.clone(),
                    line: entry.line,
                },
            })
            .collect()
    }
}

/// Whether a PEM text begins and does not end, because its lines are not continued.
fn is_cut_pem(value: &str) -> bool {
    value.matches("-----BEGIN").count() > value.matches("-----END").count()
}

impl Flags {
    fn gather(self, report: &mut ConfigReport) -> Vec<RawSetting> {
        let joined = |items: Vec<String>| (!items.is_empty()).then(|| items.join(","));
        let named = [
            ("--listen", "listeners", joined(self.listen)),
            (
                "--advertise",
                "advertised.listeners",
                joined(self.advertise),
            ),
            ("--data", "log.dirs", self.data),
            ("--http", "ottla.http.address", self.http),
            ("--node-id", "node.id", self.node_id),
            ("--peer-listen", "ottla.peer.listener", self.peer_listen),
            (
                "--peer-advertise",
                "ottla.peer.advertised",
                self.peer_advertise,
            ),
            ("--join", "ottla.peer.seeds", self.join),
        ];
        let mut given: Vec<RawSetting> = named
            .into_iter()
            .filter_map(|(name, key, value)| {
                value.map(|value| RawSetting {
                    key: key.to_owned(),
                    value,
                    source: SettingSource::Flag { name },
                })
            })
            .collect();
        let flags = given.len();
        for text in self.set {
            let Some((key, value)) = text.split_once('=') else {
                // Whatever follows the name could be a password.
                let is_in_name = |it: char| it.is_ascii_alphanumeric() || "._-".contains(it);
                let name = text.split(|it| !is_in_name(it)).next();
                let name = name.unwrap_or_default().to_owned();
                report.problem(ConfigProblem::SetWithoutValue { name });
                continue;
            };
            let key = key.trim();
            if let Some(flag) = given[..flags].iter().find(|flag| flag.key == key) {
                report.problem(ConfigProblem::SetTwice {
                    key: key.to_owned(),
                    flag: flag.source.clone(),
                });
                continue;
            }
            given.push(RawSetting {
                key: key.to_owned(),
                value: value.to_owned(),
                source: SettingSource::Flag { name: "--set" },
            });
        }
        given
    }
}
