//! The list of all extensions, with the message that carries each and the permission that it requires.
//!
//! No further change may travel in a request that describes or lists. Proxies, audit rules and people all assume that
//! such a request only reads. The store command is the one exception, because it has been released.
//!
//! The broker's handlers enforce the permissions, and this list only states them. A test compares it with the table in
//! `docs/internals/protocol-extensions.md`.

use super::backlog_report::BACKLOG_REPORT_TAG;
use super::connection_report::CONNECTION_REPORT_TAG;
use super::delay_report::DELAY_REPORT_TAG;
use super::disk_report::DISK_REPORT_TAG;
use super::growth::GROWTH_STATUS;
use super::job_definition::{TABLE_VIEW, WORKER_LOG};
use super::jobs::STATUS_PREFIX;
use super::lag::LAG_AGE_TAG;
use super::links::{
    LINK_RESOURCE, PARTITION_STATUS_PREFIX, REPORT, SCHEMAS_TAG, SET_ASIDE_TAG, SWITCHOVER_STATUS,
    TOPIC_STATUS_PREFIX,
};
use super::lookup::LOOKUP_TAG;
use super::memory_report::MEMORY_REPORT_TAG;
use super::network_report::NETWORK_REPORT_TAG;
use super::placement::PLACEMENT_TAG;
use super::recovery::RECOVERY_TAG;
use super::store_command::STORE_COMMAND_TAG;
use super::store_report::STORE_REPORT_TAG;
use super::tenants::{STATUS, TENANT_RESOURCE, TOPIC_DEFAULTS};
use super::traffic_report::TRAFFIC_REPORT_TAG;
use crate::api::ApiKey;

/// One use of a Kafka API that Kafka does not define.
#[derive(Clone, Copy, Debug)]
pub struct Extension {
    pub purpose: &'static str,
    pub apis: &'static [ApiKey],
    pub direction: Direction,
    pub carrier: Carrier,
    pub permission: &'static str,
}

/// Which messages have the contents.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Direction {
    /// The request only says what it wants to read.
    Response,
    /// The request has a change.
    Request,
    /// The request has a command, which can be a change, and the response has its result.
    Both,
}

/// The place of an extension in a message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Carrier {
    /// A tagged field with this tag.
    Tag(i32),
    /// A config resource of this type.
    ResourceType(i8),
    /// A read-only config. Its name is `name`, followed by a value for the placeholder `suffix` if that is not empty.
    Config {
        resource: &'static str,
        name: &'static str,
        suffix: &'static str,
    },
}

const READS_CONFIGS: &[ApiKey] = &[ApiKey::DescribeConfigs, ApiKey::ListConfigResources];
const CHANGES_CONFIGS: &[ApiKey] = &[ApiKey::AlterConfigs, ApiKey::IncrementalAlterConfigs];

pub const EXTENSIONS: &[Extension] = &[
    Extension {
        purpose: "The topics that a link has set aside",
        apis: &[ApiKey::Metadata],
        direction: Direction::Response,
        carrier: Carrier::Tag(SET_ASIDE_TAG),
        permission: "DESCRIBE on each topic",
    },
    report(
        "The client connections of a broker",
        &[ApiKey::DescribeCluster],
        CONNECTION_REPORT_TAG,
    ),
    Extension {
        purpose: "The schemas that a link copies",
        apis: &[ApiKey::DescribeCluster],
        direction: Direction::Response,
        carrier: Carrier::Tag(SCHEMAS_TAG),
        permission: "Permission to read every subject",
    },
    report(
        "The traffic of a broker's partitions and clients",
        &[ApiKey::DescribeCluster],
        TRAFFIC_REPORT_TAG,
    ),
    Extension {
        purpose: "The age of unread records",
        apis: &[ApiKey::DescribeCluster],
        direction: Direction::Response,
        carrier: Carrier::Tag(LAG_AGE_TAG),
        permission: "READ on each topic",
    },
    report(
        "The status of the object store, its backups and restores",
        &[ApiKey::DescribeLogDirs],
        STORE_REPORT_TAG,
    ),
    report(
        "The problem of a disk",
        &[ApiKey::DescribeLogDirs],
        DISK_REPORT_TAG,
    ),
    report(
        "The parts of the memory budget that are short",
        &[ApiKey::DescribeLogDirs],
        MEMORY_REPORT_TAG,
    ),
    Extension {
        purpose: "The commands of `ottla store`",
        apis: &[ApiKey::DescribeLogDirs],
        direction: Direction::Both,
        carrier: Carrier::Tag(STORE_COMMAND_TAG),
        permission: "ALTER on the cluster, even for a command that only reads",
    },
    report(
        "The delays between brokers",
        &[ApiKey::DescribeLogDirs],
        DELAY_REPORT_TAG,
    ),
    report(
        "The broken connections between brokers",
        &[ApiKey::DescribeLogDirs],
        NETWORK_REPORT_TAG,
    ),
    report(
        "The progress of moves, and the groups that have lost records",
        &[ApiKey::DescribeLogDirs],
        BACKLOG_REPORT_TAG,
    ),
    Extension {
        purpose: "Whether the balancer may move a partition again",
        apis: &[ApiKey::AlterPartitionReassignments],
        direction: Direction::Request,
        carrier: Carrier::Tag(PLACEMENT_TAG),
        permission: "ALTER on the cluster",
    },
    report(
        "Witnesses, and the moves of the balancer",
        &[ApiKey::ListPartitionReassignments],
        PLACEMENT_TAG,
    ),
    report(
        "The status of disaster recovery",
        &[ApiKey::ListPartitionReassignments],
        RECOVERY_TAG,
    ),
    Extension {
        purpose: "The records of a key, and the status of a key index",
        apis: &[ApiKey::Fetch],
        direction: Direction::Response,
        carrier: Carrier::Tag(LOOKUP_TAG),
        permission: "READ on the topic",
    },
    Extension {
        purpose: "The configs of links",
        apis: READS_CONFIGS,
        direction: Direction::Response,
        carrier: Carrier::ResourceType(LINK_RESOURCE),
        permission: ON_CLUSTER,
    },
    Extension {
        purpose: "A change of a link",
        apis: CHANGES_CONFIGS,
        direction: Direction::Request,
        carrier: Carrier::ResourceType(LINK_RESOURCE),
        permission: "ALTER on the cluster",
    },
    Extension {
        purpose: "The configs of tenants",
        apis: READS_CONFIGS,
        direction: Direction::Response,
        carrier: Carrier::ResourceType(TENANT_RESOURCE),
        permission: ON_TENANT,
    },
    Extension {
        purpose: "A change of a tenant",
        apis: CHANGES_CONFIGS,
        direction: Direction::Request,
        carrier: Carrier::ResourceType(TENANT_RESOURCE),
        permission: "ALTER on the cluster. The admin of a tenant can change its namespaces.",
    },
    config("The status of a link", ("link", REPORT, ""), ON_CLUSTER),
    config(
        "A link's part in a switchover",
        ("link", SWITCHOVER_STATUS, ""),
        ON_CLUSTER,
    ),
    config(
        "The status of a link's topic",
        ("link", TOPIC_STATUS_PREFIX, "TOPIC"),
        ON_CLUSTER,
    ),
    config(
        "The status of a mirror's partition",
        ("link", PARTITION_STATUS_PREFIX, "TOPIC-PARTITION"),
        ON_CLUSTER,
    ),
    config(
        "What a tenant uses of its limits",
        ("tenant", STATUS, ""),
        ON_TENANT,
    ),
    config(
        "The defaults that rules give to a topic",
        ("topic", TOPIC_DEFAULTS, ""),
        "DESCRIBE_CONFIGS on the topic",
    ),
    config(
        "The status of a topic that grows",
        ("topic", GROWTH_STATUS, ""),
        "DESCRIBE_CONFIGS on the topic. It names a group only with DESCRIBE on that group.",
    ),
    config(
        "The status of a job",
        ("group", STATUS_PREFIX, "PARTITION"),
        "DESCRIBE_CONFIGS on the group. It has the details of an error only with READ on the source topic.",
    ),
    config(
        "The output of a function",
        ("group", WORKER_LOG, ""),
        "DESCRIBE_CONFIGS on the group, and READ on the source topic",
    ),
    config(
        "The columns for the view of a capture",
        ("group", TABLE_VIEW, ""),
        "DESCRIBE_CONFIGS on the group, and READ on the source topic",
    ),
];

