//! The conventions of Kafka's container images. They apply if `OTTLA_IMAGE` is set, as it is in our image.
//!
//! | subject | rule |
//! |---|---|
//! | mounted files | `server.properties` is also read from the places where other images expect it |
//! | data | `log.dirs` if it is set; else a volume at another image's place; else `/data`. Data in `/data` stays there |
//! | listeners | derived from the advertised ones if only those are set; `localhost:9092` is advertised if neither is |
//! | `CLUSTER_ID` | sets `ottla.cluster.id` |
//! | Debezium's `NODE_ID`, `NODE_ROLE` | with a quorum, set `node.id` and `process.roles`; `CONTROLLER` is the controller listener |
//! | wurstmeister's `KAFKA_CREATE_TOPICS`, `KAFKA_ADVERTISED_HOST_NAME` | set `ottla.initial.topics` and the advertised address |

use std::io::ErrorKind;
use std::path::Path;

use ottla_protocol::address::parse_named;

use super::bitnami::SETTING_PREFIX;
use super::error::ConfigProblem;
use super::existing_directory::ExistingDirectory;
use super::initial;
use super::providers::FileReader;
use super::raw_setting::{RawSetting, SettingSource};
use super::report::ConfigReport;
use super::settings::MergedSettings;
use super::source::PropertiesFile;

pub(super) const IMAGE_VARIABLE: &str = "OTTLA_IMAGE";
pub(super) const TOPICS_VARIABLE: &str = "KAFKA_CREATE_TOPICS";
const HOST_VARIABLE: &str = "KAFKA_ADVERTISED_HOST_NAME";
const DATA: &str = "/data";
const MOUNTED_FILES: [&str; 3] = [
    "/mnt/shared/config/server.properties",
    "/bitnami/kafka/config/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
];
/// Where other images keep their data, each with the mount points that people use for it.
const DATA_PLACES: [(&str, &[&str]); 5] = [
    ("/var/lib/kafka/data", &["/var/lib/kafka"]),
    ("/bitnami/kafka/data", &["/bitnami/kafka", "/bitnami"]),
    ("/kafka/data", &["/kafka"]),
    ("/tmp/kraft-combined-logs", &[]),
    ("/tmp/kafka-logs", &[]),
];
const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const LOG_DIRS: &str = "log.dirs";

pub(super) fn is_image(environment: &[(String, String)]) -> bool {
    variable(environment, IMAGE_VARIABLE).is_some()
}

/// An empty variable counts as not set.
pub(super) fn variable<'a>(environment: &'a [(String, String)], name: &str) -> Option<&'a str> {
    let found = environment.iter().find(|it| it.0 == name);
    found.map(|it| it.1.as_str()).filter(|it| !it.is_empty())
}

pub(super) fn mounted_files(files: FileReader, report: &mut ConfigReport) -> Vec<PropertiesFile> {
    let read = |name: &&str| match (files.read)(Path::new(name)) {
        Ok(bytes) => Some(PropertiesFile {
            name: (*name).to_owned(),
            bytes,
        }),
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => {
            report.problem(ConfigProblem::UnreadableFile {
                origin: "the mounted configuration".to_owned(),
                path: (*name).to_owned(),
                reason: error.to_string(),
            });
            None
        }
    };
    MOUNTED_FILES.iter().filter_map(read).collect()
}

/// Adds what the image provides to the settings of all sources.
pub(super) fn complete(
    given: &mut Vec<RawSetting>,
    environment: &[(String, String)],
    files: FileReader,
    report: &mut ConfigReport,
) {
    let has_listeners = given
        .iter()
        .any(|it| [LISTENERS, ADVERTISED].contains(&&*it.key));
    if let Some(host) = variable(environment, HOST_VARIABLE).filter(|_| !has_listeners) {
        let port = variable(environment, "KAFKA_ADVERTISED_PORT").unwrap_or("9092");
        let address = format!("PLAINTEXT://{host}:{port}");
        given.push(RawSetting::of_variable(ADVERTISED, &address, HOST_VARIABLE));
        given.push(default(LISTENERS, "PLAINTEXT://:9092"));
    }
    let mut defaults = listener_defaults(given);
    defaults.extend(data_directory(given, files, report));
    defaults.extend(quorum_defaults(given, environment, files));
    for (name, key) in [
        ("CLUSTER_ID", "ottla.cluster.id"),
        (TOPICS_VARIABLE, initial::TOPICS),
    ] {
        defaults
            .extend(variable(environment, name).map(|it| RawSetting::of_variable(key, it, name)));
    }
    given.splice(..0, defaults);
}

/// What Debezium's image provides to a node of Kafka's quorum. A broker that has run without the quorum stays as it is.
fn quorum_defaults(
    given: &[RawSetting],
    environment: &[(String, String)],
    files: FileReader,
) -> Vec<RawSetting> {
    let existing = ExistingDirectory::read(Path::new(DATA), files);
    let has_quorum = given
        .iter()
        .any(|it| it.key.starts_with("controller.quorum."));
    if !has_quorum || existing.is_some_and(|it| !it.follows_kafka_quorum) {
        return Vec::new();
    }
    let has_id = given
        .iter()
        .any(|it| ["node.id", "broker.id"].contains(&&*it.key));
    let id = variable(environment, "NODE_ID").filter(|_| !has_id);
    let id = id.map(|it| RawSetting::of_variable("node.id", it, "NODE_ID"));
    let roles =
        variable(environment, "NODE_ROLE").map(|it| it.replace("combined", "broker,controller"));
    let roles = roles.map(|it| RawSetting::of_variable("process.roles", &it, "NODE_ROLE"));
    let has_listener = given
        .iter()
        .any(|it| it.key == LISTENERS && it.value.contains("CONTROLLER://"));
    let listener = has_listener.then(|| default("controller.listener.names", "CONTROLLER"));
    let missing = [id, roles, listener].into_iter().flatten();
    missing
        .filter(|new| given.iter().all(|it| it.key != new.key))
        .collect()
}

