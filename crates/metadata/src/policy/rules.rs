//! The rules for topics of one level: the cluster, a tenant or a namespace.

use ottla_protocol::extensions::jobs::is_job_config;
use ottla_protocol::extensions::links::is_mirror_config;
use ottla_protocol::extensions::partition_counts::EARLIER_PARTITION_COUNTS;
use ottla_protocol::extensions::tenants::{
    POLICY_BOUNDS, POLICY_DEFAULTS, POLICY_EXAMPLE, POLICY_MODE, POLICY_PATTERN, list_items,
};
use ottla_protocol::records::restored::RESTORING;
use regex::{Regex, RegexBuilder};

use super::bound::{Bound, PARTITIONS, REPLICATION_FACTOR};
use crate::config::{ConfigType, ConfigValue, ConfigVisibility, parse_topic_config, topic_key};
use crate::image::Configs;
use crate::topic_name::TopicName;

const TIMESTAMP_AFTER_MAX: &str = "message.timestamp.after.max.ms";
const TIMESTAMP_AFTER_DEFAULT_MS: i64 = 3_600_000;
const PATTERN_CHARACTERS_MAX: usize = 1000;
/// The controller compiles a pattern for each request that needs it.
const COMPILED_BYTES_MAX: usize = 256 << 10;

#[derive(Clone, Debug, Default)]
pub struct TopicRules {
    pub(super) pattern: Option<NamePattern>,
    /// They can include the number of partitions and the replication factor.
    pub(super) defaults: Configs,
    pub(super) bounds: Vec<Bound>,
    /// What follows from a bound on `retention.ms`, for a topic that sets that config itself: a record with a timestamp in
    /// the far future would never expire.
    pub(super) timestamp_bound: Option<Bound>,
    /// Whether violations are only logged.
    pub(super) is_trial: bool,
}

#[derive(Clone, Debug)]
pub(super) struct NamePattern {
    pub(super) text: String,
    pub(super) example: String,
    regex: Regex,
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{config} is invalid: {reason}")]
pub struct InvalidRule {
    pub config: &'static str,
    pub reason: String,
}

impl TopicRules {
    /// Reads the `topic.policy.*` configs.
    ///
    /// # Errors
    /// A value is invalid, or two of them contradict each other.
    pub fn parse(configs: &Configs) -> Result<TopicRules, InvalidRule> {
        let text = |name: &str| configs.get(name).map_or("", |it| it.trim());
        let invalid = |config| move |reason| InvalidRule { config, reason };
        let pattern = match (text(POLICY_PATTERN), text(POLICY_EXAMPLE)) {
            ("", "") => None,
            ("", _) => {
                return Err(invalid(POLICY_EXAMPLE)(
                    "an example needs a pattern".to_owned(),
                ));
            }
            (pattern, example) => {
                Some(NamePattern::parse(pattern, example).map_err(invalid(POLICY_PATTERN))?)
            }
        };
        let bounds = list_items(text(POLICY_BOUNDS)).map(Bound::parse);
        let bounds: Vec<Bound> = bounds
            .collect::<Result<_, _>>()
            .map_err(invalid(POLICY_BOUNDS))?;
        let defaults = list_items(text(POLICY_DEFAULTS)).map(|it| parse_default(it, &bounds));
        let defaults = defaults
            .collect::<Result<_, _>>()
            .map_err(invalid(POLICY_DEFAULTS))?;
        let most_ms = bounds
            .iter()
            .filter(|it| it.name == "retention.ms")
            .filter_map(Bound::maximum)
            .min();
        let timestamp_bound = most_ms
            .filter(|_| bounds.iter().all(|it| it.name != TIMESTAMP_AFTER_MAX))
            .and_then(|it| {
                Bound::parse(&format!(
                    "{TIMESTAMP_AFTER_MAX}<={}",
                    it.max(TIMESTAMP_AFTER_DEFAULT_MS)
                ))
                .ok()
            });
        let is_trial = match &*text(POLICY_MODE).to_ascii_lowercase() {
            "" | "enforce" => false,
            "log" => true,
            _ => {
                return Err(invalid(POLICY_MODE)(
                    "the value must be enforce or log".to_owned(),
                ));
            }
        };
        Ok(TopicRules {
            pattern,
            defaults,
            bounds,
            timestamp_bound,
            is_trial,
        })
    }
}

impl NamePattern {
    fn parse(text: &str, example: &str) -> Result<NamePattern, String> {
        if text.len() > PATTERN_CHARACTERS_MAX {
            return Err(format!(
                "a pattern must not be longer than {PATTERN_CHARACTERS_MAX} characters"
            ));
        }
        // The pattern is compiled alone first, so that a parenthesis in it cannot close the group around it.
        let regex = compile(text).and_then(|_| compile(&format!("^(?:{text})$")))?;
        if example.is_empty() {
            Err(
                "a pattern needs an example, which is shown to users whose topic is rejected"
                    .to_owned(),
            )
        } else if TopicName::parse(example).is_err() {
            Err(format!("the example {example:?} is not a valid topic name"))
        } else if !regex.is_match(example) {
            Err(format!(
                "the pattern {text} does not match its own example {example}. The pattern must match the whole example, and neither includes the prefix of a tenant"
            ))
        } else {
            Ok(NamePattern {
                text: text.to_owned(),
                example: example.to_owned(),
                regex,
            })
        }
    }

    pub(super) fn matches(&self, name: &str) -> bool {
        self.regex.is_match(name)
    }
}

fn compile(text: &str) -> Result<Regex, String> {
    let mut builder = RegexBuilder::new(text);
    // Topic names are ASCII, and Unicode classes are large. Without Unicode, a dot could match half a character.
    let ascii = builder
        .size_limit(COMPILED_BYTES_MAX)
        .unicode(false)
        .build();
    ascii
        .or_else(|_| builder.unicode(true).build())
        .map_err(|error| {
            let error = error.to_string();
            let cause = error.lines().next_back().unwrap_or_default();
            format!(
                "{text:?} is not a valid regular expression: {}",
                cause.trim_start_matches("error: ")
            )
        })
}

fn parse_default(text: &str, bounds: &[Bound]) -> Result<(String, String), String> {
    let (name, value) = text
        .split_once('=')
        .ok_or_else(|| format!("{text:?} must have the form NAME=VALUE"))?;
    let (name, value) = (name.trim(), value.trim());
    let parsed = if [PARTITIONS, REPLICATION_FACTOR].contains(&name) {
        let count = ConfigValue::parse(ConfigType::Long, value).ok();
        let is_valid = |it: &ConfigValue| matches!(it, ConfigValue::Long(1..=32767));
        count
            .filter(is_valid)
            .ok_or_else(|| format!("{name} must be a number from 1 to 32767"))?
    } else {
        // Whoever sets these on a topic needs further permissions, which a default would bypass.
        let is_guarded = is_job_config(name) || is_mirror_config(name) || name == RESTORING;
        let is_guarded = is_guarded || name == EARLIER_PARTITION_COUNTS;
        if is_guarded || topic_key(name).is_some_and(|it| it.visibility == ConfigVisibility::Hidden)
        {
            return Err(format!(
                "{name} cannot have a default: set it on each topic"
            ));
        }
        parse_topic_config(name, value).map_err(|error| error.to_string())?
    };
    match bounds
        .iter()
        .find(|it| it.name == name && !it.allows(&parsed))
    {
        Some(bound) => Err(format!(
            "the default {name}={value} breaks the bound {bound}"
        )),
        None => Ok((name.to_owned(), value.to_owned())),
    }
}
