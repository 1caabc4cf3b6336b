//! The configs of a link and of a mirror.

use std::collections::BTreeMap;

/// The code of links among the resources with configs. Kafka's own codes are powers of two.
pub const LINK_RESOURCE: i8 = 111;

/// The topic config that names the link of a mirror. Removing it promotes the mirror.
pub const MIRROR: &str = "ottla.mirror";
/// The ID of the source topic. It is given when a mirror is created or converted, and is never shown.
pub const MIRROR_SOURCE_ID: &str = "ottla.mirror.source.id";
/// The topic config of a clone with the records that a link has set aside. Its value is the name of the mirror.
pub const SET_ASIDE: &str = "ottla.mirror.set.aside";
/// After a failover, the former primary keeps the schemas that the other cluster lacks in subjects with this suffix.
pub const UNSENT_SUBJECT_SUFFIX: &str = ".ottla-unsent";
/// A promotion raises the leader epoch by this much, so that clients of the source accept the new leader.
pub const EPOCH_JUMP: i32 = 10_000;

pub const SERVERS: &str = "bootstrap.servers";
pub const CLUSTER_ID: &str = "source.cluster.id";
pub const TOPICS: &str = "topics";
pub const EXCLUDED_TOPICS: &str = "exclude.topics";
pub const GROUPS: &str = "groups";
pub const PREFIX: &str = "prefix";
pub const ACLS: &str = "acls";
pub const QUOTAS: &str = "quotas";
pub const SCHEMAS: &str = "schemas";
pub const REGISTRY_URL: &str = "schema.registry.url";
pub const OWN_RETENTION: &str = "own.retention";
pub const DELETED_TOPICS: &str = "deleted.topics";
pub const ACCEPT_MISSED_TOMBSTONES: &str = "accept.missed.tombstones";
pub const RATE: &str = "bytes.per.second";
pub const BUFFER: &str = "buffer.bytes";
pub const PAUSED: &str = "paused";
pub const ROLE: &str = "role";
pub const STANDBY_LISTENERS: &str = "standby.listeners";
/// Setting it to a new [`RoundRequest`](super::RoundRequest) starts a round at once.
pub const REQUEST: &str = "request";
/// The prefix of the configs in which a link notes what it owns, and may therefore change or remove. They are never shown.
pub const MADE_PREFIX: &str = "made.";
/// Followed by the group of a job: the link owns the job, which therefore does not run while its topic is a mirror.
pub const MADE_JOB_PREFIX: &str = "made.job.";
/// Followed by a subject that the link has copied.
pub const MADE_SUBJECT_PREFIX: &str = "made.subject.";
/// The source has a link back, and one of the two has been the primary.
pub const IS_PAIRED: &str = "made.pair";
/// This cluster is the primary, or was, and the link has not yet taken over what it had.
pub const WAS_PRIMARY: &str = "made.primary";

/// The values of a [`schema_id_note`].
pub const SAME_SCHEMA: &str = "same";
pub const OTHER_SCHEMA: &str = "other";

/// The tagged field of DescribeCluster in which a link reads the schema registry of its source. The request has the version
/// that the link knows, or `null`. The response has the current version and, if that is another one, the schemas. Both are JSON.
pub const SCHEMAS_TAG: i32 = 10_001;
/// The empty tagged field with which a Metadata request for all topics also asks for those with [`SET_ASIDE`].
pub const SET_ASIDE_TAG: i32 = 10_000;

pub const PRIMARY: &str = "primary";
pub const STANDBY: &str = "standby";

const NAME_LENGTH_MAX: usize = 64;
const BUFFER_BYTES_DEFAULT: u64 = 64 << 20;
const BUFFER_BYTES_MIN: u64 = 1 << 20;
/// The client settings that can be shown. All others count as secrets.
const PUBLIC_CLIENT_SETTINGS: [&str; 14] = [
    "security.protocol",
    "enable.ssl.certificate.verification",
    "ssl.enabled.protocols",
    "ssl.cipher.suites",
    "ssl.endpoint.identification.algorithm",
    "ssl.keystore.type",
    "ssl.truststore.type",
    "sasl.client.callback.handler.class",
    "sasl.login.callback.handler.class",
    "sasl.oauthbearer.token.endpoint.parameters",
    "sasl.mechanism",
    "sasl.mechanisms",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.token.endpoint.url",
];

