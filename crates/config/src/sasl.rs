//! The SASL settings of a listener.
//!
//! As in Kafka, `sasl.jaas.config` counts only if it is set for a mechanism of a listener. The users of PLAIN are its
//! options `user_<name>`, or else those of the JAAS file. Clients of the other mechanisms are not in it, so it is only parsed there.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_security::jaas::{self, PLAIN_MODULE};
use ottla_security::sasl::Mechanism;
use ottla_security::sasl_settings::{EnabledMechanism, SaslSettings};
use ottla_security::secret::Secret;

use super::error::SaslProblem;
use super::jaas_file::users_of;
use super::kerberos::kerberos_settings;
use super::listener_settings::{JAAS, ListenerSettings};
use super::oauth::oauth_settings;
use super::report::ConfigReport;

const MECHANISMS: &str = "sasl.enabled.mechanisms";

/// The settings of a listener with SASL; `None` if they are invalid, which is then in the report.
pub(super) fn sasl_settings(
    settings: ListenerSettings<'_>,
    report: &mut ConfigReport,
) -> Option<SaslSettings> {
    let mut mechanisms = match mechanisms(settings) {
        Ok(mechanisms) => mechanisms,
        Err(why) => {
            settings.reject(MECHANISMS, why, report);
            return None;
        }
    };
    let mut kerberos = None;
    if mechanisms.contains(&Mechanism::Gssapi) {
        let own = settings.with_mechanism(Mechanism::Gssapi);
        match kerberos_settings(own, report) {
            Ok(found) => kerberos = Some(found),
            Err((key, why)) if mechanisms.len() == 1 => {
                own.reject(key.unwrap_or(MECHANISMS), why, report);
                return None;
            }
            // Many lists have GSSAPI only because it is Kafka's default.
            Err((key, why)) => {
                report.warn(format!(
                    "{}: GSSAPI is disabled on listener {}: {why}",
                    own.origin(key.unwrap_or(MECHANISMS)),
                    settings.listener
                ));
                mechanisms.retain(|it| *it != Mechanism::Gssapi);
            }
        }
    }
    let mut plain_users = None;
    for mechanism in &mechanisms {
        match users(settings.with_mechanism(*mechanism), *mechanism, report) {
            Ok(users) => plain_users = plain_users.or(users),
            Err(why) => {
                settings
                    .with_mechanism(*mechanism)
                    .reject(JAAS, why, report);
                return None;
            }
        }
    }
    let oauth = if mechanisms.contains(&Mechanism::OauthBearer) {
        let settings = settings.with_mechanism(Mechanism::OauthBearer);
        Some(oauth_settings(settings, report)?)
    } else {
        None
    };
    let receive_bytes_max = usize::try_from(settings.number("sasl.server.max.receive.size"));
    let request_bytes_max = settings.number("socket.request.max.bytes");
    Some(SaslSettings {
        mechanisms: mechanisms
            .into_iter()
            .map(|mechanism| EnabledMechanism {
                mechanism,
                session_max: session_max(settings.with_mechanism(mechanism)),
            })
            .collect(),
        plain_users,
        oauth,
        kerberos,
        receive_bytes_max: receive_bytes_max
            .or_else(|_negative| usize::try_from(request_bytes_max))
            .unwrap_or(usize::MAX),
    })
}

fn mechanisms(settings: ListenerSettings<'_>) -> Result<Vec<Mechanism>, SaslProblem> {
    let mut mechanisms = Vec::new();
    for name in settings.items(MECHANISMS) {
        let mechanism = Mechanism::from_name(&name.to_ascii_uppercase());
        let mechanism = mechanism.ok_or(SaslProblem::UnknownMechanism(name))?;
        if !mechanisms.contains(&mechanism) {
            mechanisms.push(mechanism);
        }
    }
    if mechanisms.is_empty() {
        let listener = settings.listener.to_owned();
        return Err(SaslProblem::NoMechanism { listener });
    }
    Ok(mechanisms)
}

/// The users of PLAIN in the mechanism's JAAS text, if there are any.
fn users(
    settings: ListenerSettings<'_>,
    mechanism: Mechanism,
    report: &mut ConfigReport,
) -> Result<Option<BTreeMap<String, Secret>>, SaslProblem> {
    let mut text = settings.password(JAAS);
    if text.take_if(|_| !settings.has_own(JAAS)).is_some() {
        report.warn(format!(
            "{} has no effect without a listener and mechanism prefix, as in Kafka: use {} instead",
            settings.origin(JAAS),
            settings.own_name(JAAS)
        ));
    }
    let users = match text.map(|it| jaas::parse(it.expose())).transpose()? {
        _ if mechanism != Mechanism::Plain => return Ok(None),
        Some(module) if module.class == PLAIN_MODULE => users_of(&module),
        Some(_) => return Err(SaslProblem::OtherModule(PLAIN_MODULE)),
        None => settings.jaas_file().plain_users(settings.listener)?,
    };
    Ok(Some(users).filter(|users| !users.is_empty()))
}

fn session_max(settings: ListenerSettings<'_>) -> Option<Duration> {
    let milliseconds = u64::try_from(settings.number("connections.max.reauth.ms")).ok();
    milliseconds
        .filter(|milliseconds| *milliseconds > 0)
        .map(Duration::from_millis)
}
