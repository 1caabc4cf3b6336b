//! Why a link cannot copy something now. The texts appear in `ottla link describe`.

use std::fmt::Display;

use ottla_client::ClientError;
use ottla_client::text::escape::escaped;
use ottla_metadata::operations::MetadataError;
use ottla_protocol::ErrorCode;

const MESSAGE_CHARACTERS_MAX: usize = 300;

#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum LinkError {
    #[error("cannot read from the source: {0}")]
    Source(String),
    #[error(
        "{servers} leads to cluster {found}, but the source is cluster {expected}: run `ottla link alter --source` with the right address"
    )]
    OtherCluster {
        servers: String,
        found: String,
        expected: String,
    },
    #[error("the link's config {0} is not supported: remove it")]
    UnsupportedConfig(String),
    /// A config of the link, or something that the source has sent.
    #[error("{0}")]
    Invalid(String),
    #[error(
        "the source's topic has been deleted; this mirror keeps its records until it is set aside, promoted or deleted"
    )]
    TopicDeleted,
    #[error("the source's topic has no such partition")]
    NoSuchPartition,
    #[error("it has no leader in the source")]
    NoLeader,
    #[error("the source does not report its first offset")]
    NoFirstOffset,
    #[error(
        "it has records of its own, and the source's topic has not been promoted from them; if a switchover was interrupted, run it again"
    )]
    OwnRecords,
    #[error("the source does not know the leader epoch of the last copied record")]
    UnknownEpoch,
    #[error("it is being stopped")]
    Stopping,
    #[error("cannot write to the mirror: {0}")]
    Mirror(String),
    #[error("{0}")]
    Request(#[from] ClientError),
    /// The controller has rejected a change.
    #[error("{0}")]
    Rejected(String),
    #[error("the controller cannot store the change ({})", .0.name())]
    Controller(ErrorCode),
    #[error("they take more than {0} bytes")]
    TooLarge(usize),
    #[error("it has taken more than {0} s")]
    TimedOut(u64),
    #[error("partition {0} is not ready; see `ottla link describe`")]
    NotReady(String),
}

impl From<MetadataError> for LinkError {
    fn from(error: MetadataError) -> LinkError {
        LinkError::Rejected(error.message)
    }
}

pub(crate) fn cannot_read(error: impl Display) -> LinkError {
    LinkError::Source(error.to_string())
}

pub(crate) fn invalid(error: impl Display) -> LinkError {
    LinkError::Invalid(error.to_string())
}

/// The text can come from the source, and goes to logs and reports.
pub(crate) fn message(text: impl Display) -> String {
    escaped(&text.to_string())
        .chars()
        .take(MESSAGE_CHARACTERS_MAX)
        .collect()
}
