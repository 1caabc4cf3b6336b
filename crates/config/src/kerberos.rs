//! The settings of GSSAPI (Kerberos). The broker only accepts tickets, so of the login module's options it needs only the
//! keytab and the principal.

use std::path::PathBuf;
use std::time::Duration;

use ottla_security::jaas::{self, KERBEROS_MODULES, LoginModule};
use ottla_security::kerberos::{KerberosName, ServicePrincipal};
use ottla_security::name_mapping::KerberosMapping;
use ottla_security::sasl_settings::KerberosSettings;

use super::error::SaslProblem;
use super::listener_settings::{JAAS, ListenerSettings};
use super::report::ConfigReport;

const SERVICE_NAME: &str = "sasl.kerberos.service.name";
const RULES: &str = "sasl.kerberos.principal.to.local.rules";

/// A problem, with the setting that has it. `None` stands for the list of mechanisms.
pub(super) type KerberosProblem = (Option<&'static str>, SaslProblem);

/// `settings` are those of the mechanism.
pub(super) fn kerberos_settings(
    settings: ListenerSettings<'_>,
    report: &mut ConfigReport,
) -> Result<KerberosSettings, KerberosProblem> {
    let (module, origin) = login_module(settings)?;
    let option = |name: &str| {
        let value = module.options.get(name).map(|it| it.expose().trim());
        value.filter(|value| !value.is_empty())
    };
    let missing = |name| (origin, SaslProblem::NoKerberosOption(name));
    // IBM's module has the location, which may be a URL, in this option.
    let keytab = option("keyTab").or_else(|| option("useKeytab").filter(|it| it.contains('/')));
    let keytab = keytab.ok_or_else(|| missing("keyTab"))?;
    let prefixes = ["file://", "file:", "FILE:"];
    let keytab = prefixes
        .iter()
        .find_map(|it| keytab.strip_prefix(it))
        .unwrap_or(keytab);
    let service = match (settings.text(SERVICE_NAME), option("serviceName")) {
        (Some(one), Some(other)) if one != other => {
            return Err((Some(SERVICE_NAME), SaslProblem::OtherServiceName));
        }
        (one, other) => one.or_else(|| other.map(str::to_owned)),
    };
    let principal = match option("principal").ok_or_else(|| missing("principal"))? {
        "*" => ServicePrincipal::Any { service },
        named => {
            let name = KerberosName::parse(named);
            if let Some(service) = service.filter(|it| name.components.first() != Some(it)) {
                report.warn(format!(
                    "the Kerberos service name is {service}, but the principal of listener {} is {name}: clients \
                     must use the first part of that principal as {SERVICE_NAME}",
                    settings.listener
                ));
            }
            ServicePrincipal::Named(name)
        }
    };
    let mapping_rules = settings.items(RULES);
    KerberosMapping::parse(&mapping_rules).map_err(|why| (Some(RULES), why.into()))?;
    let skew_seconds = settings.number("ottla.sasl.kerberos.clock.skew.seconds");
    Ok(KerberosSettings {
        keytab: PathBuf::from(keytab),
        principal,
        mapping_rules,
        default_realm: settings.text("ottla.sasl.kerberos.default.realm"),
        clock_skew: Duration::from_secs(skew_seconds.unsigned_abs()),
    })
}

/// The module, and the setting that it is in.
fn login_module(
    settings: ListenerSettings<'_>,
) -> Result<(LoginModule, Option<&'static str>), KerberosProblem> {
    let Some(text) = settings.password(JAAS).filter(|_| settings.has_own(JAAS)) else {
        let module = settings.jaas_file().kerberos_module(settings.listener);
        let setting = settings.own_name(JAAS);
        let module = module.ok_or((None, SaslProblem::NoKerberosLogin { setting }))?;
        return Ok((module.clone(), Some(super::jaas_file::JAAS_FILE)));
    };
    let module = jaas::parse(text.expose()).map_err(|why| (Some(JAAS), why.into()))?;
    if KERBEROS_MODULES.contains(&module.class.as_str()) {
        Ok((module, Some(JAAS)))
    } else {
        Err((Some(JAAS), SaslProblem::OtherModule(KERBEROS_MODULES[0])))
    }
}
