//! The JAAS file of `ottla.sasl.jaas.file`. Only its login modules for Kerberos are used.

use std::collections::BTreeMap;
use std::path::Path;

use ottla_security::jaas::{self, KERBEROS_MODULES, LoginModule, PLAIN_MODULE};

use super::providers::FileReader;
use super::report::ConfigReport;
use super::settings::MergedSettings;
use super::text::decode;

pub(super) const JAAS_FILE: &str = "ottla.sasl.jaas.file";
const SERVER_SECTION: &str = "KafkaServer";

/// The login modules by section; empty if there is no usable file.
#[derive(Clone, Debug, Default)]
pub(super) struct JaasFile(BTreeMap<String, Vec<LoginModule>>);

impl JaasFile {
    /// A problem is only a warning here, because `KAFKA_OPTS` may name the file for Kafka's tools. A listener that needs
    /// the file fails for lack of its login module.
    pub(super) fn read(
        settings: &MergedSettings,
        files: FileReader,
        report: &mut ConfigReport,
    ) -> JaasFile {
        let Some(path) = settings.text(JAAS_FILE).filter(|path| !path.is_empty()) else {
            return JaasFile::default();
        };
        let origin = format!("the JAAS file {path} ({})", settings.source(JAAS_FILE));
        let parse = || {
            let bytes = (files.read)(Path::new(&path)).map_err(|error| error.to_string())?;
            let decoded = decode(&bytes).map_err(|error| error.to_string())?;
            jaas::parse_file(&decoded.text).map_err(|error| error.to_string())
        };
        let sections = parse().unwrap_or_else(|reason| {
            report.warn(format!("{origin} is ignored: {reason}"));
            BTreeMap::new()
        });
        let of_servers = sections
            .iter()
            .filter(|(name, _)| name.ends_with(SERVER_SECTION));
        if of_servers
            .flat_map(|(_, modules)| modules)
            .any(|it| it.class == PLAIN_MODULE)
        {
            report.warn(format!(
                "{origin} has SASL/PLAIN users, but only its Kerberos settings are read: define the users in \
                 listener.name.<listener>.plain.sasl.jaas.config"
            ));
        }
        JaasFile(sections)
    }

    /// As in Kafka, the section `listener.KafkaServer` replaces the section `KafkaServer`.
    pub(super) fn kerberos_module(&self, listener: &str) -> Option<&LoginModule> {
        let own = format!("{}.{SERVER_SECTION}", listener.to_ascii_lowercase());
        let modules = self.0.get(&own).or_else(|| self.0.get(SERVER_SECTION))?;
        modules
            .iter()
            .find(|it| KERBEROS_MODULES.contains(&it.class.as_str()))
    }
}
