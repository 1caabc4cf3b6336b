//! The topics, ACLs and quotas that a new cluster starts with.

use std::path::PathBuf;

use ottla_metadata::topic_name::TopicName;

use super::error::InvalidValueReason;
use super::report::ConfigReport;
use super::settings::MergedSettings;

pub(super) const TOPICS: &str = "ottla.initial.topics";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InitialResources {
    /// `ottla.initial.topics`.
    pub topics: Vec<InitialTopic>,
    /// `ottla.initial.definitions`: files and directories for `ottla apply`.
    pub definitions: Vec<PathBuf>,
}

impl InitialResources {
    pub fn is_empty(&self) -> bool {
        self.topics.is_empty() && self.definitions.is_empty()
    }
}

/// A value that is `None` is the broker's default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialTopic {
    pub name: String,
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    pub cleanup_policy: Option<String>,
}

impl InitialTopic {
    /// Parses `NAME[:PARTITIONS[:REPLICAS[:CLEANUP_POLICY]]]`.
    fn parse(text: &str) -> Option<InitialTopic> {
        let mut parts = text.splitn(4, ':').map(str::trim);
        let name = TopicName::parse(parts.next()?).ok()?.as_str().to_owned();
        let mut next = || parts.next().filter(|it| !it.is_empty());
        let partitions = next().map(str::parse).transpose().ok()?;
        let replication_factor = next().map(str::parse).transpose().ok()?;
        let cleanup_policy = next().map(str::to_ascii_lowercase);
        let is_valid = partitions.is_none_or(|it| it > 0)
            && replication_factor.is_none_or(|it| it > 0)
            && matches!(cleanup_policy.as_deref(), None | Some("compact" | "delete"));
        is_valid.then_some(InitialTopic {
            name,
            partitions,
            replication_factor,
            cleanup_policy,
        })
    }
}

pub(super) fn initial_resources(
    settings: &MergedSettings,
    report: &mut ConfigReport,
) -> InitialResources {
    let mut topics = Vec::new();
    for text in settings.items(TOPICS) {
        match InitialTopic::parse(&text) {
            Some(topic) => topics.push(topic),
            None => settings.reject(TOPICS, InvalidValueReason::InitialTopic(text), report),
        }
    }
    let definitions = settings.items("ottla.initial.definitions").into_iter();
    InitialResources {
        topics,
        definitions: definitions.map(PathBuf::from).collect(),
    }
}
