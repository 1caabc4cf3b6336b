//! Transactions on this node, as their coordinator and as the leader of partitions that they write to.
//!
//! - [`records`]: encoding of the records in `__transaction_state`;
//! - [`shards`]: the state machines of the partitions of that topic that are open here;
//! - [`coordinator`]: requests to the coordinator of a transaction;
//! - [`verification`]: verifies that a partition is part of a transaction before the first write;
//! - [`producer_connections`]: the connections of transactional producers;
//! - [`markers`]: writes transaction markers to partitions that are led here;
//! - [`marker_sender`]: has markers sent for decided transactions;
//! - [`rpc`]: requests between brokers.

mod coordinator;
mod marker_sender;
mod markers;
mod producer_connections;
mod records;
mod rpc;
mod shards;
mod verification;

pub use coordinator::{
    AddPartitionsInput, EPOCH_PER_TRANSACTION, add_partitions_locally, submit,
    submit_with_producer_id, transaction_version,
};
pub use marker_sender::TransactionMarkerSender;
pub use markers::{MarkerPartition, TransactionMarkers, write_markers};
pub use producer_connections::{ProducerConnections, RequestArrival};
pub use rpc::{PartitionCodes, TransactionService};
pub use shards::{TransactionShards, start};
pub use verification::TransactionVerifier;
pub use verification::{SupportedErrors, TransactionalWrite, offset_commit_error, produce_error};
