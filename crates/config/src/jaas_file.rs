//! The JAAS file of `ottla.sasl.jaas.file`. Its login modules for PLAIN and Kerberos are used.

use std::collections::BTreeMap;
use std::path::Path;

use ottla_security::jaas::{self, KERBEROS_MODULES, LoginModule, PLAIN_MODULE};

use ottla_security::secret::Secret;

use super::error::SaslProblem;
use super::providers::FileReader;
use super::report::ConfigReport;
use super::settings::MergedSettings;
use super::text::{decode, decode_lossy};

pub(super) const JAAS_FILE: &str = "ottla.sasl.jaas.file";
const SERVER_SECTION: &str = "KafkaServer";

const USER_PREFIX: &str = "user_";

#[derive(Clone, Debug, Default)]
pub(super) struct JaasFile {
    /// The login modules by section; empty if there is no usable file.
    sections: BTreeMap<String, Vec<LoginModule>>,
    /// The file and why it cannot be used.
    problem: Option<String>,
    /// The users of PLAIN if no section has them.
    default_users: BTreeMap<String, Secret>,
}

impl JaasFile {
    /// A problem is only a warning here, because `KAFKA_OPTS` may name the file for Kafka's tools. A listener that needs
    /// the file fails for lack of its login module.
    pub(super) fn read(
        settings: &MergedSettings,
        files: FileReader,
        default_users: BTreeMap<String, Secret>,
        report: &mut ConfigReport,
    ) -> JaasFile {
        let mut file = JaasFile {
            default_users,
            ..JaasFile::default()
        };
        let Some(path) = settings.text(JAAS_FILE).filter(|path| !path.is_empty()) else {
            return file;
        };
        let origin = format!("the JAAS file {path} ({})", settings.source(JAAS_FILE));
        let parse = || {
            let bytes = (files.read)(Path::new(&path)).map_err(|error| error.to_string())?;
            let (text, _) = decode_lossy(&bytes).map_err(|error| error.to_string())?;
            let sections = jaas::parse_file(&text);
            // Invalid bytes make no difference in comments.
            if sections != jaas::parse_file(&text.replace(char::REPLACEMENT_CHARACTER, "")) {
                decode(&bytes).map_err(|error| error.to_string())?;
            }
            sections.map_err(|error| error.to_string())
        };
        match parse() {
            Ok(sections) => file.sections = sections,
            Err(reason) => {
                report.warn(format!("{origin} is ignored: {reason}"));
                file.problem = Some(format!("{origin}, which cannot be used: {reason}"));
            }
        }
        file
    }

    /// As in Kafka, the section `listener.KafkaServer` replaces the section `KafkaServer`.
    fn modules(&self, listener: &str) -> &[LoginModule] {
        let own = format!("{}.{SERVER_SECTION}", listener.to_ascii_lowercase());
        let modules = self
            .sections
            .get(&own)
            .or_else(|| self.sections.get(SERVER_SECTION));
        modules.map_or(&[], Vec::as_slice)
    }

    pub(super) fn kerberos_module(&self, listener: &str) -> Option<&LoginModule> {
        let mut modules = self.modules(listener).iter();
        modules.find(|it| KERBEROS_MODULES.contains(&it.class.as_str()))
    }

    /// The users of PLAIN on a listener that has no `sasl.jaas.config` for it.
    pub(super) fn plain_users(
        &self,
        listener: &str,
    ) -> Result<BTreeMap<String, Secret>, SaslProblem> {
        if let Some(problem) = &self.problem {
            return Err(SaslProblem::UnusableJaasFile(problem.clone()));
        }
        let module = self
            .modules(listener)
            .iter()
            .find(|it| it.class == PLAIN_MODULE);
        Ok(module.map_or_else(|| self.default_users.clone(), users_of))
    }
}

/// The options `user_<name>` of a PlainLoginModule.
pub(super) fn users_of(module: &LoginModule) -> BTreeMap<String, Secret> {
    let options = module.options.iter();
    let users = options.filter_map(|(name, password)| {
        Some((name.strip_prefix(USER_PREFIX)?.to_owned(), password.clone()))
    });
    users.collect()
}
