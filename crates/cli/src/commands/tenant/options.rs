//! The options that define a tenant, and the configs that they stand for. Pure.

use clap::Args;
use ottla_client::admin::TenantConfigs;
use ottla_protocol::extensions::tenants::{
    ADMINS, LIST_SEPARATOR, MEMBERS, POLICY_BOUNDS, POLICY_DEFAULTS, POLICY_EXAMPLE, POLICY_MODE,
    POLICY_PATTERN, PREFIXES, TenantLimit, list_items, with_unit,
};

use crate::principals::parse_principal;
use crate::quantities::{format_quantity, parse_quantity, without_unit};

#[derive(Args, Debug, Default)]
pub(super) struct TenantOptions {
    /// A user or token group that manages everything the tenant owns, for example User:ann; may be repeated
    #[arg(long, value_name = "PRINCIPAL")]
    admin: Vec<String>,

    /// A user or token group whose traffic counts for the tenant although its name lacks the prefix; may be repeated
    #[arg(long, value_name = "PRINCIPAL")]
    member: Vec<String>,

    /// A further prefix that the tenant owns, ending with a dot or a dash; may be repeated
    #[arg(long, value_name = "PREFIX")]
    prefix: Vec<String>,

    /// The size of one copy of its topics, local or tiered, for example 500G [default: unlimited]
    #[arg(long, value_name = "BYTES", help_heading = "Limits")]
    storage: Option<String>,

    /// The number of partitions in its topics [default: 10000]
    #[arg(long, value_name = "COUNT", help_heading = "Limits")]
    partitions: Option<String>,

    /// Bytes per second that its members produce, for example 20M; 20M..100M rises to 100M while the brokers have room
    #[arg(long, value_name = "BYTES", help_heading = "Limits")]
    produce_rate: Option<String>,

    /// Bytes per second that its members consume; it can also be a range
    #[arg(long, value_name = "BYTES", help_heading = "Limits")]
    consume_rate: Option<String>,

    /// The time that all brokers spend on the requests of its members, as a percentage of one CPU core
    #[arg(long, value_name = "PERCENT", help_heading = "Limits")]
    request_percentage: Option<String>,

    /// The number of connections of its members to each broker
    #[arg(long, value_name = "COUNT", help_heading = "Limits")]
    connections: Option<String>,

    /// The number of its SCRAM users [default: 1000]
    #[arg(long, value_name = "COUNT", help_heading = "Limits")]
    users: Option<String>,

    /// The number of ACLs on what it owns [default: 10000]
    #[arg(long, value_name = "COUNT", help_heading = "Limits")]
    acls: Option<String>,

    /// The number of its users, or pairs of a user and a client ID, that have quotas [default: 1000]
    #[arg(long, value_name = "COUNT", help_heading = "Limits")]
    quotas: Option<String>,

    /// The number of its functions, push subscriptions and captures [default: 100]
    #[arg(long, value_name = "COUNT", help_heading = "Limits")]
    jobs: Option<String>,

    /// The size of its schemas [default: 8M]
    #[arg(long, value_name = "BYTES", help_heading = "Limits")]
    schema_bytes: Option<String>,

    /// A regular expression for the part of a topic's name after the prefix
    #[arg(long, value_name = "REGEX", help_heading = "Rules for topics")]
    topic_pattern: Option<String>,

    /// A text that matches the pattern, which is shown to users whose topic is rejected
    #[arg(long, value_name = "NAME", help_heading = "Rules for topics")]
    topic_example: Option<String>,

    /// A value for new topics: a topic config, partitions or replication.factor; may be repeated
    #[arg(long, value_name = "NAME=VALUE", help_heading = "Rules for topics")]
    default: Vec<String>,

    /// A bound such as replication.factor>=3, retention.ms<=7d or cleanup.policy=delete|compact; may be repeated
    #[arg(long, value_name = "BOUND", help_heading = "Rules for topics")]
    require: Vec<String>,

    /// Whether a request that breaks a rule is rejected (enforce) or only logged (log) [default: enforce]
    #[arg(long, value_name = "MODE", help_heading = "Rules for topics")]
    topic_rules: Option<String>,
}

/// One option. Its name is the same on the command line and in the files of `ottla apply`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(in crate::commands) struct TenantOption {
    pub(in crate::commands) name: &'static str,
    pub(in crate::commands) config: &'static str,
    kind: OptionKind,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum OptionKind {
    Text,
    Prefixes,
    Principals,
    /// Defaults or bounds.
    Rules,
    Limit(TenantLimit),
}