const ON_CLUSTER: &str = "DESCRIBE_CONFIGS on the cluster";
const ON_TENANT: &str = "DESCRIBE_CONFIGS on the cluster, or being an admin of the tenant";

const fn report(purpose: &'static str, apis: &'static [ApiKey], tag: i32) -> Extension {
    Extension {
        purpose,
        apis,
        direction: Direction::Response,
        carrier: Carrier::Tag(tag),
        permission: "DESCRIBE on the cluster",
    }
}

const fn config(
    purpose: &'static str,
    (resource, name, suffix): (&'static str, &'static str, &'static str),
    permission: &'static str,
) -> Extension {
    Extension {
        purpose,
        apis: &[ApiKey::DescribeConfigs],
        direction: Direction::Response,
        carrier: Carrier::Config {
            resource,
            name,
            suffix,
        },
        permission,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(extension: &Extension) -> String {
        let apis = Vec::from_iter(extension.apis.iter().map(|it| it.spec().name)).join(", ");
        let direction = match extension.direction {
            Direction::Response => "Response",
            Direction::Request => "Request",
            Direction::Both => "Both",
        };
        let carrier = match extension.carrier {
            Carrier::Tag(tag) => format!("Tag {tag}"),
            Carrier::ResourceType(code) => format!("Resource type {code}"),
            Carrier::Config {
                resource,
                name,
                suffix,
            } => format!("Config `{name}{suffix}` of a {resource}"),
        };
        format!(
            "| {} | {apis} | {direction} | {carrier} | {} |",
            extension.purpose, extension.permission
        )
    }

    #[test]
    fn the_manual_has_the_same_table() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../docs/internals/protocol-extensions.md"
        );
        let page = std::fs::read_to_string(path).unwrap();
        let in_manual = Vec::from_iter(page.lines().filter(|it| it.starts_with("| ")).skip(1));
        let in_code = Vec::from_iter(EXTENSIONS.iter().map(row));
        assert!(
            in_manual == in_code,
            "the table in docs/internals/protocol-extensions.md must have these rows:\n{}",
            in_code.join("\n")
        );
    }

    #[test]
    fn no_two_extensions_have_the_same_place_in_an_api() {
        let mut places = Vec::new();
        for extension in EXTENSIONS {
            for api in extension.apis {
                let place = (api.spec().name, extension.carrier);
                assert!(!places.contains(&place), "{place:?} is used twice");
                places.push(place);
            }
        }
    }

    #[test]
    fn only_the_store_command_changes_something_in_a_request_that_describes() {
        let describes = |api: &ApiKey| {
            let name = api.spec().name;
            name.starts_with("Describe") || name.starts_with("List")
        };
        let changes = EXTENSIONS
            .iter()
            .filter(|it| it.direction != Direction::Response && it.apis.iter().any(describes));
        assert_eq!(
            Vec::from_iter(changes.map(|it| it.carrier)),
            [Carrier::Tag(STORE_COMMAND_TAG)]
        );
    }
}
