//! What only the coordinator knows of a modern group with members. All of it may be
//! lost: a new coordinator starts the sessions anew, and computes or is told the rest again.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_statemachine::Timestamp;

use crate::common::assignment::TaskId;
use crate::common::sessions::MemberSessions;
use crate::record::MemberId;
use crate::topology::ConfiguredTopology;

#[derive(Debug, Default)]
pub(crate) struct ModernVolatile {
    pub(crate) sessions: MemberSessions,
    /// The version of the topic catalog with which the metadata hash was last compared.
    pub(crate) checked_topics: Option<u64>,
    pub(crate) patterns: PatternRefresh,
    pub(crate) streams: StreamsVolatile,
    /// The state epoch of a share group's last initialization, and when it was handed out, until its result.
    pub(crate) initialization: Option<(i32, Timestamp)>,
}

/// When the regular expressions of a consumer group were matched against the topics.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PatternRefresh {
    /// When the last job was handed out.
    pub(crate) asked_at: Option<Timestamp>,
    /// When the job of the last result was handed out.
    pub(crate) answered: Option<Timestamp>,
    /// How many topics the catalog of that job had seen created.
    pub(crate) created_count: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct StreamsVolatile {
    /// The topology with its partition counts, for the group's metadata hash.
    pub(crate) configured: Option<Arc<ConfiguredTopology>>,
    /// The end of the initial rebalance delay.
    pub(crate) delayed_until: Option<Timestamp>,
    /// The member that asked all to shut down.
    pub(crate) shutdown_by: Option<MemberId>,
    /// Changes when an endpoint or its tasks do.
    pub(crate) endpoint_epoch: i32,
    pub(crate) task_offsets: BTreeMap<MemberId, ReportedOffsets>,
}

/// How far the local state of a member's tasks is, and how far their changelogs are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReportedOffsets {
    pub offsets: Arc<BTreeMap<TaskId, i64>>,
    pub end_offsets: Arc<BTreeMap<TaskId, i64>>,
}
