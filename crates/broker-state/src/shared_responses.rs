//! Large responses that many clients request at the same moment, as they do with all metadata after a failover.
//!
//! They are built one at a time, and not on a network thread. Requests that wait together form a *round*, and share equal
//! responses. A round is closed before its first response is built, so no response is older than its request.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_platform::memory::MemoryAccount;
use ottla_platform::work::blocking;
use parking_lot::Mutex;
use tokio::time::sleep;

const MEMORY_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Of the different responses that a round keeps.
const KEPT_RESPONSES_MAX: usize = 16;

type Round<K> = Arc<Mutex<Vec<(K, SharedResponse)>>>;

#[derive(Clone)]
pub struct SharedResponse {
    pub body: Bytes,
    /// The first error in it, or 0.
    pub error_code: i16,
}

/// `K` has everything about a request that its response depends on.
pub struct SharedResponses<K> {
    turn: Arc<tokio::sync::Mutex<()>>,
    open_round: Mutex<Round<K>>,
}

impl<K> Default for SharedResponses<K> {
    fn default() -> Self {
        SharedResponses {
            turn: Arc::default(),
            open_round: Mutex::default(),
        }
    }
}

impl<K: PartialEq + Send + 'static> SharedResponses<K> {
    /// Returns the encoded response, which counts against `memory` until all its clients have read it. Returns `None` if it
    /// cannot be built.
    pub async fn get(
        &self,
        memory: &MemoryAccount,
        key: impl FnOnce() -> K + Send + 'static,
        build: impl FnOnce(&K) -> Option<(Vec<u8>, i16)> + Send + 'static,
    ) -> Option<SharedResponse> {
        let round = Arc::clone(&self.open_round.lock());
        // The work keeps the turn even if its client disconnects.
        let turn = Arc::clone(&self.turn).lock_owned().await;
        let built = Arc::clone(&round);
        let finding = blocking(move || {
            let key = key();
            let found = built
                .lock()
                .iter()
                .find(|it| it.0 == key)
                .map(|it| it.1.clone());
            (turn, key, found)
        });
        let (turn, key, found) = finding.await.ok()?;
        if found.is_some() {
            return found;
        }
        while memory.is_used_up() {
            round.lock().clear();
            memory.note_shortage();
            sleep(MEMORY_POLL_INTERVAL).await;
        }
        self.close(&round);
        let memory = memory.clone();
        let building = blocking(move || {
            let _turn = turn;
            let (body, error_code) = build(&key)?;
            let body = memory.attach(body);
            let response = SharedResponse { body, error_code };
            let mut built = round.lock();
            if built.len() < KEPT_RESPONSES_MAX {
                built.push((key, response.clone()));
            }
            Some(response)
        });
        building.await.ok()?
    }

    fn close(&self, round: &Round<K>) {
        let mut open = self.open_round.lock();
        if Arc::ptr_eq(&open, round) {
            *open = Round::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU8, Ordering};

    use futures::future::join_all;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn requests_that_wait_together_share_a_response_and_its_memory() {
        let (shared, memory) = (SharedResponses::default(), MemoryAccount::new(6));
        let builds = Arc::new(AtomicU8::new(0));
        let get = |key: u8| {
            let builds = Arc::clone(&builds);
            let build =
                move |key: &u8| Some((vec![*key, builds.fetch_add(1, Ordering::Relaxed)], 0));
            shared.get(&memory, move || key, build)
        };
        // All four wait before the first has its turn.
        let turn = shared.turn.lock().await;
        let (together, ()) =
            tokio::join!(biased; join_all([7, 8, 7, 8].map(get)), async { drop(turn) });
        assert_eq!(
            Vec::from_iter(together.iter().flatten().map(|it| it.body[1])),
            [0, 1, 0, 1]
        );
        assert_eq!(memory.used_bytes(), 4);
        let later = get(7).await;
        assert_eq!(later.as_ref().map(|it| &*it.body), Some(&[7, 2][..]));
        assert!(timeout(MEMORY_POLL_INTERVAL * 2, get(7)).await.is_err());
        drop((together, later));
        assert!(get(7).await.is_some());
        assert_eq!(memory.used_bytes(), 0);
    }
}