/// The configs of a link, parsed. It has no `Debug`, because `client` has secrets.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct LinkSettings {
    pub servers: String,
    pub cluster_id: String,
    /// Patterns, in which `*` stands for any text.
    pub topics: Vec<String>,
    pub excluded_topics: Vec<String>,
    pub groups: Vec<String>,
    /// A mirror's name is this, followed by the name of its source topic.
    pub prefix: String,
    pub copies_acls: bool,
    pub copies_quotas: bool,
    /// By default, a link copies the schemas of an Ottla cluster beside those that are here. With `true`, it also copies those of
    /// other sources, and has the registry to itself.
    pub schemas: Option<bool>,
    pub registry_url: Option<String>,
    pub has_own_retention: bool,
    /// Whether a mirror is set aside when its source topic is deleted. By default, that is so on a standby.
    pub sets_deleted_aside: Option<bool>,
    pub accepts_missed_tombstones: bool,
    /// For each broker.
    pub bytes_per_second: Option<u64>,
    /// For each broker.
    pub buffer_bytes: u64,
    pub is_paused: bool,
    /// This cluster takes the writes, so the link only watches for a promotion on the other side.
    pub is_primary: bool,
    /// In upper case. They refuse connections unless this cluster is the primary.
    pub standby_listeners: Vec<String>,
    pub request: String,
    /// TLS and SASL, by the names of Kafka's client settings.
    pub client: BTreeMap<String, String>,
}

impl LinkSettings {
    /// # Errors
    /// A config is unknown or invalid. The message has no secret.
    pub fn parse(configs: &BTreeMap<String, String>) -> Result<LinkSettings, String> {
        let mut link = LinkSettings {
            buffer_bytes: BUFFER_BYTES_DEFAULT,
            ..LinkSettings::default()
        };
        for (name, value) in configs {
            link.set(name, value)?;
        }
        link.check()?;
        Ok(link)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        let text = value.trim();
        let list = || {
            text.split(',')
                .map(str::trim)
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
        };
        let choice = |no: &str, yes: &str| match text.to_ascii_lowercase() {
            it if it == no || it == yes => Ok(it == yes),
            _ => Err(format!("{name} must be {no} or {yes}")),
        };
        let number = |least: u64| {
            text.parse()
                .ok()
                .filter(|it| *it >= least)
                .ok_or(format!("{name} must be a number of at least {least}"))
        };
        match name {
            SERVERS => self.servers = text.to_owned(),
            CLUSTER_ID => self.cluster_id = text.to_owned(),
            TOPICS => self.topics = list().collect(),
            EXCLUDED_TOPICS => self.excluded_topics = list().collect(),
            GROUPS => self.groups = list().collect(),
            PREFIX => self.prefix = text.to_owned(),
            ACLS => self.copies_acls = choice("false", "true")?,
            QUOTAS => self.copies_quotas = choice("false", "true")?,
            SCHEMAS => self.schemas = Some(choice("false", "true")?),
            REGISTRY_URL if text.contains('@') => {
                return Err(format!("{name} must not contain credentials"));
            }
            REGISTRY_URL => self.registry_url = Some(text.trim_end_matches('/').to_owned()),
            OWN_RETENTION => self.has_own_retention = choice("false", "true")?,
            DELETED_TOPICS => self.sets_deleted_aside = Some(choice("keep", "set-aside")?),
            ACCEPT_MISSED_TOMBSTONES => self.accepts_missed_tombstones = choice("false", "true")?,
            RATE => self.bytes_per_second = Some(number(1)?),
            BUFFER => self.buffer_bytes = number(BUFFER_BYTES_MIN)?,
            PAUSED => self.is_paused = choice("false", "true")?,
            ROLE => self.is_primary = choice(STANDBY, PRIMARY)?,
            STANDBY_LISTENERS => {
                self.standby_listeners = list().map(|it| it.to_ascii_uppercase()).collect()
            }
            REQUEST => self.request = text.to_owned(),
            _ if name.starts_with(MADE_PREFIX) => {}
            _ if !is_client_setting(name) => {
                return Err(format!("a link has no config named {name}"));
            }
            _ if name.ends_with(".location")
                || (name.ends_with(".url") && text.to_ascii_lowercase().starts_with("file:")) =>
            {
                return Err(format!(
                    "{name} cannot be used, because a link does not read the files of brokers: give the content instead"
                ));
            }
            _ => _ = self.client.insert(name.to_owned(), value.to_owned()),
        }
        Ok(())
    }

    fn check(&self) -> Result<(), String> {
        Err(if self.servers.is_empty() || self.cluster_id.is_empty() {
            format!("a link needs {SERVERS} and {CLUSTER_ID}")
        } else if !is_name(&self.prefix) {
            format!(
                "{PREFIX} can have at most {NAME_LENGTH_MAX} ASCII letters, digits, dots, hyphens and underscores"
            )
        } else if !self.prefix.is_empty()
            && (self.copies_acls || !self.groups.is_empty() || !self.standby_listeners.is_empty())
        {
            format!(
                "a link with a {PREFIX} cannot have {GROUPS}, {ACLS} or {STANDBY_LISTENERS}, because clients cannot move to topics with other names"
            )
        } else if self.registry_url.is_some() && self.schemas != Some(true) {
            format!("{REGISTRY_URL} has no effect without {SCHEMAS}=true: set or remove both")
        } else {
            return Ok(());
        })
    }

    pub fn copies_schemas(&self) -> bool {
        self.schemas != Some(false)
    }

