//! Settings from environment variables: `OTTLA_LOG_RETENTION_MS` sets `log.retention.ms`, and so does
//! `KAFKA_LOG_RETENTION_MS`, by the rules of Kafka's own images, and Bitnami's `KAFKA_CFG_LOG_RETENTION_MS`.
//! `OTTLA_` has precedence over `KAFKA_`.
//!
//! The prefix is removed, letters are converted to lower case and underscores to dots. For settings that start with
//! `ottla.` the prefix is not repeated: `OTTLA_FLUSH` is `ottla.flush`. A variable that matches no setting may belong
//! to another program, so it is an error only if it was probably meant for a critical setting, and otherwise causes a
//! warning. An empty variable counts as not set, since container tools pass on unset variables like that. Kubernetes
//! sets variables with our prefix for a service called `ottla`; they are recognized by their format, which no setting has.

use std::path::Path;

use super::bitnami::{SETTING_PREFIX, is_bitnami_variable};
use super::error::{ConfigProblem, did_you_mean};
use super::image::{IMAGE_VARIABLE, TOPICS_VARIABLE};
use super::jaas_file::JAAS_FILE;
use super::kafka::{SettingSupport, is_of_others, own_suggestion, setting_support, suggestion};
use super::nearest::is_typing_error;
use super::providers::FileReader;
use super::raw_setting::{RawSetting, SettingSource};
use super::report::ConfigReport;
use super::text::decode;

const PREFIX: &str = "OTTLA_";

/// Variables with our prefix that are not settings.
const NOT_SETTINGS: &[&str] = &[
    "OTTLA_BOOTSTRAP_SERVERS",
    "OTTLA_COMMAND_CONFIG",
    "OTTLA_CONFIG",
    IMAGE_VARIABLE,
    "OTTLA_LOG",
    "OTTLA_LOG_FORMAT",
    "OTTLA_PROFILE",
    "OTTLA_PROFILES",
    "OTTLA_REGISTRY_URL",
];

/// The prefix of settings in Kafka's images.
const KAFKA_PREFIX: &str = "KAFKA_";

const JVM_OPTIONS: &str = "KAFKA_OPTS";

/// Variables with Kafka's prefix that are not settings.
const NOT_KAFKA_SETTINGS: &[&str] = &[
    TOPICS_VARIABLE,
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_JMX_OPTS",
    "KAFKA_JMX_PORT",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    JVM_OPTIONS,
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_VERSION",
];

/// Where Kafka's images look for the files that some variables name.
const SECRETS_DIRECTORY: &str = "/etc/kafka/secrets";

/// What a setting gets from a file there.
#[derive(Clone, Copy)]
enum SecretFile {
    Path,
    Content,
}

const SECRET_FILES: &[(&str, &str, SecretFile)] = &[
    (
        "KAFKA_SSL_KEYSTORE_FILENAME",
        "ssl.keystore.location",
        SecretFile::Path,
    ),
    (
        "KAFKA_SSL_KEYSTORE_CREDENTIALS",
        "ssl.keystore.password",
        SecretFile::Content,
    ),
    (
        "KAFKA_SSL_KEY_CREDENTIALS",
        "ssl.key.password",
        SecretFile::Content,
    ),
    (
        "KAFKA_SSL_TRUSTSTORE_FILENAME",
        "ssl.truststore.location",
        SecretFile::Path,
    ),
    (
        "KAFKA_SSL_TRUSTSTORE_CREDENTIALS",
        "ssl.truststore.password",
        SecretFile::Content,
    ),
];

