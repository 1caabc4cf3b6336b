//! Topics that are created automatically to hold the state of another topic or of a group. Nobody is expected to
//! define them in the files, so they are not pruned while their owner remains. They are recognized by name.

use std::collections::BTreeMap;

use ottla_client::{Client, ClientError};
use ottla_dead_letters::ledger_topic;
use ottla_protocol::extensions::job_definition::{
    MODULES_TOPIC, dead_letter_topic, job_source, redrive_topic_name,
};
use ottla_protocol::extensions::jobs::ID_PREFIX;

use super::definitions::ClusterDefinitions;

/// An internal topic of Kafka Streams has a name that starts with the group ID and ends with one of these.
const STREAMS_SUFFIXES: [&str; 4] = [
    "-changelog",
    "-repartition",
    "-subscription-registration-topic",
    "-subscription-response-topic",
];

/// The topics to keep although the files do not define them, each with its owner.
pub(super) async fn dependent_topics(
    client: &Client,
    present: &ClusterDefinitions,
    wanted: &ClusterDefinitions,
) -> Result<BTreeMap<String, String>, ClientError> {
    let defined: Vec<&str> = wanted.topics.keys().map(String::as_str).collect();
    let mut undefined: Vec<&str> = present.topics.keys().map(String::as_str).collect();
    undefined.retain(|name| !wanted.topics.contains_key(*name));
    let groups = if undefined.iter().copied().any(has_streams_suffix) {
        client.admin().list_groups(&[]).await?
    } else {
        Vec::new()
    };
    let groups: Vec<&str> = groups.iter().map(|it| it.id.as_str()).collect();
    let mut found = owners(&undefined, &defined, &groups);
    for (group, configs) in wanted.groups.iter().filter(|it| job_source(it.1).is_some()) {
        let job = group.strip_prefix(ID_PREFIX).unwrap_or(group);
        let dead = dead_letter_topic(configs)
            .into_iter()
            .flat_map(|it| [it.to_owned(), ledger_topic(it), redrive_topic_name(it, job)]);
        found.extend(
            dead.filter(|it| undefined.contains(&it.as_str()))
                .map(|it| (it, format!("group {group}"))),
        );
    }
    Ok(found)
}

fn owners(undefined: &[&str], defined: &[&str], groups: &[&str]) -> BTreeMap<String, String> {
    let ledgers: BTreeMap<String, &str> =
        defined.iter().map(|&it| (ledger_topic(it), it)).collect();
    let mut found = BTreeMap::new();
    for &name in undefined {
        if let Some(topic) = ledgers.get(name) {
            found.insert(name.to_owned(), format!("topic {topic}"));
        } else if name == MODULES_TOPIC {
            found.insert(name.to_owned(), "the WebAssembly functions".to_owned());
        } else if has_streams_suffix(name)
            && let Some(group) = groups.iter().find(|group| has_group_prefix(name, group))
        {
            found.insert(name.to_owned(), format!("group {group}"));
        }
    }
    found
}

fn has_streams_suffix(topic: &str) -> bool {
    STREAMS_SUFFIXES.iter().any(|&it| topic.ends_with(it))
}

fn has_group_prefix(topic: &str, group: &str) -> bool {
    topic
        .strip_prefix(group)
        .is_some_and(|it| it.starts_with('-'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_is_kept_only_while_its_owner_remains() {
        for (name, owner) in [
            ("dlq.a.handled", Some("topic dlq.a")),
            ("dlq.b.handled", None),
            ("app-counts-changelog", Some("group app")),
            ("app-counts-repartition", Some("group app")),
            ("apple-counts-changelog", None),
            ("app-output", None),
        ] {
            let found = owners(&[name], &["dlq.a"], &["app"]);
            assert_eq!(found.get(name).map(String::as_str), owner, "{name}");
        }
    }
}
