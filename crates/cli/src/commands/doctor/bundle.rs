//! What somebody who helps needs to know of a cluster, as JSON.
//!
//! It has no records, users, ACLs, tokens or log lines, and nothing of this command's own settings. A config's value
//! is left out if the broker calls it secret, or if it looks so.

use futures::future::join_all;
use ottla_client::Client;
use ottla_client::admin::{ConfigEntry, ConfigResource, ConfigSource, LogDirDescription};
use ottla_client::cluster::{PartitionMetadata, TopicMetadata};
use ottla_client::health::{ClusterSurvey, Unanswered};
use serde_json::{Map, Value, json};

use crate::survey::SurveyArgs;
use crate::topic_configs::read_topics;

const SECRET_WORDS: [&str; 6] = [
    "password",
    "secret",
    "jaas",
    "credential",
    "keystore.key",
    "user",
];

pub(super) async fn cluster(
    client: &Client,
    arguments: &SurveyArgs,
    survey: &ClusterSurvey,
) -> Value {
    let admin = client.admin();
    let down = &survey.down();
    let brokers = survey.cluster.brokers.iter().map(|described| async move {
        let (broker, node) = (&described.broker, described.broker.id);
        let configs = if down.contains(&node) {
            Value::Null
        } else {
            let asked = arguments.ask(admin.describe_configs(&ConfigResource::Broker(node), false)).await;
            or_error(&asked, |entries| configs(entries))
        };
        json!({
            "id": node.0,
            "address": broker.address.to_string(),
            "rack": broker.rack,
            "fenced": described.is_fenced,
            "log_dirs": survey.log_dirs.get(&node).map(|it| or_error(it, |it| it.iter().map(log_dir).collect())),
            "configs": configs,
        })
    });
    let (brokers, features, groups, overrides) = tokio::join!(
        join_all(brokers),
        arguments.ask(admin.describe_features()),
        arguments.ask(admin.list_groups(&[])),
        arguments.ask(read_topics(client, |_| true)),
    );
    json!({
        "cluster_id": survey.cluster.cluster_id,
        "brokers": brokers,
        "quorum": or_error(&survey.quorum, |quorum| {
            let voters = quorum.voters.iter().map(|it| json!({"id": it.node.0, "log_end_offset": it.log_end_offset}));
            json!({"leader": quorum.leader.0, "leader_epoch": quorum.leader_epoch, "voters": Value::from_iter(voters)})
        }),
        "features": or_error(&features, |all| all.iter().map(|it| (it.name.clone(), it.level)).collect()),
        "topics": Value::from_iter(survey.topics.iter().map(|it| topic(it))),
        "topic_configs": or_error(&overrides, |all| {
            let shown = |(name, value): (&String, &String)| (name.clone(), shown(name, value));
            all.iter().map(|(name, it)| (name.clone(), Value::from_iter(it.configs.iter().map(shown)))).collect()
        }),
        "groups": or_error(&groups, |all| {
            all.iter().map(|it| json!({"id": it.id, "type": it.group_type, "state": it.state})).collect()
        }),
    })
}

fn or_error<T>(answer: &Result<T, Unanswered>, to_json: impl FnOnce(&T) -> Value) -> Value {
    match answer {
        Ok(answer) => to_json(answer),
        Err(error) => json!({"error": error.reason()}),
    }
}

fn configs(entries: &[ConfigEntry]) -> Value {
    let set = entries
        .iter()
        .filter(|entry| entry.source != ConfigSource::Default);
    let value = |entry: &ConfigEntry| match &entry.value {
        Some(value) if !entry.is_sensitive => shown(&entry.name, value),
        _ => HIDDEN.into(),
    };
    set.map(|entry| (entry.name.clone(), value(entry)))
        .collect::<Map<_, _>>()
        .into()
}

const HIDDEN: &str = "[hidden]";

fn shown(name: &str, value: &str) -> Value {
    let name = name.to_ascii_lowercase();
    // An address can have a password, or a key in its query.
    let is_address_with_more = value.contains("://") && value.contains(['@', '?']);
    if is_address_with_more || SECRET_WORDS.iter().any(|word| name.contains(word)) {
        HIDDEN.into()
    } else {
        value.into()
    }
}

fn log_dir(directory: &LogDirDescription) -> Value {
    let sizes = directory
        .replica_bytes
        .iter()
        .map(|(partition, bytes)| (partition.to_string(), *bytes));
    json!({
        "path": directory.path,
        "error": directory.error.map(|code| code.name()),
        "total_bytes": directory.total_bytes,
        "usable_bytes": directory.usable_bytes,
        "cordoned": directory.is_cordoned,
        "replica_bytes": Value::from_iter(sizes),
    })
}

fn topic(topic: &TopicMetadata) -> Value {
    let partition = |it: &PartitionMetadata| json!({"leader": it.leader, "leader_epoch": it.leader_epoch, "replicas": it.replicas, "in_sync": it.in_sync});
    json!({"name": *topic.name, "partitions": Value::from_iter(topic.partitions.iter().map(partition))})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_looks_secret_is_hidden_also_if_the_broker_does_not_say_so() {
        for (name, value) in [
            ("plugin.Password", "x"),
            ("listener.name.a.plain.sasl.jaas.config", "x"),
            ("super.users", "User:ann"),
            ("keys.url", "https://ann:x@example.org/keys"),
            ("keys.url", "https://example.org/keys?key=x"),
        ] {
            assert_eq!(shown(name, value), HIDDEN, "{name}");
        }
        assert_eq!(shown("listeners", "SSL://host:9092"), "SSL://host:9092");
    }
}