/// Finds the settings among the variables; those with higher precedence come last.
pub(super) fn gather(
    mut variables: Vec<(String, String)>,
    files: FileReader,
    report: &mut ConfigReport,
) -> Vec<RawSetting> {
    variables.sort();
    let mut given = from_kafka_variables(&variables, report);
    given.extend(from_secret_files(&variables, files, report));
    for (variable, value) in variables {
        let Some(rest) = variable.strip_prefix(PREFIX) else {
            continue;
        };
        let is_ours =
            !NOT_SETTINGS.contains(&variable.as_str()) && !is_kubernetes_service(rest, &value);
        if value.is_empty() || !is_ours {
            continue;
        }
        let name = rest.to_lowercase().replace('_', ".");
        match key(&name) {
            Some(key) => given.push(RawSetting {
                key,
                value,
                source: SettingSource::Environment { variable },
            }),
            None => report_own_unknown(&variable, &name, report),
        }
    }
    given
}

/// In these names `_` means a dot, `__` an underscore and `___` a dash. Unknown variables may be for Kafka's tools, so
/// there is a warning only if the name is similar to that of a setting, and an error only if it is almost the same.
fn from_kafka_variables(
    variables: &[(String, String)],
    report: &mut ConfigReport,
) -> Vec<RawSetting> {
    let mut given: Vec<RawSetting> = Vec::new();
    for (variable, value) in variables {
        let prefix = if variable.starts_with(SETTING_PREFIX) {
            SETTING_PREFIX
        } else {
            KAFKA_PREFIX
        };
        let Some(rest) = variable.strip_prefix(prefix) else {
            continue;
        };
        let is_other = NOT_KAFKA_SETTINGS.contains(&variable.as_str())
            || SECRET_FILES.iter().any(|(name, ..)| name == variable)
            || is_bitnami_variable(variable)
            || is_kubernetes_service(rest, value)
            || value.is_empty();
        if let Some(path) = jaas_file(value).filter(|_| variable == JVM_OPTIONS) {
            given.push(RawSetting {
                key: JAAS_FILE.to_owned(),
                value: path.to_owned(),
                source: SettingSource::Environment {
                    variable: variable.clone(),
                },
            });
        }
        if is_other {
            continue;
        }
        let name = rest.to_lowercase().replace('_', ".");
        let name = name.replace("...", "-").replace("..", "_");
        let name = if name == "cluster.id" {
            "ottla.cluster.id".to_owned()
        } else {
            name
        };
        // Kafka's images write the value to a properties file, where a backslash continues a line.
        let value = &value.replace("\\\n", "");
        let setting = RawSetting::of_variable(&name, value, variable);
        if let Some(other) = given
            .iter_mut()
            .find(|it| it.key == name && it.value != *value)
        {
            resolve_contradiction(other, setting, (variable, prefix), report);
        } else if !matches!(setting_support(&name), SettingSupport::Unknown) {
            given.push(setting);
        } else if let Some(nearest) = suggestion(&name) {
            let meant = nearest.replace('_', "__").replace('.', "_").to_uppercase();
            let is_error = mistyped_critical_setting(&name).is_some();
            report_unknown(variable, Some(format!("{prefix}{meant}")), is_error, report);
        }
    }
    given
}

/// A setting has one value with Bitnami's prefix, and another with Kafka's. Kafka's applies if a wrong choice does little harm.
fn resolve_contradiction(
    earlier: &mut RawSetting,
    later: RawSetting,
    (variable, prefix): (&str, &str),
    report: &mut ConfigReport,
) {
    let (key, first) = (earlier.key.clone(), earlier.source.clone());
    if is_critical(&key) {
        let second = variable.to_owned();
        return report.problem(ConfigProblem::Contradiction { key, first, second });
    }
    if prefix == KAFKA_PREFIX {
        *earlier = later;
    }
    report.warn(format!(
        "{key} has different values in {first} and in {variable}; the broker uses {}",
        earlier.source
    ));
}

/// Whether a setting concerns security, the location of data, or other nodes.
fn is_critical(key: &str) -> bool {
    const WORDS: [&str; 17] = [
        "acl",
        "authorizer",
        "controller",
        "dir",
        "dirs",
        "id",
        "listener",
        "listeners",
        "peer",
        "principal",
        "roles",
        "sasl",
        "security",
        "ssl",
        "token",
        "url",
        "zookeeper",
    ];
    let is_security = super::keys::is_security(key);
    is_security || key.split('.').any(|it| WORDS.contains(&it))
}