impl TenantOptions {
    /// Sets the options that are given. Items of lists are added.
    pub(super) fn add_to(&self, configs: &mut TenantConfigs) -> Result<(), String> {
        let given: [(&str, &[String]); 19] = [
            ("admin", &self.admin),
            ("member", &self.member),
            ("prefix", &self.prefix),
            ("storage", self.storage.as_slice()),
            ("partitions", self.partitions.as_slice()),
            ("produce-rate", self.produce_rate.as_slice()),
            ("consume-rate", self.consume_rate.as_slice()),
            ("request-percentage", self.request_percentage.as_slice()),
            ("connections", self.connections.as_slice()),
            ("users", self.users.as_slice()),
            ("acls", self.acls.as_slice()),
            ("quotas", self.quotas.as_slice()),
            ("jobs", self.jobs.as_slice()),
            ("schema-bytes", self.schema_bytes.as_slice()),
            ("topic-pattern", self.topic_pattern.as_slice()),
            ("topic-example", self.topic_example.as_slice()),
            ("default", &self.default),
            ("require", &self.require),
            ("topic-rules", self.topic_rules.as_slice()),
        ];
        for (name, values) in given {
            let option = TenantOption::named(name)?;
            values
                .iter()
                .try_for_each(|it| option.add(it, configs))
                .map_err(|why| format!("--{name}: {why}"))?;
        }
        Ok(())
    }
}

impl TenantOption {
    pub(in crate::commands) fn all() -> impl Iterator<Item = TenantOption> {
        let limits = TenantLimit::ALL.map(|it| (it.name(), it.config(), OptionKind::Limit(it)));
        let owners = [
            ("prefix", PREFIXES, OptionKind::Prefixes),
            ("admin", ADMINS, OptionKind::Principals),
            ("member", MEMBERS, OptionKind::Principals),
        ];
        let rules = [
            ("topic-pattern", POLICY_PATTERN, OptionKind::Text),
            ("topic-example", POLICY_EXAMPLE, OptionKind::Text),
            ("default", POLICY_DEFAULTS, OptionKind::Rules),
            ("require", POLICY_BOUNDS, OptionKind::Rules),
            ("topic-rules", POLICY_MODE, OptionKind::Text),
        ];
        owners
            .into_iter()
            .chain(limits)
            .chain(rules)
            .map(|(name, config, kind)| TenantOption { name, config, kind })
    }

    pub(in crate::commands) fn named(name: &str) -> Result<TenantOption, String> {
        let wanted = name.trim().to_ascii_lowercase().replace('_', "-");
        TenantOption::all()
            .find(|it| it.name == wanted)
            .ok_or_else(|| {
                let names = Vec::from_iter(TenantOption::all().map(|it| it.name));
                format!(
                    "{name:?} is not an option of a tenant: use one of {}",
                    names.join(", ")
                )
            })
    }

    pub(in crate::commands) fn is_list(self) -> bool {
        matches!(
            self.kind,
            OptionKind::Prefixes | OptionKind::Principals | OptionKind::Rules
        )
    }

    pub(super) fn is_limit(self) -> bool {
        matches!(self.kind, OptionKind::Limit(_))
    }

    /// Sets a value as a user writes it, or adds it to the list. A rule replaces the one with the same name and operator.
    pub(in crate::commands) fn add(
        self,
        text: &str,
        configs: &mut TenantConfigs,
    ) -> Result<(), String> {
        let mut value = self.parse(text)?;
        if self.is_list() {
            let mut items = self.values(configs);
            match items
                .iter_mut()
                .find(|it| self.identity(it) == self.identity(&value))
            {
                Some(same) => *same = value,
                None => items.push(value),
            }
            value = items.join(LIST_SEPARATOR);
        }
        configs.insert(self.config.to_owned(), value);
        Ok(())
    }

    /// Removes the whole option, or one item of a list. A rule can be named by its config alone.
    pub(super) fn remove(
        self,
        item: Option<&str>,
        configs: &mut TenantConfigs,
    ) -> Result<(), String> {
        let mut items = self.values(configs);
        let count = items.len();
        let parsed = item.and_then(|it| self.parse(it).ok());
        let is_named = |it: &str| {
            self.kind == OptionKind::Rules
                && Some(self.identity(it).trim_end_matches(['<', '>'])) == item
        };
        items.retain(|it| item.is_some() && Some(it) != parsed.as_ref() && !is_named(it));
        if items.len() == count {
            return Err(format!(
                "{} is not set",
                item.map_or(self.name.to_owned(), |it| format!(
                    "the {} {it:?}",
                    self.name
                ))
            ));
        } else if items.is_empty() {
            configs.remove(self.config);
        } else {
            configs.insert(self.config.to_owned(), items.join(LIST_SEPARATOR));
        }
        Ok(())
    }