    /// Other systems keep their own state in topics whose names begin with two underscores. Only a pattern that begins so too
    /// selects one.
    pub fn selects_topic(&self, name: &str) -> bool {
        let is_named = |it: &String| it.starts_with("__") && fits(it, name);
        self.fits_topic(name) && (!name.starts_with("__") || self.topics.iter().any(is_named))
    }

    /// Whether a name fits a pattern of the topics, and none of the excluded ones.
    pub fn fits_topic(&self, name: &str) -> bool {
        let matches = |patterns: &[String]| patterns.iter().any(|it| fits(it, name));
        matches(&self.topics) && !matches(&self.excluded_topics)
    }

    pub fn selects_group(&self, id: &str) -> bool {
        self.groups.iter().any(|it| fits(it, id))
    }

    /// The name of a mirror's topic in the source.
    pub fn source_name<'a>(&self, mirror: &'a str) -> &'a str {
        mirror.strip_prefix(self.prefix.as_str()).unwrap_or(mirror)
    }
}

/// The note that says whether an ID stands for the same schema here as in the source. An ID that the link has copied has none.
pub fn schema_id_note(context: &str, id: i32) -> String {
    format!("{MADE_PREFIX}id.{context} {id}")
}

/// # Errors
/// A link cannot have this name.
pub fn check_link_name(name: &str) -> Result<(), String> {
    if !name.starts_with(|it: char| it.is_ascii_alphanumeric()) || !is_name(name) {
        return Err(format!(
            "the name of a link must begin with a letter or digit, and have at most {NAME_LENGTH_MAX} ASCII letters, digits, \
             dots, hyphens and underscores"
        ));
    }
    Ok(())
}

fn is_name(text: &str) -> bool {
    text.len() <= NAME_LENGTH_MAX
        && text
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || b"._-".contains(&it))
}

/// Whether a topic config belongs to a mirror. Such configs are not copied to other topics.
pub fn is_mirror_config(name: &str) -> bool {
    name.starts_with(MIRROR)
}

/// Whether a topic config means nothing without its link. [`SET_ASIDE`] still decides who may read the topic.
pub fn needs_link(name: &str) -> bool {
    is_mirror_config(name) && name != SET_ASIDE
}

/// Whether a config of a link says how to authenticate or encrypt.
pub fn is_client_setting(name: &str) -> bool {
    name.starts_with("ssl.") || name.starts_with("sasl.") || PUBLIC_CLIENT_SETTINGS.contains(&name)
}

/// Whether a config of a link is never described, logged or saved in the object store.
pub fn is_secret(name: &str) -> bool {
    is_client_setting(name) && !PUBLIC_CLIENT_SETTINGS.contains(&name)
}

/// Whether a name fits a pattern, in which `*` stands for any text.
pub fn fits(pattern: &str, name: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once('*') else {
        return pattern == name;
    };
    let (middle, end) = pattern.rsplit_once('*').unwrap_or(("", pattern));
    let rest = name.strip_prefix(start).and_then(|it| it.strip_suffix(end));
    let found = rest.and_then(|rest| {
        middle
            .split('*')
            .try_fold(rest, |rest, part| Some(rest.split_once(part)?.1))
    });
    found.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(more: &[(&str, &str)]) -> Result<LinkSettings, String> {
        let all = [(SERVERS, "a:1"), (CLUSTER_ID, "c")].iter().chain(more);
        LinkSettings::parse(
            &all.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
        )
    }

    #[test]
    fn patterns_select_neither_internal_nor_excluded_topics() {
        let link = parse(&[(TOPICS, " *s , pay,__mine.*"), (EXCLUDED_TOPICS, "test.*")]).unwrap();
        let selected = [
            "orders",
            "pay",
            "payment",
            "test.orders",
            "__consumer_offsets",
            "__mine.a",
        ]
        .map(|it| link.selects_topic(it));
        assert_eq!(selected, [true, true, false, false, false, true]);
    }

    #[test]
    fn an_invalid_config_is_named() {
        for (name, value) in [
            ("topic", "a"),
            (ACLS, "yes"),
            (BUFFER, "1000"),
            (RATE, "0"),
            (PREFIX, "a b"),
            (SERVERS, " "),
            (REGISTRY_URL, "http://a"),
            ("ssl.keystore.location", "/etc/key"),
            ("sasl.oauthbearer.token.endpoint.url", " FILE:/etc/token"),
        ] {
            assert!(
                parse(&[(name, value)])
                    .err()
                    .is_some_and(|it| it.contains(name)),
                "{name}"
            );
        }
        assert!(parse(&[(PREFIX, "eu."), (GROUPS, "*")]).is_err());
    }

    #[test]
    fn an_unknown_client_setting_is_a_secret() {
        assert_eq!(
            ["sasl.new", "ssl.key.pem", "sasl.mechanism", TOPICS].map(is_secret),
            [true, true, false, false]
        );
    }
}
