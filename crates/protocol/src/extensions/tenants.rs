//! What brokers and tools agree on about tenants.
//!
//! A *tenant* owns the names that begin with its prefixes. A *namespace*, such as `acme.prod`, is a tenant inside another
//! one. Both are config resources. Setting [`PREFIXES`] creates one, and removing that config deletes it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The type of a tenant as a config resource. Kafka's own types are powers of two.
pub const TENANT_RESOURCE: i8 = 112;

/// Principals can contain commas, so the items of all lists are separated as those of `super.users` are.
pub const LIST_SEPARATOR: &str = ";";

/// It always includes the tenant's name with a dot.
pub const PREFIXES: &str = "prefixes";
pub const ADMINS: &str = "admins";
pub const MEMBERS: &str = "members";
pub const SUSPENDED: &str = "suspended";
/// A request that deletes a tenant sets this to `true` if the tenant may still own something. It is never stored.
pub const KEEP_RESOURCES: &str = "keep.resources";
/// The read-only config that has a [`TenantStatus`] as JSON. The empty name has the status of the whole cluster.
pub const STATUS: &str = "status";
/// The read-only config of a topic that lists the defaults of all rules that apply to it. It is returned only if it is asked for.
pub const TOPIC_DEFAULTS: &str = "ottla.topic.policy.defaults";

pub const POLICY_PATTERN: &str = "topic.policy.pattern";
pub const POLICY_EXAMPLE: &str = "topic.policy.example";
pub const POLICY_DEFAULTS: &str = "topic.policy.defaults";
pub const POLICY_BOUNDS: &str = "topic.policy.bounds";
pub const POLICY_MODE: &str = "topic.policy.mode";
/// With `ottla.` before them, these are also the broker settings for the whole cluster.
pub const POLICY_CONFIGS: [&str; 5] = [
    POLICY_PATTERN,
    POLICY_EXAMPLE,
    POLICY_DEFAULTS,
    POLICY_BOUNDS,
    POLICY_MODE,
];

/// What can be limited for a tenant.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum TenantLimit {
    Storage,
    Partitions,
    ProduceRate,
    ConsumeRate,
    RequestTime,
    Connections,
    Users,
    Acls,
    Quotas,
    Jobs,
    SchemaBytes,
}

impl TenantLimit {
    pub const ALL: [TenantLimit; 11] = [
        TenantLimit::Storage,
        TenantLimit::Partitions,
        TenantLimit::ProduceRate,
        TenantLimit::ConsumeRate,
        TenantLimit::RequestTime,
        TenantLimit::Connections,
        TenantLimit::Users,
        TenantLimit::Acls,
        TenantLimit::Quotas,
        TenantLimit::Jobs,
        TenantLimit::SchemaBytes,
    ];

    /// The limits that brokers enforce by throttling. Arrays of rates have this order.
    pub const RATES: [TenantLimit; 3] = [
        TenantLimit::ProduceRate,
        TenantLimit::ConsumeRate,
        TenantLimit::RequestTime,
    ];

    pub fn config(self) -> &'static str {
        match self {
            TenantLimit::Storage => "limit.storage.bytes",
            TenantLimit::Partitions => "limit.partitions",
            TenantLimit::ProduceRate => "limit.produce.bytes.per.second",
            TenantLimit::ConsumeRate => "limit.consume.bytes.per.second",
            TenantLimit::RequestTime => "limit.request.percentage",
            TenantLimit::Connections => "limit.connections",
            TenantLimit::Users => "limit.users",
            TenantLimit::Acls => "limit.acls",
            TenantLimit::Quotas => "limit.quotas",
            TenantLimit::Jobs => "limit.jobs",
            TenantLimit::SchemaBytes => "limit.schema.bytes",
        }
    }

    /// Its name as an option of `ottla tenant`, in tables, and in the metrics.
    pub fn name(self) -> &'static str {
        match self {
            TenantLimit::Storage => "storage",
            TenantLimit::Partitions => "partitions",
            TenantLimit::ProduceRate => "produce-rate",
            TenantLimit::ConsumeRate => "consume-rate",
            TenantLimit::RequestTime => "request-percentage",
            TenantLimit::Connections => "connections",
            TenantLimit::Users => "users",
            TenantLimit::Acls => "acls",
            TenantLimit::Quotas => "quotas",
            TenantLimit::Jobs => "jobs",
            TenantLimit::SchemaBytes => "schema-bytes",
        }
    }

    /// Whether it counts bytes, or bytes per second.
    pub fn is_size(self) -> bool {
        matches!(
            self,
            TenantLimit::Storage
                | TenantLimit::ProduceRate
                | TenantLimit::ConsumeRate
                | TenantLimit::SchemaBytes
        )
    }

    /// All brokers hold the metadata in memory, so a tenant's part of it always has a limit. A namespace has only the limits
    /// that are set.
    pub fn default_for_tenants(self) -> Option<u64> {
        match self {
            TenantLimit::Partitions | TenantLimit::Acls => Some(10_000),
            TenantLimit::Users | TenantLimit::Quotas => Some(1000),
            TenantLimit::Jobs => Some(100),
            TenantLimit::SchemaBytes => Some(8 << 20),
            TenantLimit::Storage
            | TenantLimit::ProduceRate
            | TenantLimit::ConsumeRate
            | TenantLimit::RequestTime
            | TenantLimit::Connections => None,
        }
    }
}

/// What a broker knows about the use of a tenant.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub struct TenantStatus {
    /// By [`TenantLimit::name`], in the whole cluster. Storage and rates are missing until the controller has reported them.
    pub used: BTreeMap<String, u64>,
    /// Whether producers are rejected because of the storage limit.
    pub is_full: bool,
    /// What needs attention, such as topics that break a rule.
    pub warnings: Vec<String>,
}

/// The prefix that a tenant or a namespace always has.
pub fn own_prefix(name: &str) -> String {
    format!("{name}.")
}

/// The tenant that a namespace is in; `None` for the name of a tenant.
pub fn parent_of(name: &str) -> Option<&str> {
    name.split_once('.').map(|(tenant, _)| tenant)
}

/// The items of a list in a config.
pub fn list_items(text: &str) -> impl Iterator<Item = &str> {
    text.split(LIST_SEPARATOR)
        .map(str::trim)
        .filter(|it| !it.is_empty())
}

/// A default or a bound as people write it: `retention.ms<=2592000000` becomes `retention.ms<=30d`.
pub fn with_unit(rule: &str) -> String {
    const TIMES: [(char, i64); 4] = [
        ('d', 86_400_000),
        ('h', 3_600_000),
        ('m', 60_000),
        ('s', 1000),
    ];
    const SIZES: [(char, i64); 4] = [
        ('T', 1 << 40),
        ('G', 1 << 30),
        ('M', 1 << 20),
        ('K', 1 << 10),
    ];
    let shortened = rule.split_once('=').and_then(|(left, value)| {
        let mut words = left.trim_end_matches(['<', '>', ' ']).split('.');
        let units = match words.clone().next_back() {
            Some("ms") => TIMES,
            _ if words.any(|it| it == "bytes") => SIZES,
            _ => return None,
        };
        let number = value.trim().parse::<i64>().ok().filter(|it| *it > 0)?;
        let (unit, factor) = units.into_iter().find(|it| number % it.1 == 0)?;
        Some(format!("{left}={}{unit}", number / factor))
    });
    shortened.unwrap_or_else(|| rule.to_owned())
}
