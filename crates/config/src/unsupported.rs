//! Kafka's settings that have no effect here, although security, the location of data or other nodes depend on them.
//!
//! They stop the start of a new broker. A broker that has data was already running without them, and only warns.

use std::path::Path;

use super::bitnami::SETTING_PREFIX;
use super::error::{ConfigProblem, InvalidValueReason};
use super::peers::SEEDS;
use super::raw_setting::{RawSetting, SettingSource};
use super::report::ConfigReport;
use super::settings::MergedSettings;

const ZOOKEEPER: &str = "zookeeper.connect";
const METADATA_DIRECTORY: &str = "metadata.log.dir";
const PLUGINS: [&str; 3] = [
    "alter.config.policy.class.name",
    "create.topic.policy.class.name",
    "security.providers",
];
/// The first id that Kafka generates for a broker.
const FIRST_GENERATED_ID: i64 = 1001;

/// Those of these settings that are in effect.
pub(super) fn find(given: &[RawSetting]) -> Vec<RawSetting> {
    let keys = [ZOOKEEPER, METADATA_DIRECTORY].into_iter().chain(PLUGINS);
    let found = keys.filter_map(|key| given.iter().rfind(|it| it.key == key));
    found
        .filter(|it| !it.value.trim().is_empty())
        .cloned()
        .collect()
}

pub(super) fn check(
    found: &[RawSetting],
    settings: &MergedSettings,
    (directory, is_new): (&Path, bool),
    report: &mut ConfigReport,
) {
    for setting in found {
        let why = match &*setting.key {
            ZOOKEEPER if settings.is_explicit(SEEDS) => continue,
            ZOOKEEPER => match sign_of_other_brokers(settings) {
                Some(sign) => InvalidValueReason::ZooKeeperCluster(sign),
                None => continue,
            },
            METADATA_DIRECTORY if Path::new(setting.value.trim()) == directory => continue,
            METADATA_DIRECTORY => InvalidValueReason::MetadataDirectory,
            _ => InvalidValueReason::JavaPlugin,
        };
        let problem = ConfigProblem::bad_value(setting, why);
        if is_new {
            report.problem(problem);
        } else {
            report.warn(problem.to_string());
        }
    }
}

/// Only ZooKeeper knows whether there are other brokers. This returns a setting that a single broker would not have.
fn sign_of_other_brokers(settings: &MergedSettings) -> Option<String> {
    let name = settings.effective_name("node.id");
    let id = settings.number(name);
    if id > 1 && id != FIRST_GENERATED_ID {
        return Some(format!("{name}={id}"));
    }
    // Kafka cannot store offsets on one broker with the default factor. Bitnami's image, and those that generate an id,
    // lower it themselves.
    let is_bitnamis = matches!(settings.source(name),
        SettingSource::Environment { variable } if variable.starts_with(SETTING_PREFIX));
    let offsets = Some("offsets.topic.replication.factor")
        .filter(|it| settings.is_explicit(it) || settings.is_explicit(name) && !is_bitnamis);
    let mut factors = offsets.into_iter().chain(["default.replication.factor"]);
    let factor = factors.find(|it| settings.number(it) > 1)?;
    Some(format!("{factor}={}", settings.number(factor)))
}
