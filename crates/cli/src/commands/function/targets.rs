//! What `ottla function test --to` knows about the targets: their schemas, and which results they would reject.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::Client;
use ottla_client::admin::ConfigResource;
use ottla_protocol::CleanupPolicy;
use ottla_protocol::records::Record;
use ottla_record_formats::decode::{data_of, schema_reference};
use ottla_record_formats::{RecordPart, SchemaName};

use super::trial::{PARTS, latest_id};
use crate::commands::schema::cache::SchemaCache;
use crate::escape::escaped;
use crate::failure::CommandError;

#[derive(Default)]
pub(super) struct TrialTargets {
    /// The latest ID of each subject, which a new function would use.
    pub(super) latest: BTreeMap<String, i32>,
    /// The IDs and GUIDs of all versions of each subject.
    versions: BTreeMap<String, BTreeSet<SchemaName>>,
    configs: BTreeMap<String, BTreeMap<String, String>>,
}

fn subject_of(topic: &str, part: RecordPart) -> String {
    format!("{topic}-{}", part.name())
}

impl TrialTargets {
    pub(super) async fn read(
        client: &Client,
        schemas: &mut SchemaCache,
        topics: &[String],
    ) -> Result<TrialTargets, CommandError> {
        let mut targets = TrialTargets::default();
        for topic in topics.iter().map(|it| it.trim()) {
            for subject in PARTS.map(|it| subject_of(topic, it)) {
                if let Some(id) = latest_id(schemas, &subject).await? {
                    targets
                        .versions
                        .insert(subject.clone(), schemas.versions(&subject).await?);
                    targets.latest.insert(subject, id);
                }
            }
            // A program can be tried before its targets are created.
            match client
                .admin()
                .describe_configs(&ConfigResource::Topic(topic.to_owned()), false)
                .await
            {
                Ok(entries) => {
                    let configs = entries
                        .into_iter()
                        .filter_map(|it| Some((it.name, it.value?)));
                    targets.configs.insert(topic.to_owned(), configs.collect());
                }
                Err(error) => message!(
                    "warning: the results are not checked against the configs of topic {}: {}",
                    escaped(topic),
                    escaped(&error.to_string())
                ),
            }
        }
        Ok(targets)
    }

    pub(super) fn is_in_subject(&self, topic: &str, part: RecordPart, name: SchemaName) -> bool {
        self.versions
            .get(&subject_of(topic, part))
            .is_some_and(|it| it.contains(&name))
    }

    /// Returns why the topic would reject the result. Its size is not checked, because that depends on its compression.
    pub(super) fn check(&self, topic: &str, result: &Record) -> Result<(), String> {
        let config = |name: &str| {
            self.configs
                .get(topic)
                .and_then(|it| it.get(name))
                .map(String::as_str)
        };
        if result.key.is_none()
            && config("cleanup.policy").is_some_and(|it| CleanupPolicy::parse(it).compact)
        {
            return Err(format!(
                "topic {topic} would reject a result without a key, because it is compacted"
            ));
        }
        for part in PARTS
            .into_iter()
            .filter(|it| data_of(result, *it).is_some())
        {
            let part_name = part.name();
            let is_validated = config(&format!("ottla.{part_name}.schema.validation"))
                .is_some_and(|it| it != "none")
                || config(&format!("confluent.{part_name}.schema.validation")) == Some("true");
            let has_own_subject = config(&format!("confluent.{part_name}.subject.name.strategy"))
                .is_none_or(|it| it.ends_with(".TopicNameStrategy"));
            let is_valid = schema_reference(result, part)
                .is_some_and(|(name, _)| !has_own_subject || self.is_in_subject(topic, part, name));
            if is_validated && !is_valid {
                return Err(format!(
                    "topic {topic} would reject a result, because it validates schemas, and the {part_name} does not have a schema of its subject"
                ));
            }
        }
        Ok(())
    }
}
