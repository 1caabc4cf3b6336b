//! The names of the topic configs that make a topic grow, and the status that brokers report for such a topic.

use std::fmt;

use serde::{Deserialize, Serialize};

/// All configs of growth begin with this.
pub const GROWTH_PREFIX: &str = "ottla.partitions.";
pub const PARTITIONS_MAX: &str = "ottla.partitions.max";
pub const TARGET_RATE: &str = "ottla.partitions.target.bytes.per.second";
pub const TARGET_WINDOW: &str = "ottla.partitions.target.window.ms";
pub const QUIET_TIME: &str = "ottla.partitions.quiet.ms";
pub const GRACE_TIME: &str = "ottla.partitions.grace.ms";
pub const HOLD_MAX: &str = "ottla.partitions.hold.max.ms";
/// The number of partitions that a client has asked for. The controller removes it when no further doubling fits.
pub const REQUESTED_PARTITIONS: &str = "ottla.partitions.requested";
/// The partitions that consumers cannot read yet. Only the controller changes it.
pub const HELD_PARTITIONS: &str = "ottla.partitions.held";
/// DescribeConfigs returns a [`GrowthStatus`] as JSON under this name, if the request names it.
pub const GROWTH_STATUS: &str = "ottla.partitions.status";

/// Whether a topic config describes a doubling that is requested or under way. Such configs are not copied to other topics.
pub fn is_growth_state(name: &str) -> bool {
    name == REQUESTED_PARTITIONS || name == HELD_PARTITIONS
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum GrowthState {
    /// The topic has enough partitions.
    #[default]
    Steady,
    /// The load is above the target, but has not been for long enough.
    Busy,
    /// The topic should grow, and the controller does not have all the facts yet.
    Waiting,
    /// The topic does not grow, or would not.
    Blocked,
    /// New partitions are held.
    Holding,
}

impl GrowthState {
    pub fn name(self) -> &'static str {
        match self {
            GrowthState::Steady => "steady",
            GrowthState::Busy => "busy",
            GrowthState::Waiting => "waiting",
            GrowthState::Blocked => "blocked",
            GrowthState::Holding => "holding",
        }
    }
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub struct GrowthStatus {
    pub state: GrowthState,
    /// One word for the reason, for metrics and scripts.
    pub cause: Option<String>,
    pub reason: Option<String>,
    /// The group that the reason speaks of. Only clients that may describe the group are told.
    pub group: Option<String>,
    pub held_partitions: Vec<i32>,
    /// The request that the controller knew of when it found this status.
    pub requested_partitions: Option<usize>,
}

impl GrowthStatus {
    /// The reason with its group.
    pub fn explanation(&self) -> Option<String> {
        let reason = self.reason.as_ref()?;
        Some(match &self.group {
            Some(group) => format!("{reason} (the group is {group:?})"),
            None => reason.clone(),
        })
    }
}

impl fmt::Display for GrowthStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.state.name())?;
        match self.held_partitions.len() {
            0 => {}
            1 => f.write_str(" 1 new partition")?,
            count => write!(f, " {count} new partitions")?,
        }
        self.explanation()
            .map_or(Ok(()), |it| write!(f, ", because {it}"))
    }
}
