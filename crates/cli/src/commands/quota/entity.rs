//! Whom a quota is for, as options name it.

use clap::Args;
use ottla_client::Client;
use ottla_client::admin::{EntityQuotas, QuotaEntityParts};
use ottla_metadata::quota::EntityType;

use crate::failure::CommandError;

#[derive(Args, Debug)]
#[command(next_help_heading = "Quota entity")]
pub(super) struct EntityArgs {
    /// A user name, without the User: prefix
    #[arg(long, value_name = "NAME")]
    user: Option<String>,

    /// The default for users that have no quota of their own
    #[arg(long, conflicts_with = "user")]
    default_user: bool,

    /// A client ID (client.id); combined with a user, it selects only that user's clients
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,

    /// The default for client IDs that have no quota of their own
    #[arg(long, conflicts_with = "client_id")]
    default_client_id: bool,

    /// An IP address, for the connection-creation-rate quota
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["user", "default_user", "client_id", "default_client_id"])]
    ip: Option<String>,

    /// The default for IP addresses that have no quota of their own
    #[arg(long, conflicts_with_all = ["ip", "user", "default_user", "client_id", "default_client_id"])]
    default_ip: bool,
}

impl EntityArgs {
    /// Empty if no option is given.
    pub(super) fn parts(&self) -> Result<QuotaEntityParts, CommandError> {
        let mut parts = QuotaEntityParts::default();
        for (kind, name, is_default) in [
            (EntityType::User, &self.user, self.default_user),
            (
                EntityType::ClientId,
                &self.client_id,
                self.default_client_id,
            ),
            (EntityType::Ip, &self.ip, self.default_ip),
        ] {
            if name.is_some() || is_default {
                parts.0.insert(kind.name().to_owned(), name.clone());
            }
        }
        match self.user.as_ref().and_then(|it| it.strip_prefix("User:")) {
            Some(name) => Err(CommandError::Usage(format!(
                "omit the User: prefix for quotas, and use --user {}",
                crate::escape::shell_word(name)
            ))),
            None => Ok(parts),
        }
    }

    /// As [`parts`](Self::parts), but some have to be given.
    pub(super) fn required(&self) -> Result<QuotaEntityParts, CommandError> {
        let parts = self.parts()?;
        if parts.0.is_empty() {
            Err(CommandError::Usage(
                "specify who the quota applies to, for example with --user or --default-user"
                    .to_owned(),
            ))
        } else {
            Ok(parts)
        }
    }
}

/// The quotas of exactly this entity.
pub(super) async fn quotas_of(
    client: &Client,
    entity: &QuotaEntityParts,
) -> Result<EntityQuotas, CommandError> {
    let all = client.admin().describe_client_quotas().await?;
    let own = all.into_iter().find(|quotas| quotas.entity == *entity);
    Ok(own.unwrap_or_else(|| EntityQuotas {
        entity: entity.clone(),
        values: Default::default(),
    }))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct EntityLine {
        #[command(flatten)]
        entity: EntityArgs,
    }

    fn entity(line: &str) -> Option<String> {
        let line = format!("quota {line}");
        let line = EntityLine::try_parse_from(line.split_whitespace()).ok()?;
        line.entity.required().ok().map(|it| it.to_string())
    }

    #[test]
    fn users_and_client_ids_can_be_combined_and_addresses_cannot() {
        for (line, expected) in [
            ("--user ann", Some("user ann")),
            (
                "--default-user --client-id app",
                Some("default user, client-id app"),
            ),
            ("--default-client-id", Some("default client-id")),
            ("--ip 10.0.0.1", Some("ip 10.0.0.1")),
            ("--default-ip", Some("default ip")),
            ("", None),
            ("--user ann --default-user", None),
            ("--ip 10.0.0.1 --user ann", None),
            ("--user User:ann", None),
        ] {
            assert_eq!(entity(line).as_deref(), expected, "{line}");
        }
    }
}
