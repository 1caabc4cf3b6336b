//! The keys of the configurations of jobs, which are groups.

use ottla_protocol::jobs::{PAUSED, SKIP};

use super::ConfigType;
use super::group_table::{GroupKey, GroupValueRule};

/// Ordered by name.
pub(super) const JOB_KEYS: &[GroupKey] = &[
    GroupKey {
        name: PAUSED,
        kind: ConfigType::Boolean,
        setting: None,
        default: "false",
        min: None,
        max: None,
        rule: GroupValueRule::ByType,
        is_internal: true,
        documentation: "Whether the job that uses this group is paused. Its records keep waiting meanwhile.",
    },
    GroupKey {
        name: SKIP,
        kind: ConfigType::List,
        setting: None,
        default: "",
        min: None,
        max: None,
        rule: GroupValueRule::PartitionOffsets,
        is_internal: true,
        documentation: "The records that the job drops if their target rejects them, as a list of partition:offset pairs.",
    },
];
