//! Why a topology cannot run. Texts are bounded: they quote what a client sent.

/// The longest text, well below what a string on the wire can hold.
const DETAIL_BYTES_MAX: usize = 4_096;
/// How many topics a summary names.
const SUMMARY_TOPICS_MAX: usize = 3;

/// The message of STREAMS_INVALID_TOPOLOGY.
#[derive(Clone, Debug, Default, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidTopology(pub String);

/// A status in a successful heartbeat: the group waits until the topics change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopologyProblem {
    /// 1: missing source topics; 2: wrong partition counts; 3: missing internal topics.
    pub status: i8,
    pub detail: String,
}

/// What ends the configuration of a topology early.
pub(super) enum TopologyObstacle {
    Invalid(InvalidTopology),
    Problem(TopologyProblem),
}

impl InvalidTopology {
    pub(super) fn new(message: impl Into<String>) -> Self {
        Self(bounded(message.into()))
    }
}

impl TopologyProblem {
    pub(super) fn missing_sources<'a>(topics: impl ExactSizeIterator<Item = &'a str>) -> Self {
        Self::new(1, format!("Source topics {} are missing.", summary(topics)))
    }

    pub(super) fn wrong_partition_counts(detail: String) -> Self {
        Self::new(2, detail)
    }

    pub(super) fn missing_internal<'a>(topics: impl ExactSizeIterator<Item = &'a str>) -> Self {
        Self::new(
            3,
            format!("Internal topics are missing: {}", summary(topics)),
        )
    }

    fn new(status: i8, detail: String) -> Self {
        let detail = bounded(detail);
        Self { status, detail }
    }
}

impl From<InvalidTopology> for TopologyObstacle {
    fn from(invalid: InvalidTopology) -> Self {
        Self::Invalid(invalid)
    }
}

impl From<TopologyProblem> for TopologyObstacle {
    fn from(problem: TopologyProblem) -> Self {
        Self::Problem(problem)
    }
}

fn summary<'a>(topics: impl ExactSizeIterator<Item = &'a str>) -> String {
    let more = topics.len().saturating_sub(SUMMARY_TOPICS_MAX);
    let named: Vec<_> = topics.take(SUMMARY_TOPICS_MAX).collect();
    match more {
        0 => named.join(", "),
        _ => format!("{} and {more} additional topics", named.join(", ")),
    }
}

fn bounded(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(DETAIL_BYTES_MAX));
    text
}
