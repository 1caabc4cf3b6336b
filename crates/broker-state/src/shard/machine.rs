//! What a state machine has to provide to run on a partition, and who observes its state.

use std::future::Future;
use std::sync::Arc;

use ottla_platform::memory::MemoryCharge;
use ottla_protocol::ProducerEpoch;
use ottla_protocol::records::{Batch, EndTransactionMarker, RecordBytes, SnapshotControl};
use ottla_statemachine::{Offset, Replay, StateMachine};
use ottla_storage::Log;
use parking_lot::Mutex;

use super::log::ShardLogError;

/// What kind of batch the records of a step are written as. It is the same for all records of a step.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum BatchKind {
    /// A batch outside of transactions.
    #[default]
    Plain,
    /// Part of a transaction.
    Transaction {
        producer_id: i64,
        producer_epoch: ProducerEpoch,
    },
    /// The marker that ends a transaction: the only record of its step.
    EndTransaction {
        producer_id: i64,
        producer_epoch: ProducerEpoch,
        marker: EndTransactionMarker,
    },
    /// A control batch with one record of a snapshot.
    Snapshot,
}

impl BatchKind {
    /// The kind of a batch; `None` for a control batch that concerns no state machine.
    pub(super) fn of(batch: &Batch) -> Option<BatchKind> {
        let header = &batch.header;
        let (producer_id, producer_epoch) = (header.producer_id, header.producer_epoch);
        if SnapshotControl::of(batch).is_some() {
            return Some(BatchKind::Snapshot);
        }
        if header.attributes.is_control() {
            let marker = EndTransactionMarker::read(batch)?;
            return Some(BatchKind::EndTransaction {
                producer_id,
                producer_epoch,
                marker,
            });
        }
        Some(if header.attributes.is_transactional() {
            BatchKind::Transaction {
                producer_id,
                producer_epoch,
            }
        } else {
            BatchKind::Plain
        })
    }
}

/// Why this version cannot decode a record.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct UndecodableRecord(pub String);

/// A state machine whose records can be written to a partition and read back.
pub trait LoggedStateMachine:
    StateMachine<
        State: Send + Sync,
        VolatileState: Send,
        Input: Send,
        Record: Send,
        Reply: Send,
        TimerKey: Send,
    > + 'static
{
    /// Whether the beginning of its log is deleted, once the rest alone results in the same state.
    const IS_PRUNED: bool = false;

    /// Whether its log contains snapshots, and may begin with one.
    const HAS_SNAPSHOTS: bool = false;

    /// The state in the newest snapshot that is complete below `end`, from which a replay can continue. Blocks.
    ///
    /// # Errors
    /// The log cannot be read.
    fn read_snapshot(_log: &Log, _end: Offset) -> Result<Option<Replay<Self>>, ShardLogError> {
        Ok(None)
    }

    /// How much of the state counts against a limit on memory.
    fn charged_bytes(_state: &Self::State) -> usize {
        0
    }

    /// The kind of batch that a record belongs in.
    fn batch_kind(_record: &Self::Record) -> BatchKind {
        BatchKind::Plain
    }

    /// The record as the state machine sees it, given its kind of batch; for a batch without records, what the batch
    /// itself means. `None` if this machine ignores it.
    fn record_in_batch(record: Option<Self::Record>, envelope: BatchKind) -> Option<Self::Record> {
        record.filter(|_| envelope == BatchKind::Plain)
    }

    /// Encodes a record. The end of a transaction has no bytes.
    fn encode(record: &Self::Record) -> RecordBytes;

    /// Decodes a record; `None` if this machine does not keep records of its kind.
    ///
    /// # Errors
    /// The log cannot be replayed beyond this record.
    fn decode(
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<Option<Self::Record>, UndecodableRecord>;
}

/// Gives a machine what it depends on in the cluster metadata. It is called before each step with the end offset of
/// the metadata that the machine has been told, which it updates; it returns an input if there is newer metadata.
pub type MetadataFeed<M> =
    Arc<dyn Fn(&mut Option<Offset>) -> Option<<M as StateMachine>::Input> + Send + Sync>;

/// Receives each committed state, before the replies that depend on it are sent.
pub trait StateObserver<M: LoggedStateMachine>: Send + Sync + 'static {
    /// What is kept of the state after a step until the step is committed.
    type Snapshot: Send;

    /// Copies what [`StateObserver::on_commit`] will need.
    fn snapshot(&self, hard: &M::State) -> Self::Snapshot;

    /// The log is committed up to `end`, the offset at which the mark was taken.
    fn on_commit(&self, mark: Self::Snapshot, end: Offset) -> impl Future<Output = ()> + Send;
}

/// Charges the memory of a state to an account, for as long as its shard runs.
impl<M: LoggedStateMachine> StateObserver<M> for Mutex<MemoryCharge> {
    type Snapshot = ();

    fn snapshot(&self, state: &M::State) {
        self.lock().set(M::charged_bytes(state));
    }

    async fn on_commit(&self, (): (), _: Offset) {}
}
