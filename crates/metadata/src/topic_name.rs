//! Topic names and Kafka's rules for them.

use std::fmt;

use crate::image::Configs;

/// A valid topic name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicName(String);

/// Keeps the directory name of a partition within the limits of file systems.
pub const TOPIC_NAME_CHARACTERS_MAX: usize = 249;

/// Committed offsets and consumer groups.
pub const CONSUMER_OFFSETS: &str = "__consumer_offsets";
/// Transaction state.
pub const TRANSACTION_STATE: &str = "__transaction_state";
/// Share group state.
pub const SHARE_GROUP_STATE: &str = "__share_group_state";
/// The name that Kafka's tools use for the metadata log; no topic can have it.
pub const CLUSTER_METADATA: &str = "__cluster_metadata";

/// Why a topic name is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTopicName {
    #[error("Topic name is invalid: the empty string is not allowed")]
    Empty,
    /// `.` or `..`, which are directories.
    #[error("Topic name is invalid: '.' and '..' are not allowed")]
    Dots,
    #[error(
        "Topic name is invalid: its length of {characters} is longer than the max allowed length \
         {TOPIC_NAME_CHARACTERS_MAX}"
    )]
    Long { characters: usize },
    /// Only letters, digits and `.`, `_`, `-` are allowed.
    #[error(
        "Topic name is invalid: '{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' \
         and '-'"
    )]
    Characters { name: String },
}

impl TopicName {
    pub fn parse(name: &str) -> Result<Self, InvalidTopicName> {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        match name {
            "" => Err(InvalidTopicName::Empty),
            "." | ".." => Err(InvalidTopicName::Dots),
            _ if name.chars().count() > TOPIC_NAME_CHARACTERS_MAX => Err(InvalidTopicName::Long {
                characters: name.chars().count(),
            }),
            _ if !name.bytes().all(allowed) => Err(InvalidTopicName::Characters {
                name: name.to_owned(),
            }),
            _ => Ok(Self(name.to_owned())),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Whether this is an internal topic: hidden from clients that subscribe by pattern, and closed to
/// ordinary producers.
pub fn is_internal(name: &str) -> bool {
    [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE].contains(&name)
}

/// What is lost if an internal topic is deleted. `None` for any other topic.
pub fn internal_topic_contents(name: &str) -> Option<&'static str> {
    match name {
        CONSUMER_OFFSETS => Some("all groups and their committed offsets"),
        TRANSACTION_STATE => Some("the state of all transactions, including open ones"),
        SHARE_GROUP_STATE => Some("the progress and delivery counts of all share groups"),
        _ => None,
    }
}

/// The cleanup configs that an internal topic must have. Any other topic has none.
pub fn fixed_configs(name: &str) -> &'static [(&'static str, &'static str)] {
    match name {
        CONSUMER_OFFSETS | TRANSACTION_STATE => &[("cleanup.policy", "compact")],
        // Its coordinator deletes old records itself. Compaction would keep only the last of several updates.
        SHARE_GROUP_STATE => &[
            ("cleanup.policy", "delete"),
            ("retention.bytes", "-1"),
            ("retention.ms", "-1"),
        ],
        _ => &[],
    }
}

/// Gives the configs of a topic its [`fixed_configs`], in place of any other values.
pub fn with_fixed_configs(name: &str, mut configs: Configs) -> Configs {
    let fixed = fixed_configs(name).iter();
    configs.extend(fixed.map(|&(key, value)| (key.to_owned(), value.to_owned())));
    configs
}

/// The form in which names collide: metrics cannot distinguish '.' from '_'. `None` for names with
/// neither.
pub(crate) fn collision_form(name: &str) -> Option<String> {
    name.contains(['.', '_']).then(|| name.replace('.', "_"))
}

/// Whether Kafka Streams would give this name to a topic through which it repartitions records.
pub fn is_repartition_topic(name: &str) -> bool {
    const SUFFIXES: [&str; 3] = [
        "-repartition",
        "-subscription-registration-topic",
        "-subscription-response-topic",
    ];
    SUFFIXES.iter().any(|it| name.ends_with(it))
        || (name.contains("-KTABLE-FK-JOIN-SUBSCRIPTION-") && name.ends_with("-topic"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_names_are_accepted() {
        let longest = "x".repeat(TOPIC_NAME_CHARACTERS_MAX);
        for name in [
            "a",
            "A-9",
            "my.topic_1",
            "...",
            "-",
            &longest,
            CONSUMER_OFFSETS,
        ] {
            assert_eq!(TopicName::parse(name).unwrap().as_str(), name);
        }
    }

    #[test]
    fn invalid_names_are_rejected_with_the_reason() {
        assert_eq!(TopicName::parse(""), Err(InvalidTopicName::Empty));
        assert_eq!(TopicName::parse("."), Err(InvalidTopicName::Dots));
        assert_eq!(TopicName::parse(".."), Err(InvalidTopicName::Dots));
        for characters in [TOPIC_NAME_CHARACTERS_MAX + 1, 100_000] {
            let long = "x".repeat(characters);
            assert_eq!(
                TopicName::parse(&long),
                Err(InvalidTopicName::Long { characters })
            );
        }
        for name in ["a b", "é", "a/b", "a\n", "a:b"] {
            let rejected = InvalidTopicName::Characters {
                name: name.to_owned(),
            };
            assert_eq!(TopicName::parse(name), Err(rejected));
        }
    }

    #[test]
    fn only_the_topics_of_coordinators_are_internal() {
        assert!(is_internal(CONSUMER_OFFSETS) && is_internal(TRANSACTION_STATE));
        assert!(is_internal(SHARE_GROUP_STATE));
        assert!(!is_internal(CLUSTER_METADATA) && !is_internal("__consumer_offsets2"));
    }

    #[test]
    fn a_dot_and_an_underscore_collide() {
        assert_eq!(collision_form("a.b_c").as_deref(), Some("a_b_c"));
        assert_eq!(collision_form("a_b.c").as_deref(), Some("a_b_c"));
        assert_eq!(collision_form("a-b"), None);
    }
}
