//! Share sessions: the partitions that a member fetches from this broker. A session ends with its connection, and
//! the member's locks with it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_share::partition::{LockHolder, StateVersion};
use parking_lot::Mutex;

use super::hosted::HostedSharePartition;
use crate::limits::SHARE_SESSION_PARTITIONS_MAX;
use crate::partitions::PartitionId;

pub const OPENING_EPOCH: i32 = 0;
pub const CLOSING_EPOCH: i32 = -1;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ShareSessionKey {
    pub group_id: Arc<str>,
    pub member_id: Arc<str>,
}

/// What a request says about its session.
pub struct SessionUpdate<'a> {
    pub key: &'a ShareSessionKey,
    pub epoch: i32,
    pub connection_id: u64,
    pub client_id: &'a str,
    pub added: Vec<PartitionId>,
    pub forgotten: Vec<PartitionId>,
}

/// A session, for one request.
pub struct ShareSessionView {
    pub holder: Arc<LockHolder>,
    pub partitions: Arc<[Arc<SessionPartition>]>,
}

pub struct SessionPartition {
    pub id: PartitionId,
    /// The share partition, and the version of it from which on this session gets records.
    pub(super) joined: Mutex<Option<(Arc<HostedSharePartition>, StateVersion)>>,
}

pub(super) struct ShareSession {
    pub(super) holder: Arc<LockHolder>,
    connection_id: u64,
    next_epoch: i32,
    /// Sorted.
    partitions: Arc<[Arc<SessionPartition>]>,
    /// Those that are not fetched any more, but in which the member may still hold locks.
    former: Vec<Arc<HostedSharePartition>>,
}

#[derive(Default)]
pub(super) struct ShareSessions {
    by_key: BTreeMap<ShareSessionKey, ShareSession>,
    by_connection: BTreeSet<(u64, ShareSessionKey)>,
    pub(super) partition_count: usize,
}

impl ShareSessions {
    pub(super) fn count(&self) -> usize {
        self.by_key.len()
    }

    /// A session that is to be closed stays until [`remove`](Self::remove).
    pub(super) fn update(
        &mut self,
        update: SessionUpdate<'_>,
        sessions_max: usize,
    ) -> Result<ShareSessionView, ErrorCode> {
        let key = update.key;
        if self.partition_count + update.added.len() > SHARE_SESSION_PARTITIONS_MAX
            && update
                .added
                .iter()
                .any(|id| self.by_key.get(key).is_none_or(|it| !it.has(id)))
        {
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        if update.epoch == OPENING_EPOCH {
            self.open(&update, sessions_max)?;
        }
        let session = self
            .by_key
            .get_mut(key)
            .ok_or(ErrorCode::ShareSessionNotFound)?;
        if update.epoch != CLOSING_EPOCH {
            if update.epoch != session.next_epoch {
                return Err(ErrorCode::InvalidShareSessionEpoch);
            }
            session.next_epoch = update.epoch.checked_add(1).unwrap_or(1);
            self.partition_count -= session.partitions.len();
            session.change_partitions(update.added, &update.forgotten);
            self.partition_count += session.partitions.len();
        }
        if session.connection_id != update.connection_id {
            self.by_connection
                .remove(&(session.connection_id, key.clone()));
            self.by_connection
                .insert((update.connection_id, key.clone()));
            session.connection_id = update.connection_id;
        }
        Ok(ShareSessionView {
            holder: Arc::clone(&session.holder),
            partitions: Arc::clone(&session.partitions),
        })
    }

    /// The locks of a session that it replaces stay.
    fn open(&mut self, update: &SessionUpdate<'_>, sessions_max: usize) -> Result<(), ErrorCode> {
        let (key, connection_id) = (update.key, update.connection_id);
        let replaced = self.remove(key);
        if replaced.is_none() && self.count() >= sessions_max {
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        let session = ShareSession {
            holder: LockHolder::new(&key.member_id, update.client_id),
            connection_id,
            next_epoch: OPENING_EPOCH,
            partitions: Arc::default(),
            former: replaced.map(|it| it.with_locks()).unwrap_or_default(),
        };
        self.by_key.insert(key.clone(), session);
        self.by_connection.insert((connection_id, key.clone()));
        Ok(())
    }

    pub(super) fn remove(&mut self, key: &ShareSessionKey) -> Option<ShareSession> {
        let session = self.by_key.remove(key)?;
        self.by_connection
            .remove(&(session.connection_id, key.clone()));
        self.partition_count -= session.partitions.len();
        Some(session)
    }

    pub(super) fn remove_connection(&mut self, connection_id: u64) -> Vec<ShareSession> {
        if self.by_key.is_empty() {
            return Vec::new();
        }
        let lowest = ShareSessionKey {
            group_id: Arc::default(),
            member_id: Arc::default(),
        };
        let own = self.by_connection.range((connection_id, lowest)..);
        let keys: Vec<_> = own
            .take_while(|(id, _)| *id == connection_id)
            .cloned()
            .collect();
        keys.iter()
            .filter_map(|(_, key)| self.remove(key))
            .collect()
    }
}

impl ShareSession {
    fn has(&self, id: &PartitionId) -> bool {
        self.partitions.binary_search_by_key(id, |it| it.id).is_ok()
    }

    fn change_partitions(&mut self, added: Vec<PartitionId>, forgotten: &[PartitionId]) {
        if forgotten.is_empty() && added.iter().all(|id| self.has(id)) {
            return;
        }
        self.former = self.with_locks();
        let mut all: BTreeMap<_, _> = self
            .partitions
            .iter()
            .map(|it| (it.id, Arc::clone(it)))
            .collect();
        for id in added {
            let joined = Mutex::default();
            all.entry(id)
                .or_insert_with(|| Arc::new(SessionPartition { id, joined }));
        }
        for id in forgotten {
            all.remove(id);
        }
        self.partitions = all.into_values().collect();
    }

    /// The share partitions in which the member holds locks.
    pub(super) fn with_locks(&self) -> Vec<Arc<HostedSharePartition>> {
        let joined = self
            .partitions
            .iter()
            .filter_map(|it| Some(it.joined.lock().clone()?.0));
        let all = joined.chain(self.former.iter().cloned());
        let held = all.filter(|it| it.is_held_by(&self.holder));
        let held: BTreeMap<_, _> = held
            .map(|it| ((it.key.topic_id, it.key.partition), it))
            .collect();
        held.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::TopicId;

    use super::*;

    #[test]
    fn sessions_beyond_the_limit_on_partitions_are_rejected_until_others_end() {
        let mut sessions = ShareSessions::default();
        let keys = ["a", "b", "c", "d"].map(|it| ShareSessionKey {
            group_id: "g".into(),
            member_id: it.into(),
        });
        let open = |sessions: &mut ShareSessions, key| {
            let partitions = (0..).take(SHARE_SESSION_PARTITIONS_MAX / 2);
            let update = SessionUpdate {
                key,
                epoch: OPENING_EPOCH,
                connection_id: 1,
                client_id: "",
                added: partitions.map(|it| (TopicId::ZERO, it)).collect(),
                forgotten: Vec::new(),
            };
            sessions.update(update, usize::MAX).err()
        };
        let full = Some(ErrorCode::ShareSessionLimitReached);
        let errors = keys.each_ref().map(|it| open(&mut sessions, it));
        assert_eq!(errors, [None, None, full, full]);
        sessions.remove(&keys[0]);
        assert_eq!(open(&mut sessions, &keys[3]), None);
    }
}