/// The JAAS file in the options of a JVM. A second `=` tells Java to read no other file.
fn jaas_file(options: &str) -> Option<&str> {
    let mut options = options
        .split_whitespace()
        .rev()
        .map(|it| it.trim_matches(['"', '\'']));
    let path = options.find_map(|it| it.strip_prefix("-Djava.security.auth.login.config="))?;
    let path = path.trim_start_matches(['=', '"', '\'']);
    Some(path.strip_prefix("file:").unwrap_or(path))
}

/// As in Kafka's images, these override the variables of the settings themselves.
fn from_secret_files(
    variables: &[(String, String)],
    files: FileReader,
    report: &mut ConfigReport,
) -> Vec<RawSetting> {
    let mut given = Vec::new();
    for (variable, file) in variables.iter().filter(|(_, file)| !file.is_empty()) {
        let known = SECRET_FILES.iter().find(|(name, ..)| name == variable);
        let Some((_, key, meaning)) = known else {
            continue;
        };
        let path = Path::new(SECRETS_DIRECTORY).join(file);
        let value = match meaning {
            SecretFile::Path => Some(path.display().to_string()),
            SecretFile::Content => read_secret_file(variable, &path, files, report),
        };
        given.extend(value.map(|value| RawSetting::of_variable(key, &value, variable)));
    }
    given
}

/// The text of a file that a variable names, without its last line end.
pub(super) fn read_secret_file(
    variable: &str,
    path: &Path,
    files: FileReader,
    report: &mut ConfigReport,
) -> Option<String> {
    read_named_file(&format!("{variable} (environment)"), path, files, report)
}

/// The same for any source of the file's name.
pub(super) fn read_named_file(
    origin: &str,
    path: &Path,
    files: FileReader,
    report: &mut ConfigReport,
) -> Option<String> {
    let read = || {
        let bytes = (files.read)(path).map_err(|error| error.to_string())?;
        let decoded = decode(&bytes).map_err(|error| error.to_string())?;
        Ok(decoded.trim_end_matches(['\r', '\n']).to_owned())
    };
    let unreadable = |reason| {
        report.problem(ConfigProblem::UnreadableFile {
            origin: origin.to_owned(),
            path: path.display().to_string(),
            reason,
        });
    };
    read().map_err(unreadable).ok()
}

/// Whether Kubernetes sets the variable for a service: `PORT=tcp://10.0.0.1:9092`, `SERVICE_HOST`,
/// `SERVICE_PORT_CLIENTS`, `PORT_9092_TCP_ADDR` and the like, possibly after the rest of the service's name.
fn is_kubernetes_service(rest: &str, value: &str) -> bool {
    let words: Vec<&str> = rest.split('_').collect();
    match words[..] {
        [.., "SERVICE", "HOST" | "PORT"] => true,
        [.., "PORT", port, "TCP" | "UDP" | "SCTP"]
        | [
            ..,
            "PORT",
            port,
            "TCP" | "UDP" | "SCTP",
            "PROTO" | "PORT" | "ADDR",
        ] => port.parse::<u16>().is_ok(),
        [.., "PORT"] => value.contains("://"),
        _ => words.windows(2).any(|pair| pair == ["SERVICE", "PORT"]),
    }
}

fn key(name: &str) -> Option<String> {
    let own = format!("ottla.{name}");
    [name.to_owned(), own].into_iter().find(|candidate| {
        !matches!(setting_support(candidate), SettingSupport::Unknown) && !is_of_others(candidate)
    })
}

