//! Why a table cannot be written, or one of its files cannot be read.

use ottla_schema::COLUMNS_MAX;
use parquet::errors::ParquetError;

const ADVICE: &str = "choose where to continue with `ottla job resume --from`";

/// A capture waits until someone has corrected the cause.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum TableError {
    #[error(
        "the table would have more than {COLUMNS_MAX} columns: capture the values as bytes instead"
    )]
    TooManyColumns,
    #[error("a capture cannot write the required column {0}: drop it, or make it optional")]
    RequiredColumn(String),
    #[error(
        "a capture can partition a table only by the day or the hour of _timestamp, and the table has no such partition spec"
    )]
    Partitioning,
    #[error(
        "the table's column {0} is not the one that the capture has created: drop the table, and choose where to continue \
         with `ottla job resume --from`"
    )]
    ForeignColumn(String),
    #[error("the table has format version {0}, but a capture writes only version 2")]
    FormatVersion(i32),
    #[error("the table's metadata is too large: expire some of its snapshots")]
    MetadataTooLarge,
    #[error("the table's metadata is invalid: {0}")]
    InvalidMetadata(String),
    #[error("the table property {0} is missing or invalid")]
    InvalidProperty(&'static str),
    #[error("the table at {0} was not created by a capture: choose another name for the job")]
    NotCaptured(String),
    #[error("the table at {0} has the records of another topic: choose another name for the job")]
    OtherTopic(String),
    #[error("the table was last written by cluster {0}: {ADVICE}")]
    OtherCluster(String),
    #[error("{0}: {ADVICE}")]
    Halted(String),
    #[error("the table was rolled back to an earlier snapshot: {ADVICE}")]
    RolledBack,
    #[error("the table has the records of a newer topic with this name: {ADVICE}")]
    NewerTopic,
    #[error("a Parquet file cannot be written: {0}")]
    Parquet(String),
}

/// The caller adds the location of the file.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum FileError {
    #[error("it is not an Avro file")]
    NotAvro,
    #[error("it is truncated or corrupt")]
    Corrupt,
    #[error("it has too many records")]
    TooManyRecords,
    #[error("it has a compression codec other than deflate and zstandard")]
    Codec,
    #[error("its records cannot be decoded: {0}")]
    Undecodable(String),
    #[error("the field {0} is missing or has a wrong type")]
    Field(&'static str),
    #[error("it has fewer or more entries or rows than the table says")]
    Count,
    #[error("its checksum is wrong")]
    Checksum,
    #[error("it has a column that the table lacks, or that has another type there")]
    Column,
}

impl From<ParquetError> for TableError {
    fn from(error: ParquetError) -> TableError {
        TableError::Parquet(error.to_string())
    }
}

impl From<ParquetError> for FileError {
    fn from(error: ParquetError) -> FileError {
        FileError::Undecodable(error.to_string())
    }
}
