//! Applies the rules of the cluster, of a tenant and of a namespace to a topic.
//!
//! A topic that exists keeps working when it breaks a rule. Only a change that makes a violation worse is rejected.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::MODULES_TOPIC;
use ottla_protocol::extensions::links::{MIRROR, SET_ASIDE};
use ottla_protocol::extensions::tenants::{POLICY_CONFIGS, own_prefix, with_unit};
use ottla_protocol::records::restored::RESTORING;

use super::bound::{Bound, PARTITIONS, REPLICATION_FACTOR};
use super::rules::TopicRules;
use crate::acl::ResourceType::Topic;
use crate::config::{ConfigValue, TopicConfigDefaults, is_true};
use crate::image::{ConfigResourceId, Configs, MetadataImage, ResourceType, TopicImage};
use crate::operations::{CreationDefaults, MetadataError, TopicSpec};
use crate::tenant::{DEAD_LETTER_PREFIX, Tenant};
use crate::topic_name::{is_internal, is_repartition_topic};

/// What turns the name of a tenant's rule into the broker setting for the whole cluster.
pub const CLUSTER_POLICY_PREFIX: &str = "ottla.";

/// Kafka Streams adds it to the name of a store.
const CHANGELOG_SUFFIX: &str = "-changelog";
/// `ottla retry create` adds them to the name of a group.
const RETRY_SUFFIXES: [&str; 2] = [".retry", ".again"];
/// The ledger of a dead-letter topic has that topic's name and this suffix.
const LEDGER_SUFFIX: &str = ".handled";
const SIZE_LIMIT: &str = "max.message.bytes";
/// A record that is retried or given up gets headers from its consumer, and again from the brokers.
pub const RETRY_HEADER_BYTES: i32 = 8 << 10;
const RETENTION: [&str; 2] = ["retention.ms", "retention.bytes"];
const CLEANUP_POLICY: &str = "cleanup.policy";

/// The rules of all levels in one image. It compiles the rules of a level once.
pub struct TopicPolicies<'a> {
    image: &'a MetadataImage,
    defaults: &'a CreationDefaults,
    /// By tenant. The cluster has the empty name.
    compiled: BTreeMap<&'a str, Arc<TopicRules>>,
}

/// What rules look at.
#[derive(Clone, Copy)]
pub(crate) struct TopicFacts<'a> {
    pub(crate) name: &'a str,
    pub(crate) partitions: usize,
    pub(crate) replication_factor: usize,
    pub(crate) configs: &'a Configs,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Violation {
    /// A sentence that names the topic and the rule.
    pub message: String,
    /// What the bound limits; `None` for the naming rule.
    pub config: Option<String>,
    /// Whether the rule is only tried out.
    pub is_trial: bool,
}

struct Level<'n> {
    /// For messages, such as `tenant acme`.
    owner: String,
    /// The part of the topic's name that the pattern does not see.
    prefix: &'n str,
    rules: Arc<TopicRules>,
}

impl<'a> TopicFacts<'a> {
    pub(crate) fn of(topic: &'a TopicImage) -> TopicFacts<'a> {
        TopicFacts {
            name: &topic.name,
            partitions: topic.partitions.len(),
            replication_factor: topic.replication_factor(),
            configs: &topic.configs,
        }
    }

    /// Returns `None` for the retention of a topic that is only compacted, on which it has no effect. Without any
    /// cleanup policy, the retention is unlimited.
    fn value(&self, name: &str, defaults: &TopicConfigDefaults) -> Option<ConfigValue> {
        let has_policy = |policy: &[&str]| {
            let policy = policy.iter().map(|it| (*it).to_owned()).collect();
            defaults.value_with(self.configs, CLEANUP_POLICY) == Some(ConfigValue::List(policy))
        };
        match name {
            _ if is_retention(name) && has_policy(&["compact"]) => None,
            _ if is_retention(name) && has_policy(&[]) => Some(ConfigValue::Long(-1)),
            PARTITIONS => Some(ConfigValue::Long(self.partitions as i64)),
            REPLICATION_FACTOR => Some(ConfigValue::Long(self.replication_factor as i64)),
            _ => match (
                defaults.value_with(self.configs, name)?,
                name.strip_prefix("local."),
            ) {
                // A local retention of -2 stands for the total retention.
                (ConfigValue::Long(-2), Some(total)) => defaults.value_with(self.configs, total),
                (value, _) => Some(value),
            },
        }
    }
}

impl<'a> TopicPolicies<'a> {
    pub fn new(image: &'a MetadataImage, defaults: &'a CreationDefaults) -> TopicPolicies<'a> {
        TopicPolicies {
            image,
            defaults,
            compiled: BTreeMap::new(),
        }
    }