fn report_own_unknown(variable: &str, name: &str, report: &mut ConfigReport) {
    const SECURITY_WORDS: [&str; 6] = ["acl", "acls", "authorizer", "sasl", "security", "ssl"];
    let own = || own_suggestion(name).map(|it| format!("ottla.{it}"));
    let nearest = suggestion(name).map(str::to_owned).or_else(own);
    let meant = nearest.as_deref().map(|key| {
        let rest = key.strip_prefix("ottla.").unwrap_or(key);
        format!("{PREFIX}{}", rest.to_uppercase().replace('.', "_"))
    });
    let is_mistyped = meant
        .as_deref()
        .is_some_and(|it| is_typing_error(variable, it));
    let is_error = name.split('.').any(|it| SECURITY_WORDS.contains(&it))
        || is_mistyped && nearest.as_deref().is_some_and(is_critical_and_supported);
    report_unknown(variable, meant, is_error, report);
}

/// The critical setting whose name is almost this unknown one.
pub(super) fn mistyped_critical_setting(name: &str) -> Option<&'static str> {
    suggestion(name).filter(|it| is_typing_error(name, it) && is_critical_and_supported(it))
}

fn is_critical_and_supported(key: &str) -> bool {
    is_critical(key) && matches!(setting_support(key), SettingSupport::Supported(_))
}

