//! The state machines of transactional ids on this node: one for each partition of `__transaction_state` that is open
//! here.

use std::sync::Arc;

use ottla_metadata::topic_name::TRANSACTION_STATE;
use ottla_platform::clock::Clock;
use ottla_platform::memory::MemoryAccount;
use ottla_transactions::config::TransactionConfig;
use ottla_transactions::machine::TransactionStateMachine;
use ottla_transactions::state::TransactionCoordinatorState;

use crate::metadata_cache::MetadataCache;
use crate::partitions::ReplicaManager;
use crate::shard::{ShardManager, ShardManagerOptions, ShardManagerTask};

pub type TransactionShards = ShardManager<TransactionStateMachine>;

/// Starts the task that runs the state machines.
pub fn start(
    metadata_cache: Arc<MetadataCache>,
    partitions: Arc<ReplicaManager>,
    clock: Arc<dyn Clock>,
    config: TransactionConfig,
    memory_bytes: usize,
) -> (Arc<TransactionShards>, ShardManagerTask) {
    let options = ShardManagerOptions {
        topic: TRANSACTION_STATE,
        metadata_cache,
        partitions,
        clock,
        initial_state: TransactionCoordinatorState::new(config),
        feed: None,
        memory: MemoryAccount::new(memory_bytes),
    };
    TransactionShards::start(options, |_, _, _| {})
}