    /// All rules that an existing topic breaks, including those that wait for the end of its restore.
    pub fn violations_of(&mut self, topic: &TopicImage) -> Vec<Violation> {
        let mut configs = Configs::clone(&topic.configs);
        let is_restoring = is_true(configs.remove(RESTORING));
        let mut violations = self.violations(
            None,
            TopicFacts {
                configs: &configs,
                ..TopicFacts::of(topic)
            },
        );
        for violation in violations.iter_mut().filter(|_| is_restoring) {
            violation.message.push_str(&format!(
                ". It has {RESTORING}=true: finish its restore, or remove that config"
            ));
        }
        violations
    }

    /// The rules that a new topic would break. A number of -1 is taken from the defaults.
    pub fn violations_of_new(&mut self, topic: &TopicSpec, brokers: usize) -> Vec<Violation> {
        let topic = self.with_defaults(topic);
        let configs = Configs::from_iter(
            topic
                .configs
                .into_iter()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        let or_default = |count: i32, default: i32| {
            if count < 0 { default } else { count }.unsigned_abs() as usize
        };
        let facts = TopicFacts {
            name: &topic.name,
            partitions: or_default(topic.num_partitions, self.defaults.partitions),
            replication_factor: or_default(
                topic.replication_factor.into(),
                self.defaults.replication_factor_for(brokers).into(),
            ),
            configs: &configs,
        };
        self.violations(None, facts)
    }

    /// The enforced pattern that a name breaks. Only an operator may restore a topic under such a name, so the caller
    /// checks this for the restores of other clients.
    pub fn naming_violation(&mut self, name: &str) -> Option<Violation> {
        let facts = TopicFacts {
            name,
            partitions: 1,
            replication_factor: 1,
            configs: &Configs::new(),
        };
        let mut violations = self.violations(None, facts).into_iter();
        violations.find(|it| it.config.is_none() && !it.is_trial)
    }

    /// Warnings about the bounds of a tenant that a topic breaks unless it sets a value itself.
    pub fn broken_by_defaults(&mut self, tenant: &Tenant) -> Vec<String> {
        let name = own_prefix(&tenant.name);
        let (configs, brokers) = (
            self.defaults_of(&name),
            self.image.surviving_brokers().count(),
        );
        let count = |config: &str, default: i32| {
            configs
                .get(config)
                .and_then(|it| it.parse().ok())
                .unwrap_or(default.unsigned_abs() as usize)
        };
        let facts = TopicFacts {
            name: &name,
            partitions: count(PARTITIONS, self.defaults.partitions),
            replication_factor: count(
                REPLICATION_FACTOR,
                self.defaults.replication_factor_for(brokers).into(),
            ),
            configs: &configs,
        };
        let rules = self
            .levels(&name)
            .pop()
            .map(|it| it.rules)
            .unwrap_or_default();
        let broken = self.broken_bounds(&rules, facts).into_iter().map(|(bound, value)| {
            let default = with_unit(&format!("{}={value}", bound.name));
            format!(
                "the default {default} breaks the rule {bound} of {tenant}, so each new topic has to set its own value: add a default \
                 with `ottla tenant alter {} --default {}=VALUE`",
                tenant.name, bound.name
            )
        });
        broken.collect()
    }

    /// Whether a bound is enforced on the topic.
    pub fn has_bounds(&mut self, topic: &str) -> bool {
        self.levels(topic)
            .iter()
            .any(|it| !it.rules.is_trial && !it.rules.bounds.is_empty())
    }

    /// The rules that the change of a topic has broken.
    pub fn violations_by(&mut self, before: &TopicImage, after: &TopicImage) -> Vec<Violation> {
        self.violations(Some(TopicFacts::of(before)), TopicFacts::of(after))
    }

    /// The defaults of all levels. The innermost level wins.
    pub fn defaults_of(&mut self, topic: &str) -> Configs {
        self.levels(topic)
            .iter()
            .flat_map(|it| it.rules.defaults.clone())
            .collect()
    }

    /// The request with the defaults for what it does not set.
    pub(crate) fn with_defaults(&mut self, topic: &TopicSpec) -> TopicSpec {
        let mut topic = topic.clone();
        // Records that come from elsewhere must not be deleted by a retention that they never had.
        let has_records = topic.clone_of.is_some()
            || topic
                .configs
                .iter()
                .any(|it| it.0 == MIRROR || it.0 == RESTORING && is_true(it.1.as_ref()));
        if has_records {
            return topic;
        }
        for (name, value) in self.defaults_of(&topic.name) {
            let is_placed = !topic.assignments.is_empty();
            match &*name {
                PARTITIONS if topic.num_partitions == -1 && !is_placed => {
                    topic.num_partitions = value.parse().unwrap_or(-1)
                }
                REPLICATION_FACTOR if topic.replication_factor == -1 && !is_placed => {
                    topic.replication_factor = value.parse().unwrap_or(-1);
                    topic.auto_replication_factor = false;
                }
                PARTITIONS | REPLICATION_FACTOR => {}
                _ if topic.configs.iter().any(|it| it.0 == name) => {}
                _ => topic.configs.push((name, Some(value))),
            }
        }
        if is_repartition_topic(&topic.name) || topic.name.ends_with(LEDGER_SUFFIX) {
            self.lower_retention(&mut topic);
        }
        topic
    }

    /// Kafka Streams and the commands for dead letters ask for an unlimited retention, and work with a limited one.
    fn lower_retention(&mut self, topic: &mut TopicSpec) {
        let levels = self.levels(&topic.name);
        for (name, value) in topic
            .configs
            .iter_mut()
            .filter(|it| is_retention(&it.0) && it.1.as_deref() == Some("-1"))
        {
            let enforced = levels
                .iter()
                .filter(|it| !it.rules.is_trial)
                .flat_map(|it| &it.rules.bounds);
            if let Some(most) = enforced
                .filter(|it| it.name == *name)
                .filter_map(Bound::maximum)
                .min()
            {
                *value = Some(most.to_string());
            }
        }
    }

    /// Checks a new topic, or the change of one.
    pub(crate) fn check(
        &mut self,
        before: Option<TopicFacts<'_>>,
        after: TopicFacts<'_>,
    ) -> Result<(), MetadataError> {
        let enforced = self
            .violations(before, after)
            .into_iter()
            .find(|it| !it.is_trial);
        enforced.map_or(Ok(()), |it| {
            Err(MetadataError::new(ErrorCode::PolicyViolation, it.message))
        })
    }

    fn violations(
        &mut self,
        before: Option<TopicFacts<'_>>,
        after: TopicFacts<'_>,
    ) -> Vec<Violation> {
        // A mirror has the name and the configs of its source, and the records that a link sets aside must not expire.
        if after.configs.contains_key(MIRROR) || after.configs.contains_key(SET_ASIDE) {
            return Vec::new();
        }
        // A restore turns retention off while it writes. The bounds are checked when it ends.
        let is_restoring = |facts: &TopicFacts<'_>| is_true(facts.configs.get(RESTORING));
        // A restored topic can be older than a pattern; see `naming_violation`. Without records, the value is false.
        let is_restored = after.configs.contains_key(RESTORING);
        let checks_name = before.is_none() && !is_restored && !has_derived_name(after.name);
        let before = before.filter(|it| !is_restoring(it));
        let (name, defaults) = (after.name, &self.defaults.configs);
        let mut violations = Vec::new();
        for Level {
            owner,
            prefix,
            rules,
        } in self.levels(name)
        {
            let mut add = |config, message| {
                violations.push(Violation {
                    message,
                    config,
                    is_trial: rules.is_trial,
                })
            };
            if let Some(pattern) = rules.pattern.as_ref().filter(|it| {
                let own = &name[prefix.len()..];
                let of_letters = own.strip_suffix(LEDGER_SUFFIX);
                checks_name && !it.matches(own) && !of_letters.is_some_and(|of| it.matches(of))
            }) {
                let part = if prefix.is_empty() {
                    "a name".to_owned()
                } else {
                    format!("the part after \"{prefix}\"")
                };
                add(
                    None,
                    format!(
                        "topic {name} breaks the naming rule of {owner}: {part} must match {}, as in {prefix}{}",
                        pattern.text, pattern.example
                    ),
                );
            }
            for (bound, value) in self.broken_bounds(&rules, after) {
                let is_deferred = is_restoring(&after)
                    && ![PARTITIONS, REPLICATION_FACTOR].contains(&&*bound.name);
                let old = before.and_then(|it| it.value(&bound.name, defaults));
                if !is_deferred && !old.is_some_and(|it| bound.tolerates(&it, &value)) {
                    let own = with_unit(&format!("{}={value}", bound.name));
                    add(
                        Some(bound.name.clone()),
                        format!(
                            "topic {name} breaks the rule {bound} of {owner} with {own}: {}{}",
                            bound.advice(),
                            if is_retention(&bound.name)
                                && after
                                    .configs
                                    .get(CLEANUP_POLICY)
                                    .is_some_and(|it| it.trim().is_empty())
                            {
                                ", and cleanup.policy to delete, because records never expire without a policy"
                            } else {
                                ""
                            }
                        ),
                    );
                }
            }
        }
        violations
    }

    /// The levels of a topic, from the outermost to the innermost.
    fn levels<'n>(&mut self, topic: &'n str) -> Vec<Level<'n>> {
        if is_internal(topic) || topic == MODULES_TOPIC {
            return Vec::new();
        }
        let (image, defaults) = (self.image, self.defaults);
        // The rules were validated when they were set.
        let compile = |configs: &Configs| Arc::new(TopicRules::parse(configs).unwrap_or_default());
        let all_brokers = ConfigResourceId {
            kind: ResourceType::Broker,
            name: String::new(),
        };
        let of_cluster = || {
            compile(&cluster_rules(
                &defaults.policy,
                image.config(&all_brokers).map(|it| &**it),
            ))
        };
        let rules = Arc::clone(self.compiled.entry("").or_insert_with(of_cluster));
        let mut levels = vec![Level {
            owner: "the cluster".to_owned(),
            prefix: "",
            rules,
        }];
        for (tenant, prefix) in image.tenants().owners_with_prefixes(Topic, topic) {
            let rules = self
                .compiled
                .entry(&tenant.name)
                .or_insert_with(|| compile(&tenant.configs));
            levels.push(Level {
                owner: tenant.to_string(),
                prefix,
                rules: Arc::clone(rules),
            });
        }
        levels
    }

    /// The bounds of one level that a topic breaks, with its values.
    fn broken_bounds<'r>(
        &self,
        rules: &'r TopicRules,
        topic: TopicFacts<'_>,
    ) -> Vec<(&'r Bound, ConfigValue)> {
        // A ledger needs one order for its entries, and compaction would remove all but the last of each group.
        let is_ledger = topic.partitions == 1 && topic.name.ends_with(LEDGER_SUFFIX);
        let is_exempt = |bound: &Bound| {
            let is_deleting = |it: ConfigValue| it == ConfigValue::List(vec!["delete".to_owned()]);
            is_ledger
                && (bound.name == PARTITIONS
                    || bound.name == CLEANUP_POLICY
                        && (topic.value(CLEANUP_POLICY, &self.defaults.configs))
                            .is_some_and(is_deleting))
        };
        let is_room_for_headers = |bound: &Bound, value: &ConfigValue| {
            let room = 2 * i64::from(RETRY_HEADER_BYTES);
            bound.name == SIZE_LIMIT
                && holds_failed_records(topic.name)
                && matches!((value, bound.maximum()), (ConfigValue::Int(size), Some(most))
                    if (most..=most.saturating_add(room)).contains(&i64::from(*size)))
        };
        let bounds = rules.bounds.iter().filter(|it| !is_exempt(it));
        let expires = topic.value(RETENTION[0], &self.defaults.configs).is_some();
        let implied = rules
            .timestamp_bound
            .iter()
            .filter(|it| expires && topic.configs.contains_key(&it.name));
        let bounds = bounds.chain(implied);
        let values =
            bounds.filter_map(|it| Some((it, topic.value(&it.name, &self.defaults.configs)?)));
        values
            .filter(|(bound, value)| !bound.allows(value) && !is_room_for_headers(bound, value))
            .collect()
    }
}

