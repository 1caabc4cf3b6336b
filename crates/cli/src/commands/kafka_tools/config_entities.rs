//! What `kafka-configs` describes or changes, and the syntax of its changes.

use clap::Args;
use ottla_client::admin::{ConfigResource, QuotaEntityParts};
use ottla_protocol::NodeId;

use crate::failure::CommandError;
use crate::properties::Property;

const TYPES: [&str; 8] = [
    "topics",
    "brokers",
    "broker-loggers",
    "groups",
    "client-metrics",
    "users",
    "clients",
    "ips",
];

#[derive(Args, Debug)]
pub(super) struct EntityArgs {
    /// The type of the entity; users and clients may be combined
    #[arg(long, value_name = "TYPE", value_parser = TYPES)]
    entity_type: Vec<String>,
    /// The name of the entity; --entity-default selects the default entity instead
    #[arg(long, value_name = "NAME")]
    entity_name: Vec<String>,
    /// Select this topic
    #[arg(long, conflicts_with = "entity_type")]
    topic: Option<String>,
    /// Select this broker
    #[arg(long, conflicts_with = "entity_type")]
    broker: Option<String>,
    /// Select this group
    #[arg(long, conflicts_with = "entity_type")]
    group: Option<String>,
    /// Select this user
    #[arg(long, conflicts_with = "entity_type")]
    user: Option<String>,
    /// Select this client ID
    #[arg(long, conflicts_with = "entity_type")]
    client: Option<String>,
    /// Select the defaults for all brokers
    #[arg(long, conflicts_with = "entity_type")]
    broker_defaults: bool,
}

/// A type with a name. The name is empty for the default entity, and `None` for all entities.
pub(super) type EntityPart = (String, Option<String>);

pub(super) enum Entity {
    /// One that has configs.
    Resource(EntityPart),
    /// Users, client IDs or addresses, with the types that the protocol uses.
    Clients(Vec<EntityPart>),
}

impl EntityArgs {
    pub(super) fn resolve(&self) -> Result<Entity, CommandError> {
        let usage = |text: &str| Err(CommandError::Usage(text.to_owned()));
        if self.entity_name.len() > self.entity_type.len() {
            return usage("each --entity-name or --entity-default needs an --entity-type");
        }
        let shortcuts = [
            ("topics", self.topic.clone()),
            ("brokers", self.broker.clone()),
            ("brokers", self.broker_defaults.then(String::new)),
            ("groups", self.group.clone()),
            ("users", self.user.clone()),
            ("clients", self.client.clone()),
        ];
        let mut names = self.entity_name.iter().cloned();
        let typed = self.entity_type.iter().map(|it| (&**it, names.next()));
        let parts = Vec::from_iter(typed.chain(shortcuts.into_iter().filter(|it| it.1.is_some())));
        let types = Vec::from_iter(parts.iter().map(|it| it.0));
        let of_quota = |(kind, name): &(&str, Option<String>)| {
            let kind = if *kind == "clients" {
                "client-id"
            } else {
                kind.trim_end_matches('s')
            };
            (kind.to_owned(), name.clone())
        };
        match types[..] {
            ["users" | "clients" | "ips"] | ["users", "clients"] | ["clients", "users"] => {
                Ok(Entity::Clients(parts.iter().map(of_quota).collect()))
            }
            [kind] => Ok(Entity::Resource((kind.to_owned(), parts[0].1.clone()))),
            [] => usage("--entity-type is required"),
            _ => usage("only the entity types users and clients can be combined"),
        }
    }
}

pub(super) fn resource(kind: &str, name: &str) -> Result<ConfigResource, CommandError> {
    let id = || {
        let id = name.parse().map(NodeId);
        id.map_err(|_| CommandError::Usage(format!("\"{name}\" is not a valid broker ID")))
    };
    Ok(match kind {
        "brokers" if name.is_empty() => ConfigResource::AllBrokers,
        _ if name.is_empty() => {
            return Err(CommandError::Usage(format!(
                "{kind} have no default entity: use --entity-name"
            )));
        }
        "brokers" => ConfigResource::Broker(id()?),
        "broker-loggers" => ConfigResource::BrokerLogger(id()?),
        "groups" => ConfigResource::Group(name.to_owned()),
        "client-metrics" => ConfigResource::ClientMetrics(name.to_owned()),
        _ => ConfigResource::Topic(name.to_owned()),
    })
}

pub(super) fn name_required() -> CommandError {
    CommandError::Usage("--entity-name or --entity-default is required".to_owned())
}

/// The one entity that these parts name.
pub(super) fn quota_entity(parts: &[EntityPart]) -> Result<QuotaEntityParts, CommandError> {
    let named = parts.iter().map(|(kind, name)| {
        let name = name.clone().ok_or_else(name_required)?;
        Ok((kind.clone(), Some(name).filter(|it| !it.is_empty())))
    });
    named.collect::<Result<_, _>>().map(QuotaEntityParts)
}

/// Parses `a=1,b=[x,y]`. Values may be passwords, so an error does not repeat them.
pub(super) fn parse_configs(text: &str) -> Result<Vec<Property>, CommandError> {
    let mut depth = 0;
    let items = text.split(|it| {
        depth += i32::from(it == '[') - i32::from(it == ']');
        it == ',' && depth == 0
    });
    let parse = |item: &str| {
        let (name, value) = item
            .split_once('=')
            .filter(|(name, _)| !name.trim().is_empty())?;
        let value = match value.trim().strip_prefix('[') {
            Some(rest) => rest.strip_suffix(']')?,
            None => value,
        };
        Some((name.trim().to_owned(), value.trim().to_owned()))
    };
    items.map(parse).collect::<Option<_>>().ok_or_else(|| {
        CommandError::Usage(
            "--add-config must be in the format NAME=VALUE,NAME=[VALUE,VALUE]".to_owned(),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_group_values_with_commas() {
        let parsed =
            parse_configs("a = 1,b=[x,y],SCRAM-SHA-256=[iterations=8192,password=p=q],c=").unwrap();
        let values = Vec::from_iter(parsed.iter().map(|(name, value)| format!("{name} {value}")));
        assert_eq!(
            values,
            [
                "a 1",
                "b x,y",
                "SCRAM-SHA-256 iterations=8192,password=p=q",
                "c "
            ]
        );
        assert!(
            ["a", "=1", "a=[x", "a=x,y"]
                .iter()
                .all(|it| parse_configs(it).is_err())
        );
    }
}
