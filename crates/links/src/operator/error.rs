//! Why a command for a link has failed.

use ottla_client::ClientError;

#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
    #[error(transparent)]
    Request(#[from] ClientError),
    #[error(
        "this cluster does not support links: connect to an Ottla cluster of a release that has them"
    )]
    NoLinks,
    #[error("link {0} does not exist: run `ottla link list` to see all links")]
    UnknownLink(String),
    #[error("link {link} has no mirror {pattern}")]
    UnknownMirror { link: String, pattern: String },
    #[error("link {0} is paused: run `ottla link resume {0}`")]
    Paused(String),
    #[error(
        "{0}; use `ottla link rejoin` to let it follow the source again, or `ottla link failover` to keep it as it is"
    )]
    Stopped(String),
    #[error("timed out: {0}")]
    TimedOut(String),
    #[error("{0}")]
    SourceUnreadable(String),
    #[error("a link with a prefix cannot be switched over")]
    HasPrefix,
    #[error(
        "the source has no link to this cluster: create one there with `ottla link create --primary`"
    )]
    NoLinkBack,
    #[error(
        "a broker of one of the clusters runs an older release: upgrade both clusters before a switchover"
    )]
    OlderRelease,
    #[error(
        "another command has taken over the switchover: run `ottla link describe` to see which cluster is the primary"
    )]
    TakenOver,
    /// A switchover has failed, and could be neither completed nor undone.
    #[error(
        "{0}; the switchover has not ended, so it may be that neither cluster accepts writes: repeat the command when both respond, or run `ottla link failover` on one of them if the other is lost"
    )]
    Unfinished(Box<OperatorError>),
    #[error(
        "there is nothing to rejoin, because the other cluster has promoted no topic of this one"
    )]
    NothingToRejoin,
    /// Each text says what differs, and what to do.
    #[error("the clusters differ: {}", .0.join("; "))]
    Differences(Vec<String>),
    #[error("{}", .0.join("; "))]
    Rejected(Vec<String>),
}
