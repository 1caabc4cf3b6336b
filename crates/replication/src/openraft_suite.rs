//! openraft's conformance suite for storage, run on our log and state machine over the simulated disk.
//!
//! The suite starts logs at any index, but our logs start at 0 or at a segment boundary. [`AnyStart`]
//! purges up to the first entry, and hides that from the suite.

use std::io;
use std::path::Path;
use std::sync::Arc;

use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{OptionalSend, StorageError};
use ottla_protocol::LeaderEpoch;
use ottla_storage::{Log, LogConfig, LogId, LogIndex, OnCorruption, PartitionIdentity};
use uuid::Uuid;

use crate::entry::LogEntry;
use crate::log_store::LogStore;
use crate::replica::ReplicaState;
use crate::state_machine::PartitionStateMachine;
use crate::testing::{manual_clock, new_log_dir};
use crate::type_config::TypeConfig;
use crate::types::{RaftLogId, RaftNodeId, Vote, to_raft_log_id};

struct AnyStartLogStore {
    store: LogStore,
    hidden: Option<RaftLogId>,
}

impl RaftLogStorage<TypeConfig> for AnyStartLogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let state = self.store.get_log_state().await?;
        let told = |id: Option<RaftLogId>| id.filter(|_| id != self.hidden);
        Ok(LogState {
            last_purged_log_id: told(state.last_purged_log_id),
            last_log_id: told(state.last_log_id),
        })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.store.get_log_reader().await
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.store.save_vote(vote).await
    }

    async fn append<I>(&mut self, entries: I, done: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<LogEntry> = entries.into_iter().collect();
        let (first, log) = (entries[0].id(), &self.store.0.log);
        if log.state().last.is_none() && first.index > LogIndex(0) {
            let before = LogId {
                term: LeaderEpoch(0),
                index: first.index - 1,
            };
            log.purge_through(before)?;
            self.hidden = Some(to_raft_log_id(before));
        }
        self.store.append(entries, done).await
    }

    async fn truncate_after(&mut self, last: Option<RaftLogId>) -> io::Result<()> {
        self.store.truncate_after(last).await
    }

    async fn purge(&mut self, id: RaftLogId) -> io::Result<()> {
        self.store.purge(id).await
    }
}

struct Builder;

impl StoreBuilder<TypeConfig, AnyStartLogStore, PartitionStateMachine> for Builder {
    async fn build(
        &self,
    ) -> Result<((), AnyStartLogStore, PartitionStateMachine), StorageError<TypeConfig>> {
        let dir = new_log_dir(Path::new("/data"));
        let identity = PartitionIdentity {
            topic_id: Uuid::from_u128(1),
            partition: 0,
            group_id: 1,
        };
        let (log, _) = Log::open(
            &dir,
            "suite-0",
            identity,
            LogConfig::default(),
            OnCorruption::Reject,
        )
        .unwrap();
        let shared = ReplicaState::new(
            RaftNodeId(0),
            Uuid::nil(),
            log,
            manual_clock(),
            Arc::default(),
            Arc::default(),
            Arc::default(),
        )
        .unwrap();
        let machine = PartitionStateMachine::new(shared.clone()).unwrap();
        let store = AnyStartLogStore {
            store: LogStore(Arc::clone(&shared), None),
            hidden: None,
        };
        Ok(((), store, machine))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn openrafts_storage_suite_passes() {
    Suite::test_all(Builder).await.unwrap();
}
