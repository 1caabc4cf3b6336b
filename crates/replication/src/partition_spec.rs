//! What is needed to open a replica, and why that can fail.

use std::io;
use std::sync::Arc;

use ottla_platform::disk::is_resource_exhausted;
use ottla_protocol::types::TopicId;
use ottla_storage::{Corruption, LogConfig};

use crate::members::ReplicaKey;

/// What is needed to open a partition's replica.
#[derive(Debug, Clone)]
pub struct PartitionSpec {
    pub topic: Arc<str>,
    pub partition: i32,
    pub topic_id: TopicId,
    /// Group id, issued by the metadata and never reused.
    pub group_id: u64,
    /// The brokers that host a replica, preferred leader first; empty: those recorded in the log or else those
    /// that the group starts with, until its leader sets others.
    pub replicas: Vec<ReplicaKey>,
    /// Whether the replica may start with an empty log.
    pub start: ReplicaStart,
    pub config: LogConfig,
}

/// Whether a replica may start with an empty log, and in which role.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplicaStart {
    /// It was placed in this very directory when the partition was created: it may start empty and
    /// bootstraps the group together with these replicas.
    Created(Vec<ReplicaKey>),
    /// It was placed here later: it may start empty, does not bootstrap the group, and copies everything
    /// from the leader, which has to add it first.
    Added,
    /// It was here before: a missing log is an error, and is never replaced by an empty one.
    Existing,
}

/// Why a partition cannot be opened. Other partitions are not affected.
#[derive(Debug, thiserror::Error)]
pub enum OpenPartitionError {
    #[error(transparent)]
    Log(#[from] ottla_storage::LogOpenError),
    /// The log is missing although it should exist: a wiped or swapped disk.
    #[error(
        "the partition's data is missing from this log directory: check whether the disk was wiped or \
         replaced"
    )]
    Missing,
    /// Acknowledged data is corrupt, and no other replica that can be reached has it. Nothing was changed,
    /// and this replica stays offline.
    #[error("{0}, and it cannot be repaired because no other reachable replica has the data")]
    Corrupt(Corruption),
    /// Several replicas are assigned, but this broker has no peers.
    #[error(
        "the partition has {0} replicas, but this broker runs standalone and cannot replicate to other \
         brokers"
    )]
    NoPeers(usize),
    /// An I/O error while opening.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The first files of a clone or a restored log cannot be made yet.
    #[error("cannot create the cloned or restored partition: {0}")]
    Foundation(String),
    /// The group stopped or did not start.
    #[error("this broker's replica of the partition failed to start: {0}")]
    Raft(String),
}

impl OpenPartitionError {
    /// Whether opening may succeed later: when there is space on the disk, when the previous user has
    /// closed the log, or when another replica is available to repair it from.
    pub fn is_retriable(&self) -> bool {
        match self {
            OpenPartitionError::Io(error)
            | OpenPartitionError::Log(ottla_storage::LogOpenError::Io(error)) => {
                is_resource_exhausted(error)
            }
            OpenPartitionError::Log(error) => matches!(error, ottla_storage::LogOpenError::InUse),
            OpenPartitionError::Raft(_)
            | OpenPartitionError::Foundation(_)
            | OpenPartitionError::Corrupt(_) => true,
            OpenPartitionError::Missing | OpenPartitionError::NoPeers(_) => false,
        }
    }
}
