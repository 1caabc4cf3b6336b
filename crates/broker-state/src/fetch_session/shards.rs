//! The fetch sessions of a broker, divided among caches with a lock each, as in Kafka.
//!
//! A session's ID modulo the number of caches tells which one has it. New sessions go to each in turn.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use ottla_protocol::TopicId;
use parking_lot::Mutex;

use super::cache::{
    FetchContext, FetchSessionCache, FetchSessionRequest, FetchSessionResponse, StartedFetch,
};
use super::session::{FetchTarget, PartitionStatus};

pub struct FetchSessions {
    shards: Box<[Mutex<FetchSessionCache>]>,
    turns: AtomicUsize,
}

impl FetchSessions {
    pub fn new(sessions_max: usize, lanes: usize) -> FetchSessions {
        let count = lanes.min(sessions_max).max(1);
        let shard = |number| Mutex::new(FetchSessionCache::new((sessions_max + number) / count));
        FetchSessions {
            shards: (0..count).map(shard).collect(),
            turns: AtomicUsize::new(0),
        }
    }

    fn shard_of(&self, session_id: i32) -> usize {
        session_id.unsigned_abs() as usize % self.shards.len()
    }

    /// See [`FetchSessionCache::begin`].
    pub fn begin(
        &self,
        request: FetchSessionRequest,
        now_ms: i64,
        name_of: impl Fn(TopicId) -> Option<Arc<str>>,
    ) -> StartedFetch {
        let shard = &self.shards[self.shard_of(request.session_id)];
        shard.lock().begin(request, now_ms, name_of)
    }

    /// See [`FetchSessionCache::finish`].
    pub fn finish(
        &self,
        context: FetchContext,
        told: &[(FetchTarget, PartitionStatus)],
        now_ms: i64,
        mut random_id: impl FnMut() -> i32,
    ) -> FetchSessionResponse {
        let shard = match context {
            FetchContext::Incremental { session_id, .. } => self.shard_of(session_id),
            _ => self.turns.fetch_add(1, Ordering::Relaxed) % self.shards.len(),
        };
        let fresh_id = || loop {
            let id = random_id() & i32::MAX;
            if self.shard_of(id) == shard {
                break id;
            }
        };
        self.shards[shard]
            .lock()
            .finish(context, told, now_ms, fresh_id)
    }

    /// Adds up a figure of all caches.
    pub fn sum<T: std::iter::Sum>(&self, figure: impl Fn(&FetchSessionCache) -> T) -> T {
        self.shards.iter().map(|it| figure(&it.lock())).sum()
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::ErrorCode;

    use super::*;

    #[test]
    fn the_shards_hold_the_limit_together_and_find_their_sessions() {
        let (sessions, mut random) = (FetchSessions::new(10, 4), 100..);
        let new = FetchContext::New {
            uses_topic_ids: true,
        };
        let ids = (0..20).map(|_| {
            sessions
                .finish(new, &[], 0, || random.next().unwrap())
                .session_id
        });
        let ids = Vec::from_iter(ids.filter(|it| *it != 0));
        assert_eq!(
            (ids.len(), sessions.sum(FetchSessionCache::sessions)),
            (10, 10)
        );
        for session_id in ids {
            let request = FetchSessionRequest {
                session_id,
                epoch: 7,
                uses_topic_ids: true,
                requested: Vec::new(),
                forgotten: Vec::new(),
            };
            let found = FetchContext::Rejected(ErrorCode::InvalidFetchSessionEpoch);
            assert_eq!(sessions.begin(request, 0, |_| None).context, found);
        }
    }
}
