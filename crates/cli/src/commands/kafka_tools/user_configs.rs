//! The quotas and SCRAM credentials of `kafka-configs`.

use std::num::NonZeroU32;

use ottla_client::Client;
use ottla_client::admin::{PasswordChange, QuotaChange, QuotaEntityParts, ScramAlteration};
use ottla_security::sasl::{ITERATIONS_DEFAULT, ITERATIONS_MAX, ITERATIONS_MIN, Mechanism};
use ottla_security::secret::Secret;

use super::config_entities::{EntityPart, quota_entity};
use super::configs::ConfigChange;
use crate::failure::CommandError;

pub(super) async fn describe(
    client: &Client,
    parts: &[EntityPart],
) -> Result<Vec<String>, CommandError> {
    let mut lines = Vec::new();
    for quotas in client.admin().describe_client_quotas().await? {
        if is_selected(&quotas.entity, parts) {
            let values = Vec::from_iter(
                quotas
                    .values
                    .iter()
                    .map(|(key, value)| format!("{key}={}", java_double(*value))),
            );
            lines.push(format!(
                "Quota configs for {} are {}",
                entity_name(&quotas.entity),
                values.join(", ")
            ));
        }
    }
    if let [(kind, name)] = parts
        && kind == "user"
    {
        let users = client.admin().describe_scram_users().await?.into_iter();
        for user in users.filter(|it| name.as_ref().is_none_or(|name| *name == it.name)) {
            let each = user
                .mechanisms
                .iter()
                .map(|(it, count)| format!("{}=iterations={count}", it.name()));
            let each = Vec::from_iter(each).join(", ");
            lines.push(format!(
                "SCRAM credential configs for user-principal '{}' are {each}",
                user.name
            ));
        }
    }
    Ok(lines)
}

fn is_selected(entity: &QuotaEntityParts, parts: &[EntityPart]) -> bool {
    let matches = |(kind, wanted): &EntityPart| {
        let name = entity
            .0
            .get(kind)
            .map(|it| it.as_deref().unwrap_or_default());
        name.is_some_and(|name| wanted.as_ref().is_none_or(|it| it == name))
    };
    entity.0.len() == parts.len() && parts.iter().all(matches)
}

fn entity_name(entity: &QuotaEntityParts) -> String {
    let parts = entity.0.iter().rev().map(|(kind, name)| {
        let kind = if kind == "user" {
            "user-principal"
        } else {
            kind
        };
        name.as_ref()
            .map_or(format!("the default {kind}"), |it| format!("{kind} '{it}'"))
    });
    Vec::from_iter(parts).join(", ")
}

/// Java switches to an exponent at ten million.
fn java_double(value: f64) -> String {
    let text = if value < 1e7 {
        format!("{value:?}")
    } else {
        format!("{value:E}")
    };
    if text.contains('.') {
        text
    } else {
        text.replace('E', ".0E")
    }
}

pub(super) async fn alter(
    client: &Client,
    parts: &[EntityPart],
    changes: &[ConfigChange],
) -> Result<(), CommandError> {
    let entity = quota_entity(parts)?;
    let user = entity
        .0
        .get("user")
        .cloned()
        .flatten()
        .filter(|_| parts.len() == 1);
    let (mut quotas, mut credentials) = (Vec::new(), Vec::new());
    for (key, value) in changes {
        let usage = |text: &str| CommandError::Usage(format!("{key} {text}"));
        if let Some(Mechanism::Scram(mechanism)) = Mechanism::from_name(key) {
            let password = value
                .as_deref()
                .map_or(Some(PasswordChange::Delete), parse_credential);
            credentials.push(ScramAlteration {
                user: user.clone().ok_or_else(|| usage("can be changed only for a single, named user"))?,
                mechanism,
                password: password.ok_or_else(|| {
                    usage(&format!(
                        "must be [password=PASSWORD] or [iterations=COUNT,password=PASSWORD], with a count from \
                         {ITERATIONS_MIN} to {ITERATIONS_MAX}"
                    ))
                })?,
            });
        } else {
            let value = value.as_deref().map(str::parse).transpose();
            let value =
                value.map_err(|_| usage("must be a quota with a number, or a SCRAM mechanism"))?;
            quotas.push(QuotaChange {
                key: key.clone(),
                value,
            });
        }
    }
    if credentials.is_empty() {
        return Ok(client
            .admin()
            .alter_client_quotas(&entity, &quotas, false)
            .await?);
    }
    if !quotas.is_empty() {
        return Err(CommandError::Usage(
            "quotas and SCRAM credentials cannot be changed together: use two commands".to_owned(),
        ));
    }
    Ok(client
        .admin()
        .alter_scram_users(&credentials)
        .await?
        .into_values()
        .collect::<Result<(), _>>()?)
}

fn parse_credential(text: &str) -> Option<PasswordChange> {
    let (iterations, rest) = match text
        .strip_prefix("iterations=")
        .and_then(|it| it.split_once(','))
    {
        Some((count, rest)) => (count.parse().ok()?, rest),
        None => (ITERATIONS_DEFAULT, text),
    };
    let password = rest.strip_prefix("password=").filter(|it| !it.is_empty())?;
    Some(PasswordChange::Set {
        password: Secret::new(password),
        iterations: NonZeroU32::new(iterations)
            .filter(|it| (ITERATIONS_MIN..=ITERATIONS_MAX).contains(&it.get()))?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_printed_as_java_prints_them() {
        assert_eq!(
            [1024.0, 0.5, 1e7, 10_485_760.0].map(java_double),
            ["1024.0", "0.5", "1.0E7", "1.048576E7"]
        );
    }

    #[test]
    fn a_credential_needs_a_password_and_enough_iterations() {
        assert!(parse_credential("iterations=8192,password=a,b").is_some());
        assert!(
            ["password=", "iterations=1,password=a", "secret"]
                .iter()
                .all(|it| parse_credential(it).is_none())
        );
    }
}