/// Whether a program derives the name from another one, so that no user could make it fit a pattern.
fn has_derived_name(name: &str) -> bool {
    holds_failed_records(name) || is_repartition_topic(name) || name.ends_with(CHANGELOG_SUFFIX)
}

fn holds_failed_records(name: &str) -> bool {
    name.starts_with(DEAD_LETTER_PREFIX) || RETRY_SUFFIXES.iter().any(|it| name.ends_with(it))
}

fn is_retention(config: &str) -> bool {
    RETENTION.contains(&config.strip_prefix("local.").unwrap_or(config))
}

/// Whether a broker setting is a rule for the topics of the whole cluster.
pub fn is_cluster_policy(setting: &str) -> bool {
    setting
        .strip_prefix(CLUSTER_POLICY_PREFIX)
        .is_some_and(|it| POLICY_CONFIGS.contains(&it))
}

/// The rules among the settings that the broker was started with and its cluster-wide dynamic settings, by the names that
/// a tenant's rules have.
pub(crate) fn cluster_rules(started: &Configs, dynamic: Option<&Configs>) -> Configs {
    let settings = started.iter().chain(dynamic.into_iter().flatten());
    let rules = settings.filter(|it| is_cluster_policy(it.0));
    rules
        .map(|(name, value)| {
            (
                name[CLUSTER_POLICY_PREFIX.len()..].to_owned(),
                value.clone(),
            )
        })
        .collect()
}
