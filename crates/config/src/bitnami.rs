//! The variables and files of Bitnami's image, other than `KAFKA_CFG_…`, which [`super::environment`] reads.
//!
//! Its defaults apply only if such a variable is set. Its default user and password never do.

use std::collections::BTreeMap;
use std::path::Path;

use ottla_security::secret::Secret;

use super::environment::read_secret_file;
use super::error::ConfigProblem;
use super::image::variable;
use super::jaas_file::JAAS_FILE;
use super::providers::FileReader;
use super::raw_setting::{RawSetting, SettingSource};
use super::report::ConfigReport;

pub(super) const SETTING_PREFIX: &str = "KAFKA_CFG_";
const USERS: &str = "KAFKA_CLIENT_USERS";
const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
const KEY_PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
const CLUSTER_ID: &str = "KAFKA_KRAFT_CLUSTER_ID";
const TLS_PREFIX: &str = "KAFKA_TLS_";
const CONFIG_DIRECTORIES: [&str; 2] = ["/opt/bitnami/kafka/config", "/bitnami/kafka/config"];

/// Whether the variable is read here, or concerns Kafka's own connections between nodes.
pub(super) fn is_bitnami_variable(name: &str) -> bool {
    let name = name.strip_suffix("_FILE").unwrap_or(name);
    let others = [
        "KAFKA_CLIENT_LISTENER_NAME",
        "KAFKA_CONTROLLER_USER",
        "KAFKA_CONTROLLER_PASSWORD",
        "KAFKA_INTER_BROKER_USER",
        "KAFKA_INTER_BROKER_PASSWORD",
    ];
    [USERS, PASSWORDS, KEY_PASSWORD, CLUSTER_ID].contains(&name)
        || others.contains(&name)
        || name.starts_with(TLS_PREFIX)
}

/// What Bitnami's variables and files amount to.
#[derive(Default)]
pub(super) struct BitnamiSettings {
    /// Every other source overrides them.
    pub(super) given: Vec<RawSetting>,
    /// The users of SASL/PLAIN.
    pub(super) users: BTreeMap<String, Secret>,
}

struct Reader<'a> {
    environment: &'a [(String, String)],
    files: FileReader,
    report: &'a mut ConfigReport,
    read: BitnamiSettings,
}

impl BitnamiSettings {
    pub(super) fn read(
        environment: &[(String, String)],
        files: FileReader,
        report: &mut ConfigReport,
    ) -> BitnamiSettings {
        let mut reader = Reader {
            environment,
            files,
            report,
            read: BitnamiSettings::default(),
        };
        reader.copy(CLUSTER_ID, "ottla.cluster.id");
        if environment
            .iter()
            .any(|it| it.0.starts_with(SETTING_PREFIX))
        {
            reader.add_default(
                "sasl.enabled.mechanisms",
                "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
            );
            if let Some(path) = reader.find_file("kafka_jaas.conf") {
                reader.add_default(JAAS_FILE, &path);
            }
            reader.read_users();
            reader.read_tls();
        }
        reader.read
    }
}

impl Reader<'_> {
    /// A variable, or the content of the file that the same name with `_FILE` points to.
    fn value(&mut self, name: &str) -> Option<String> {
        let of_file = format!("{name}_FILE");
        match variable(self.environment, &of_file) {
            Some(path) => read_secret_file(&of_file, Path::new(path), self.files, self.report),
            None => variable(self.environment, name).map(str::to_owned),
        }
    }

    fn copy(&mut self, name: &str, key: &str) {
        if let Some(value) = self.value(name) {
            self.read
                .given
                .push(RawSetting::of_variable(key, &value, name));
        }
    }

    fn add_default(&mut self, key: &str, value: &str) {
        self.read.given.push(RawSetting {
            key: key.to_owned(),
            value: value.to_owned(),
            source: SettingSource::Image,
        });
    }

    fn find_file(&self, name: &str) -> Option<String> {
        let mut paths = CONFIG_DIRECTORIES.iter().map(|it| format!("{it}/{name}"));
        paths.find(|path| (self.files.resolve)(Path::new(path)).is_ok())
    }

    /// A cluster begins with one stored user, so only the first one can use SCRAM.
    fn read_users(&mut self) {
        let [users, passwords] = [USERS, PASSWORDS].map(|name| {
            let text = self.value(name).unwrap_or_default();
            let items = text.split([',', ';', ' ']).filter(|it| !it.is_empty());
            items.map(str::to_owned).collect::<Vec<_>>()
        });
        if users.len() != passwords.len() {
            return self.report.problem(ConfigProblem::UsersWithoutPasswords {
                users: users.len(),
                passwords: passwords.len(),
            });
        }
        if let (Some(user), Some(password)) = (users.first(), passwords.first()) {
            self.read.given.extend([
                RawSetting::of_variable("ottla.founding.user", user, USERS),
                RawSetting::of_variable("ottla.founding.password", password, PASSWORDS),
            ]);
        }
        if users.len() > 1 {
            self.report.warn(format!(
                "only the first user in {USERS} can authenticate with SCRAM, and the others with PLAIN: create them with \
                 `ottla user create` if they need SCRAM"
            ));
        }
        self.read.users = users
            .into_iter()
            .zip(passwords.into_iter().map(Secret::new))
            .collect();
    }

    fn read_tls(&mut self) {
        let is_pem = self
            .value("KAFKA_TLS_TYPE")
            .is_some_and(|it| it.eq_ignore_ascii_case("PEM"));
        let ending = if is_pem { "pem" } else { "jks" };
        let Some(key_store) = self.find_file(&format!("certs/kafka.keystore.{ending}")) else {
            return;
        };
        let trust_store =
            variable(self.environment, "KAFKA_TLS_TRUSTSTORE_FILE").map(str::to_owned);
        let trust_store =
            trust_store.or_else(|| self.find_file(&format!("certs/kafka.truststore.{ending}")));
        if let Some(path) = &trust_store {
            self.add_default("ssl.truststore.location", path);
        }
        self.copy(KEY_PASSWORD, "ssl.key.password");
        if is_pem {
            let key = format!("{}.key", key_store.trim_end_matches(".pem"));
            for (setting, path) in [
                ("ssl.keystore.certificate.chain", key_store),
                ("ssl.keystore.key", key),
            ] {
                let text =
                    read_secret_file("KAFKA_TLS_TYPE", Path::new(&path), self.files, self.report);
                self.add_default(setting, &text.unwrap_or_default());
            }
            self.add_default("ssl.keystore.type", "PEM");
            self.add_default("ssl.truststore.type", "PEM");
        } else {
            self.add_default("ssl.keystore.location", &key_store);
            self.copy(KEY_PASSWORD, "ssl.keystore.password");
            self.copy(KEY_PASSWORD, "ssl.truststore.password");
        }
        self.add_default("ssl.client.auth", "required");
        for (name, _) in self.environment {
            match name
                .strip_prefix(TLS_PREFIX)
                .and_then(|it| it.strip_suffix("CLIENT_AUTH"))
            {
                Some("") => self.copy(name, "ssl.client.auth"),
                Some(listener) => {
                    let listener = listener.trim_end_matches('_').to_ascii_lowercase();
                    self.copy(name, &format!("listener.name.{listener}.ssl.client.auth"));
                }
                None => {}
            }
        }
    }
}
