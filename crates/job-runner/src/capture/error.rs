//! Why a capture has to wait. It tries again after each of these.

use std::io;

use ottla_client::consumer::ConsumerError;
use ottla_client::{ClientError, TopicPartition};
use ottla_iceberg::error::{FileError, TableError};

use super::rest::CatalogError;
use crate::failure::JobError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CaptureError {
    #[error(transparent)]
    Job(#[from] JobError),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Fetch(ConsumerError),
    /// An error of the store names the object.
    #[error(transparent)]
    Store(#[from] io::Error),
    #[error(transparent)]
    Table(#[from] TableError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error("{0}")]
    Definition(String),
    #[error("captures are disabled: the operator must set the broker setting ottla.capture.url")]
    Disabled,
    #[error("ottla.capture.url cannot be used: {0}")]
    Url(io::Error),
    #[error(
        "there is no outside catalog: the operator must set the broker setting ottla.capture.catalog.uri"
    )]
    NoCatalog,
    #[error("the object store or the catalog does not respond")]
    NoResponse,
    #[error(
        "the object store ignores conditional writes, so a table without an outside catalog is not safe there"
    )]
    NoConditionalWrites,
    #[error("{0} has files, but no table: remove them, or choose another name for the job")]
    FolderInUse(String),
    #[error(
        "the table refers to {0}, which is not below ottla.capture.url: keep all files of the table below {1}"
    )]
    OutsideStore(String, String),
    #[error(
        "the catalog keeps the table at {0}: its warehouse must be in S3, in Google Cloud Storage or below ottla.capture.url"
    )]
    Elsewhere(String),
    #[error("{0} is invalid: {1}")]
    InvalidFile(String, FileError),
    #[error("{0} does not exist")]
    MissingFile(String),
    #[error("{0} is empty or too large")]
    FileSize(String),
    #[error("{0} was read with different contents")]
    UnstableFile(String),
    #[error("the table does not exist")]
    NoTable,
    #[error("writer 0 has not created the table yet")]
    NotCreatedYet,
    #[error(
        "the table has been dropped: to create it again, choose its start with `ottla job resume --from`"
    )]
    Dropped,
    #[error("the offsets of the table have been replaced")]
    OffsetsReplaced,
    #[error(
        "another program has committed to the table, so the brokers can no longer delete its old rows: give the capture \
         `--retention forever`, and delete them with that program"
    )]
    RetentionImpossible,
    #[error("other writers keep changing the table")]
    Contended,
    #[error("this broker no longer runs the writer")]
    Deposed,
    #[error("the topic has been deleted")]
    TopicDeleted,
    #[error("{0} cannot be read, because its leader does not respond")]
    Stalled(TopicPartition),
    #[error(
        "a record names a schema that link {0} may not have copied yet: run `ottla link describe {0}` to see why"
    )]
    SchemaNotCopied(String),
    #[error("a thread for encoding records cannot start: {0}")]
    NoThread(io::Error),
    #[error("the thread that encodes records has ended")]
    ThreadEnded,
}
