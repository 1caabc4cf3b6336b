//! The replicated state: the result of replaying the log.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::ProducerEpoch;
use ottla_statemachine::Offset;

use crate::config::TransactionConfig;
use crate::record::TransactionRecord;

/// Kafka's `TransactionState`, without the states that are never written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TransactionPhase {
    /// The producer is initialized; there is no transaction.
    Empty,
    /// Partitions have been added.
    Ongoing,
    /// The transaction will be committed; its markers are being written.
    PrepareCommit,
    /// The transaction will be aborted; its markers are being written.
    PrepareAbort,
    /// Committed: all markers are written.
    CompleteCommit,
    /// Aborted: all markers are written.
    CompleteAbort,
}

impl TransactionPhase {
    pub const ALL: [TransactionPhase; 6] = [
        TransactionPhase::Empty,
        TransactionPhase::Ongoing,
        TransactionPhase::PrepareCommit,
        TransactionPhase::PrepareAbort,
        TransactionPhase::CompleteCommit,
        TransactionPhase::CompleteAbort,
    ];

    /// The status in the log.
    pub fn id(self) -> i8 {
        match self {
            TransactionPhase::Empty => 0,
            TransactionPhase::Ongoing => 1,
            TransactionPhase::PrepareCommit => 2,
            TransactionPhase::PrepareAbort => 3,
            TransactionPhase::CompleteCommit => 4,
            TransactionPhase::CompleteAbort => 5,
        }
    }

    /// The name in DescribeTransactions and ListTransactions.
    pub fn name(self) -> &'static str {
        match self {
            TransactionPhase::Empty => "Empty",
            TransactionPhase::Ongoing => "Ongoing",
            TransactionPhase::PrepareCommit => "PrepareCommit",
            TransactionPhase::PrepareAbort => "PrepareAbort",
            TransactionPhase::CompleteCommit => "CompleteCommit",
            TransactionPhase::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether the markers are being written.
    pub fn is_prepared(self) -> bool {
        matches!(
            self,
            TransactionPhase::PrepareCommit | TransactionPhase::PrepareAbort
        )
    }

    /// Whether there is no transaction in progress.
    pub fn is_idle(self) -> bool {
        matches!(
            self,
            TransactionPhase::Empty
                | TransactionPhase::CompleteCommit
                | TransactionPhase::CompleteAbort
        )
    }
}

/// Partitions by topic.
pub type PartitionsByTopic = BTreeMap<String, BTreeSet<i32>>;

/// The state of a transactional id and of its current or last transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionMetadata {
    pub producer_id: i64,
    /// The producer id before the last change; −1 if it is not in the log.
    pub previous_producer_id: i64,
    /// The producer id to use once all markers are written, if the epochs of the current one are
    /// exhausted; else −1.
    pub next_producer_id: i64,
    pub producer_epoch: ProducerEpoch,
    pub timeout_ms: i32,
    pub phase: TransactionPhase,
    /// The partitions that are part of the transaction.
    pub partitions: PartitionsByTopic,
    /// When this was last changed.
    pub updated_ms: i64,
    /// When the transaction started; −1 if it has not.
    pub started_ms: i64,
    /// The `transaction.version` of the client that last changed this.
    pub client_version: i16,
}

impl TransactionMetadata {
    /// A transactional id without any transaction yet.
    pub(crate) fn new(producer_id: i64) -> Self {
        TransactionMetadata {
            producer_id,
            previous_producer_id: -1,
            next_producer_id: -1,
            producer_epoch: ProducerEpoch::NONE,
            timeout_ms: 0,
            phase: TransactionPhase::Empty,
            partitions: PartitionsByTopic::new(),
            updated_ms: -1,
            started_ms: -1,
            client_version: 0,
        }
    }

    /// Whether its producer id cannot get another epoch: the last one is reserved for fencing.
    pub(crate) fn is_producer_epoch_exhausted(&self) -> bool {
        is_epoch_exhausted(self.producer_epoch)
    }

    /// Whether a partition is part of the transaction.
    pub(crate) fn contains_partition(&self, topic: &str, partition: i32) -> bool {
        let partitions = self.partitions.get(topic);
        partitions.is_some_and(|partitions| partitions.contains(&partition))
    }
}

/// Whether a producer gets no epoch after this one.
pub(crate) fn is_epoch_exhausted(epoch: ProducerEpoch) -> bool {
    epoch.next() == ProducerEpoch::MAX
}

/// All transactional ids of one partition of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransactionCoordinatorState {
    config: TransactionConfig,
    transactions: BTreeMap<String, LoggedTransaction>,
    memory_bytes: usize,
}

/// What an idle transactional id takes in this state and in the volatile one, besides its two copies of the text.
const ID_BYTES: usize = 340;

#[derive(Clone, Debug, PartialEq, Eq)]
struct LoggedTransaction {
    transaction: TransactionMetadata,
    /// The offset of its newest record.
    at: Offset,
}

impl TransactionCoordinatorState {
    /// The state of an empty log.
    pub fn new(config: TransactionConfig) -> Self {
        TransactionCoordinatorState {
            config,
            transactions: BTreeMap::new(),
            memory_bytes: 0,
        }
    }

    pub fn config(&self) -> &TransactionConfig {
        &self.config
    }

    /// Applies the record at this offset of the log.
    pub fn apply(&mut self, at: Offset, record: &TransactionRecord) {
        let transactional_id = &record.transactional_id;
        let before = match &record.value {
            Some(value) => {
                let transaction = value.transaction.clone();
                let logged = LoggedTransaction { transaction, at };
                self.transactions.insert(transactional_id.clone(), logged)
            }
            None => self.transactions.remove(transactional_id),
        };
        let bytes = ID_BYTES + 2 * transactional_id.len();
        self.memory_bytes += record.value.as_ref().map_or(0, |_| bytes);
        self.memory_bytes -= before.map_or(0, |_| bytes);
    }

    /// The estimated memory of the transactional ids.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    pub fn get(&self, transactional_id: &str) -> Option<&TransactionMetadata> {
        let logged = self.transactions.get(transactional_id);
        logged.map(|logged| &logged.transaction)
    }

    /// The offset of the newest record of a transactional id; [`Offset::ZERO`] if there is none.
    ///
    /// While a transaction is open, this is greater than every offset that was returned for the
    /// previous transaction; when the transaction is prepared, it is not less than any that was
    /// returned while it was open.
    pub fn last_record_offset(&self, transactional_id: &str) -> Offset {
        let logged = self.transactions.get(transactional_id);
        logged.map_or(Offset::ZERO, |logged| logged.at)
    }

    /// All of them, by transactional id.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &TransactionMetadata)> {
        let all = self.transactions.iter();
        all.map(|(id, logged)| (id.as_str(), &logged.transaction))
    }
}