    /// The values as a user would write them.
    pub(in crate::commands) fn values(self, configs: &TenantConfigs) -> Vec<String> {
        match (configs.get(self.config), self.kind) {
            (None, _) => Vec::new(),
            (Some(text), OptionKind::Limit(limit)) if limit.is_size() => {
                let with_unit = |it: &str| it.parse().map_or(it.to_owned(), format_quantity);
                vec![Vec::from_iter(text.split("..").map(with_unit)).join("..")]
            }
            (Some(text), _) if self.is_list() => list_items(text).map(str::to_owned).collect(),
            (Some(text), _) => vec![text.clone()],
        }
    }

    /// The same, with units in the rules.
    pub(super) fn shown_values(self, configs: &TenantConfigs) -> Vec<String> {
        let values = self.values(configs).into_iter();
        values
            .map(|it| {
                if self.kind == OptionKind::Rules {
                    with_unit(&it)
                } else {
                    it
                }
            })
            .collect()
    }

    fn identity(self, item: &str) -> &str {
        item.split_once('=')
            .filter(|_| self.kind == OptionKind::Rules)
            .map_or(item, |(left, _)| left)
    }

    fn parse(self, text: &str) -> Result<String, String> {
        let text = text.trim();
        if self.is_list() && text.contains(LIST_SEPARATOR) {
            return Err(format!(
                "{text:?} must not contain a semicolon: give each item separately"
            ));
        }
        match self.kind {
            OptionKind::Text | OptionKind::Prefixes => Ok(text.to_owned()),
            OptionKind::Principals => Ok(parse_principal(text)?.to_string()),
            OptionKind::Limit(_) => {
                let numbers = text
                    .splitn(2, "..")
                    .map(|it| parse_quantity(it.trim()).map(|it| (it as u64).to_string()));
                Ok(numbers.collect::<Result<Vec<_>, _>>()?.join(".."))
            }
            OptionKind::Rules => {
                let hint = || {
                    format!("{text:?} has no value. In a shell, put a bound with < or > in quotes")
                };
                let (left, value) = text.split_once('=').ok_or_else(hint)?;
                let name = left.trim_end_matches(['<', '>']);
                Ok(format!(
                    "{}{}={}",
                    name.trim(),
                    &left[name.len()..],
                    without_unit(name.trim(), value.trim())?
                ))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_is_shown_in_a_form_that_means_the_same() {
        let option = TenantOption::named("require").unwrap();
        for text in [
            "retention.ms<=30d",
            "segment.ms>=90m",
            "segment.ms=1500",
            "retention.bytes<=5G",
            "max.message.bytes<=1000",
            "retention.ms=-1",
            "partitions<=1024",
        ] {
            let mut configs = TenantConfigs::new();
            option.add(text, &mut configs).unwrap();
            assert_eq!(option.shown_values(&configs), [text]);
        }
    }

    #[test]
    fn options_become_configs_and_come_back() {
        let mut configs = TenantConfigs::new();
        for (name, text) in [
            ("admin", "ann"),
            ("admin", "User:CN=bob,O=acme"),
            ("produce_rate", "20M..100M"),
            ("require", "retention.ms <= 1d"),
            ("require", "retention.ms>=1h"),
            ("require", "retention.ms<=7d"),
        ] {
            TenantOption::named(name)
                .unwrap()
                .add(text, &mut configs)
                .unwrap();
        }
        assert_eq!(configs[ADMINS], "User:ann;User:CN=bob,O=acme");
        assert_eq!(
            configs[TenantLimit::ProduceRate.config()],
            "20971520..104857600"
        );
        assert_eq!(
            configs[POLICY_BOUNDS],
            "retention.ms<=604800000;retention.ms>=3600000"
        );
        let option = |name| TenantOption::named(name).unwrap();
        assert_eq!(option("produce-rate").values(&configs), ["20M..100M"]);
        option("admin").remove(Some("ann"), &mut configs).unwrap();
        option("require")
            .remove(Some("retention.ms"), &mut configs)
            .unwrap();
        option("produce-rate").remove(None, &mut configs).unwrap();
        assert!(option("admin").remove(Some("ann"), &mut configs).is_err());
        assert_eq!(Vec::from_iter(configs.values()), ["User:CN=bob,O=acme"]);
    }
}
