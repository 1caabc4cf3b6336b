//! Producer ids, from blocks that the controller allocates.
//!
//! An id is assigned only once. The rest of a block is lost at a restart and never used again: there are enough ids. The next
//! block is requested early, so that producers can start while there is no controller.

use std::ops::Range;
use std::time::Duration;

use ottla_protocol::ErrorCode;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::metadata_runner::MetadataHandle;

/// The next block is requested when this few ids are left.
const RESERVE: i64 = 500;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The producer ids that this broker may assign.
#[derive(Default)]
pub struct ProducerIds {
    /// The current block and the next one. The lock is held for a single access.
    blocks: Mutex<[Range<i64>; 2]>,
    /// Held while a new block is requested, so that one request serves all waiting callers. Taken before `blocks`.
    refill: tokio::sync::Mutex<()>,
    runs_low: Notify,
}

impl ProducerIds {
    /// The next id, if there is one left.
    pub fn try_take(&self) -> Option<i64> {
        let id = self.blocks.lock().iter_mut().find_map(Iterator::next);
        if self.left() < RESERVE {
            self.runs_low.notify_one();
        }
        id
    }

    /// Gives up the blocks that have ids below this one.
    pub fn discard_below(&self, first: i64) {
        let mut blocks = self.blocks.lock();
        for block in blocks.iter_mut().filter(|it| it.start < first) {
            *block = Range::default();
        }
        self.runs_low.notify_one();
    }

    /// The next id, from a new block if necessary.
    pub async fn take(&self, metadata: &MetadataHandle) -> Result<i64, ErrorCode> {
        if let Some(id) = self.try_take() {
            return Ok(id);
        }
        let refilled = self.refill_below(1, metadata).await;
        // Kafka's error while it cannot get a block; producers retry.
        let unavailable = ErrorCode::CoordinatorLoadInProgress;
        match refilled {
            Ok(()) => self.try_take().ok_or(unavailable),
            Err(ErrorCode::NotController) => Err(unavailable),
            Err(code) => Err(code),
        }
    }

    /// Keeps ids in reserve, forever.
    pub async fn keep_reserve(&self, metadata: &MetadataHandle) {
        loop {
            match self.refill_below(RESERVE, metadata).await {
                Err(ErrorCode::NotController) => sleep(RETRY_PAUSE).await,
                Ok(()) | Err(_) => self.runs_low.notified().await,
            }
        }
    }

    fn left(&self) -> i64 {
        self.blocks.lock().iter().map(|it| it.end - it.start).sum()
    }

    async fn refill_below(&self, count: i64, metadata: &MetadataHandle) -> Result<(), ErrorCode> {
        let _refilling = self.refill.lock().await;
        if self.left() < count {
            let block = metadata.allocate_producer_ids().await?;
            let mut blocks = self.blocks.lock();
            let rest = blocks.iter().find(|it| !it.is_empty()).cloned();
            *blocks = [rest.unwrap_or_default(), block];
        }
        Ok(())
    }
}
