//! Why a step of a job has failed, and whether that can pass without anyone's help.

use std::io;

use ottla_client::consumer::LookupError;
use ottla_client::{ClientError, TopicPartition};
use ottla_job_rules::function::resume::StateConflict;
use ottla_protocol::extensions::jobs::KeptPosition;
use ottla_protocol::{ErrorCode, Offset};

use crate::function::WorkerError;

/// The job starts again at its committed position after any of these.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JobError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("{0}")]
    Worker(WorkerError),
    #[error("{partition} cannot be read: {reason}")]
    Unreadable {
        partition: TopicPartition,
        reason: String,
    },
    #[error("{0} cannot be read at offset {1}")]
    NoRecords(TopicPartition, Offset),
    #[error("{0} has no leader")]
    NoLeader(TopicPartition),
    #[error("the leader of {0} has changed")]
    LeaderChanged(TopicPartition),
    #[error("the leader of {0} cannot reach a majority of its replicas")]
    NoMajority(TopicPartition),
    #[error("the newest records of {0} are not being committed")]
    NotCommitted(TopicPartition),
    #[error("the controller does not respond, so a schema cannot be looked up")]
    NoController,
    #[error("the broker is stopping")]
    Stopping,
    #[error("the leader of {0} takes due records for future ones: correct that broker's clock")]
    ClockBehind(TopicPartition),
    #[error("{user} does not have permission to read {schema}")]
    SchemaDenied { user: String, schema: String },
    #[error("{0}")]
    InvalidFilter(String),
    #[error("topic {0} does not exist: create it, or update the function")]
    NoTarget(String),
    #[error(
        "the offset of group {0} has unknown metadata: pause the job, and reset or delete its offsets"
    )]
    UnknownPosition(String),
    #[error("the state in {0} cannot be looked up: {1}")]
    NoState(TopicPartition, Box<LookupError>),
    #[error(
        "the keys in {0} do not fit those that the function has seen in its source: run `ottla function rebuild`"
    )]
    OtherKeys(TopicPartition),
    #[error(
        "{0} has the results of an earlier program for the records before offset {1}, and a stateful function would count them \
         twice: run that program until the function has passed the offset, or trim the topic and rebuild the stateful function"
    )]
    OtherResults(TopicPartition, Offset),
    #[error(
        "{0} has the result of a record at offset {1} that the job's source does not have, as after a failover or a restore. If \
         the lost records are sent again, a stateful function counts them twice: continue with `ottla job resume --accept-repeats`, \
         or trim the target, reset the job's offsets and rebuild the stateful function"
    )]
    LostRecords(TopicPartition, Offset),
    #[error(
        "{0} has more copies of the job's pending records than the job can leave out, and a stateful function would count them \
         twice: continue with `ottla job resume --accept-repeats`, or trim the target and rebuild the stateful function"
    )]
    TooManyCopies(TopicPartition),
    #[error("topic {0} has been created again")]
    NewTarget(String),
    #[error(
        "the state in {target} cannot be trusted, because {conflict}: compute it again with `ottla function rebuild`, or keep it \
         with `ottla function keep-state`"
    )]
    DoubtfulState {
        target: TopicPartition,
        conflict: StateConflict,
        kept_position: Box<KeptPosition>,
    },
}

impl JobError {
    /// Whether it lasts until someone changes something. Other errors are expected during a failover.
    pub(crate) fn is_lasting(&self) -> bool {
        match self {
            JobError::Client(error) => matches!(
                error.code(),
                Some(ErrorCode::TopicAuthorizationFailed | ErrorCode::PolicyViolation)
            ),
            JobError::Worker(error) => matches!(error, WorkerError::Invalid(_)),
            JobError::SchemaDenied { .. }
            | JobError::InvalidFilter(_)
            | JobError::NoTarget(_)
            | JobError::OtherKeys(_)
            | JobError::OtherResults(..)
            | JobError::LostRecords(..)
            | JobError::TooManyCopies(_)
            | JobError::DoubtfulState { .. }
            | JobError::UnknownPosition(_) => true,
            JobError::Io(_)
            | JobError::Unreadable { .. }
            | JobError::NoRecords(..)
            | JobError::NoState(..)
            | JobError::NewTarget(_)
            | JobError::NoLeader(_)
            | JobError::LeaderChanged(_)
            | JobError::NoMajority(_)
            | JobError::NotCommitted(_)
            | JobError::NoController
            | JobError::Stopping
            | JobError::ClockBehind(_) => false,
        }
    }

    pub(crate) fn unreadable(
        partition: &TopicPartition,
        reason: &dyn std::fmt::Display,
    ) -> JobError {
        JobError::Unreadable {
            partition: partition.clone(),
            reason: reason.to_string(),
        }
    }
}