/// `meant` is the variable of the most similar setting.
fn report_unknown(
    variable: &str,
    meant: Option<String>,
    is_error: bool,
    report: &mut ConfigReport,
) {
    let (variable, advice) = (variable.to_owned(), did_you_mean(meant.as_deref()));
    if is_error {
        report.problem(ConfigProblem::UnknownVariable { variable, meant });
    } else {
        report.warn(format!(
            "{variable} (environment) is ignored: there is no such setting{advice}"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(variable: &str, value: &str, key: Option<&str>, warning: Option<&str>) {
        let mut report = ConfigReport::default();
        let variables = vec![(variable.to_owned(), value.to_owned())];
        let given = gather(variables, FileReader::default(), &mut report);
        let keys: Vec<_> = given.iter().map(|given| given.key.as_str()).collect();
        assert_eq!(keys, Vec::from_iter(key), "{variable}");
        let warnings: Vec<_> = report.warnings.iter().map(String::as_str).collect();
        assert_eq!(warnings, Vec::from_iter(warning), "{variable}");
    }

    #[test]
    fn variables_of_known_settings_are_read() {
        check(
            "OTTLA_LOG_RETENTION_MS",
            "1",
            Some("log.retention.ms"),
            None,
        );
        check("OTTLA_LISTENERS", "a:1", Some("listeners"), None);
        check("OTTLA_FLUSH", "async", Some("ottla.flush"), None);
        check("OTTLA_OTTLA_FLUSH", "async", Some("ottla.flush"), None);
        check(
            "OTTLA_HTTP_ADDRESS",
            "none",
            Some("ottla.http.address"),
            None,
        );
        check("OTTLA_NUM_IO_THREADS", "8", Some("num.io.threads"), None);
    }

    #[test]
    fn variables_of_other_programs_are_ignored() {
        for variable in ["PATH", "LOG_DIRS", "ottla_log_dirs", "KAFKA_HOME"] {
            check(variable, "x", None, None);
        }
        for variable in NOT_SETTINGS.iter().chain(NOT_KAFKA_SETTINGS) {
            check(variable, "x", None, None);
        }
        check("OTTLA_LOG_DIRS", "", None, None);
    }

    #[test]
    fn variables_for_kafkas_images_are_read() {
        check("KAFKA_LOG_DIRS", "/data", Some("log.dirs"), None);
        check("KAFKA_PROCESS_ROLES", "broker", Some("process.roles"), None);
        let mechanism = "sasl.mechanism.inter.broker.protocol";
        let variable = "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL";
        check(variable, "PLAIN", Some(mechanism), None);
        check("KAFKA_SERVICE_HOST", "10.0.0.11", None, None);
        let mistaken = "KAFKA_LOG_RETENTON_MS (environment) is ignored: there is no such setting; did you mean \
                        KAFKA_LOG_RETENTION_MS?";
        check("KAFKA_LOG_RETENTON_MS", "1", None, Some(mistaken));
        let options = "-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf";
        check("KAFKA_OPTS", options, Some(JAAS_FILE), None);
        check("KAFKA_OPTS", "-Xmx1g", None, None);
    }

    #[test]
    fn secrets_for_kafkas_images_are_read_from_their_files() {
        let files = FileReader {
            read: |path| match path.to_str() {
                Some("/etc/kafka/secrets/credentials") => Ok(b"s3cret \r\n".to_vec()),
                _ => Err(std::io::ErrorKind::NotFound.into()),
            },
            ..FileReader::default()
        };
        let variables = [
            ("KAFKA_SSL_KEYSTORE_FILENAME", "broker.jks"),
            ("KAFKA_SSL_KEYSTORE_LOCATION", "/overridden"),
            ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "credentials"),
            ("KAFKA_SSL_KEY_CREDENTIALS", "missing"),
        ];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let mut report = ConfigReport::default();
        let given = gather(variables.into(), files, &mut report);
        let value = |key| given.iter().rfind(|it| it.key == key).map(|it| &*it.value);
        assert_eq!(
            value("ssl.keystore.location"),
            Some("/etc/kafka/secrets/broker.jks")
        );
        assert_eq!(value("ssl.keystore.password"), Some("s3cret "));
        assert_eq!(value("ssl.key.password"), None);
        let error = "KAFKA_SSL_KEY_CREDENTIALS (environment): /etc/kafka/secrets/missing cannot be read: entity not \
                     found; mount the file there, and make it readable for the broker's user";
        assert_eq!(report.check().unwrap_err().to_string(), error);
    }

    #[test]
    fn our_own_variables_have_precedence_over_those_of_kafka() {
        let variables = [("OTTLA_NODE_ID", "1"), ("KAFKA_NODE_ID", "2")];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let given = gather(
            variables.into(),
            FileReader::default(),
            &mut ConfigReport::default(),
        );
        assert_eq!(given.last().map(|it| it.value.as_str()), Some("1"));
    }

    #[test]
    fn variables_of_kubernetes_services_are_ignored() {
        for (variable, value) in [
            ("OTTLA_SERVICE_HOST", "10.0.0.11"),
            ("OTTLA_SERVICE_PORT", "9092"),
            ("OTTLA_SERVICE_PORT_CLIENTS", "9092"),
            ("OTTLA_PORT", "tcp://10.0.0.11:9092"),
            ("OTTLA_PORT_9092_TCP", "tcp://10.0.0.11:9092"),
            ("OTTLA_PORT_9092_TCP_PROTO", "tcp"),
            ("OTTLA_PORT_9092_TCP_PORT", "9092"),
            ("OTTLA_PORT_9092_TCP_ADDR", "10.0.0.11"),
            ("OTTLA_METRICS_PORT", "tcp://10.0.0.12:9680"),
            ("OTTLA_METRICS_SERVICE_PORT", "9680"),
        ] {
            check(variable, value, None, None);
        }
        let mistaken = "OTTLA_PORT (environment) is ignored: there is no such setting";
        check("OTTLA_PORT", "9092", None, Some(mistaken));
    }

    #[test]
    fn variables_that_match_no_setting_cause_a_warning() {
        check(
            "OTTLA_LOG_RETENTON_MS",
            "1",
            None,
            Some(
                "OTTLA_LOG_RETENTON_MS (environment) is ignored: there is no such setting; \
                 did you mean OTTLA_LOG_RETENTION_MS?",
            ),
        );
        check(
            "OTTLA_HTTP_ADDRES",
            "x",
            None,
            Some(
                "OTTLA_HTTP_ADDRES (environment) is ignored: there is no such setting; \
                 did you mean OTTLA_HTTP_ADDRESS?",
            ),
        );
        check(
            "OTTLA_XYZ",
            "1",
            None,
            Some("OTTLA_XYZ (environment) is ignored: there is no such setting"),
        );
    }
}