fn default(key: &str, value: &str) -> RawSetting {
    RawSetting {
        key: key.to_owned(),
        value: value.to_owned(),
        source: SettingSource::Image,
    }
}

/// Whether the setting was written for Ottla, and not for one of Kafka's images.
fn is_ottlas_own(setting: &RawSetting) -> bool {
    match &setting.source {
        SettingSource::Flag { .. } => true,
        SettingSource::Environment { variable } => variable.starts_with("OTTLA_"),
        SettingSource::File { .. }
        | SettingSource::Image
        | SettingSource::MemoryLimit
        | SettingSource::MachineSize
        | SettingSource::Default => false,
    }
}

fn listener_defaults(given: &[RawSetting]) -> Vec<RawSetting> {
    let find = |key: &str| given.iter().rfind(|it| it.key == key);
    let listeners = default(LISTENERS, "PLAINTEXT://:9092");
    let advertised = default(ADVERTISED, "PLAINTEXT://localhost:9092");
    // The merge reports an invalid entry.
    let entries = |setting: &RawSetting| {
        let entries = setting
            .value
            .split(',')
            .filter_map(|it| parse_named(it.trim()).ok());
        let named =
            entries.map(|(name, at)| (name.unwrap_or_else(|| "PLAINTEXT".to_owned()), at.port));
        named.collect::<Vec<_>>()
    };
    match (find(LISTENERS), find(ADVERTISED)) {
        (None, None) => vec![listeners, advertised],
        (Some(_), _) => Vec::new(),
        (None, Some(set)) => {
            let derived = entries(set)
                .into_iter()
                .map(|(name, port)| format!("{name}://:{port}"));
            let derived = derived.collect::<Vec<_>>().join(",");
            vec![if derived.is_empty() {
                listeners
            } else {
                default(LISTENERS, &derived)
            }]
        }
    }
}

fn data_directory(
    given: &mut Vec<RawSetting>,
    files: FileReader,
    report: &mut ConfigReport,
) -> Option<RawSetting> {
    let is_directory = |it: &RawSetting| [LOG_DIRS, "log.dir"].contains(&&*it.key);
    if given
        .iter()
        .any(|it| it.key == LOG_DIRS && is_ottlas_own(it))
    {
        return None;
    }
    let volumes = mounted_data_places(files);
    if ExistingDirectory::read(Path::new(DATA), files).is_some() {
        let is_elsewhere =
            |it: &&mut RawSetting| is_directory(it) && first_of(&it.value) != Path::new(DATA);
        let unused = given.extract_if(.., |mut it| is_elsewhere(&mut it));
        let unused = unused.map(|it| format!("{}={} ({})", it.key, it.value, it.source));
        for unused in unused.chain(volumes.iter().map(|it| format!("the volume at {it}"))) {
            report.warn(format!(
                "{unused} is not used, because this broker's data is already in {DATA}. To move it, stop the broker and \
                 move all files of {DATA} there"
            ));
        }
        return (!given.iter().any(is_directory)).then(|| default(LOG_DIRS, DATA));
    }
    match volumes[..] {
        _ if given.iter().any(is_directory) => None,
        [] => Some(default(LOG_DIRS, DATA)),
        [volume] => Some(default(LOG_DIRS, volume)),
        [first, second, ..] => {
            report.problem(ConfigProblem::SeveralVolumes { first, second });
            None
        }
    }
}

fn first_of(directories: &str) -> &Path {
    Path::new(directories.split(',').next().unwrap_or_default().trim())
}

fn mounted_data_places(files: FileReader) -> Vec<&'static str> {
    let table = (files.read)(Path::new("/proc/self/mountinfo")).unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    let is_mounted = |path: &str| table.lines().any(|it| it.split(' ').nth(4) == Some(path));
    let places = DATA_PLACES.iter();
    let places =
        places.filter(|(place, above)| is_mounted(place) || above.iter().any(|it| is_mounted(it)));
    places.map(|(place, _)| *place).collect()
}

/// Keeps the node id of a directory that was created while these sources were ignored.
pub(super) fn keep_node_id(
    settings: &mut MergedSettings,
    existing: ExistingDirectory,
    report: &mut ConfigReport,
) {
    for name in ["node.id", "broker.id"] {
        let source = settings.source(name).clone();
        let was_ignored = match &source {
            SettingSource::Environment { variable } => variable.starts_with(SETTING_PREFIX),
            SettingSource::File { name, .. } => MOUNTED_FILES.contains(&&**name),
            SettingSource::Flag { .. }
            | SettingSource::Image
            | SettingSource::MemoryLimit
            | SettingSource::MachineSize
            | SettingSource::Default => false,
        };
        if let Some(kept) = existing
            .node_id
            .filter(|_| was_ignored && !existing.follows_kafka_quorum)
            && settings.number(name) != i64::from(kept)
        {
            report.warn(format!(
                "{name} ({source}) is not used, because the log directory belongs to node {kept}"
            ));
            settings.override_value(name, &kept.to_string());
        }
    }
}
