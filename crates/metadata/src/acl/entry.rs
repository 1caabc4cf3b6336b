//! One ACL. The codes are those of Kafka's requests and records.

use serde::{Deserialize, Serialize};

use super::host::AclHost;

/// Declares an enum with Kafka's codes and names.
macro_rules! coded {
    ($(#[$meta:meta])* $name:ident { $($variant:ident = $code:literal, $text:literal;)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize)]
        #[repr(i8)]
        pub enum $name { $($variant = $code,)+ }

        impl $name {
            pub const ALL: &'static [$name] = &[$($name::$variant,)+];

            pub const fn code(self) -> i8 {
                self as i8
            }

            /// `None` for codes that are unknown, or have a meaning only in filters.
            pub const fn from_code(code: i8) -> Option<$name> {
                match code {
                    $($code => Some($name::$variant),)+
                    _ => None,
                }
            }

            /// The name in Kafka's tools and messages.
            pub const fn name(self) -> &'static str {
                match self {
                    $($name::$variant => $text,)+
                }
            }
        }
    };
}

coded! {
    ResourceType {
        Topic = 2, "TOPIC";
        Group = 3, "GROUP";
        Cluster = 4, "CLUSTER";
        TransactionalId = 5, "TRANSACTIONAL_ID";
        DelegationToken = 6, "DELEGATION_TOKEN";
        User = 7, "USER";
    }
}

coded! {
    PatternType {
        Literal = 3, "LITERAL";
        Prefixed = 4, "PREFIXED";
    }
}

coded! {
    Operation {
        All = 2, "ALL";
        Read = 3, "READ";
        Write = 4, "WRITE";
        Create = 5, "CREATE";
        Delete = 6, "DELETE";
        Alter = 7, "ALTER";
        Describe = 8, "DESCRIBE";
        ClusterAction = 9, "CLUSTER_ACTION";
        DescribeConfigs = 10, "DESCRIBE_CONFIGS";
        AlterConfigs = 11, "ALTER_CONFIGS";
        IdempotentWrite = 12, "IDEMPOTENT_WRITE";
        CreateTokens = 13, "CREATE_TOKENS";
        DescribeTokens = 14, "DESCRIBE_TOKENS";
        TwoPhaseCommit = 15, "TWO_PHASE_COMMIT";
    }
}

coded! {
    Permission {
        Deny = 2, "DENY";
        Allow = 3, "ALLOW";
    }
}

/// The name that stands for all resources of a type, in a literal pattern.
pub const ANY_NAME: &str = "*";
/// The ACLs of a schema subject are those of a topic whose name is this and the subject's name.
pub const SUBJECT_PREFIX: &str = "subject:";

/// The principal that stands for all.
pub const EVERYBODY: &str = "User:*";

/// The name of the only resource of its type.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// Says who may, or may not, do something with some resources.
#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize)]
pub struct AclEntry {
    pub resource_type: ResourceType,
    pub pattern_type: PatternType,
    /// The name or its beginning; `*` in a literal pattern stands for all.
    pub resource_name: String,
    /// For example `User:alice`; `User:*` is everybody.
    pub principal: String,
    pub host: AclHost,
    pub operation: Operation,
    pub permission: Permission,
}

impl ResourceType {
    /// Those that brokers ask about for such a resource, as in Kafka.
    pub fn operations(self) -> &'static [Operation] {
        use Operation::*;
        match self {
            ResourceType::Topic => &[
                Read,
                Write,
                Create,
                Describe,
                Delete,
                Alter,
                DescribeConfigs,
                AlterConfigs,
            ],
            ResourceType::Group => &[Read, Describe, Delete, DescribeConfigs, AlterConfigs],
            ResourceType::Cluster => &[
                Create,
                ClusterAction,
                DescribeConfigs,
                AlterConfigs,
                IdempotentWrite,
                Alter,
                Describe,
            ],
            ResourceType::TransactionalId => &[Describe, Write, TwoPhaseCommit],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
        }
    }
}

/// The length that the prefix of an ACL must have to cover a resource. A topic prefix such as `sub` covers no subject.
pub(super) fn prefix_length_min(resource_type: ResourceType, name: &str) -> usize {
    let is_subject = resource_type == ResourceType::Topic && name.starts_with(SUBJECT_PREFIX);
    if is_subject { SUBJECT_PREFIX.len() } else { 0 }
}
