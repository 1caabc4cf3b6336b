//! Producer ids, from blocks that the controller allocates.
//!
//! An id is assigned only once. The rest of a block is lost at a restart and never used again: there are enough ids.

use std::ops::Range;

use ottla_protocol::ErrorCode;
use parking_lot::Mutex;

use crate::metadata_runner::MetadataHandle;

/// The producer ids that this broker may assign.
#[derive(Default)]
pub struct ProducerIds {
    /// The current block. The lock is held for a single access.
    block: Mutex<Range<i64>>,
    /// Held while a new block is requested, so that one request serves all waiting callers. Taken before `block`.
    refill: tokio::sync::Mutex<()>,
}

impl ProducerIds {
    /// The next id, if the current block has one left.
    pub fn try_take(&self) -> Option<i64> {
        self.block.lock().next()
    }

    /// Gives up the current block if it has ids below this one.
    pub fn discard_below(&self, first: i64) {
        let mut block = self.block.lock();
        if block.start < first {
            *block = Range::default();
        }
    }

    /// The next id, from a new block if necessary.
    pub async fn take(&self, metadata: &MetadataHandle) -> Result<i64, ErrorCode> {
        let _refilling = self.refill.lock().await;
        if let Some(id) = self.try_take() {
            return Ok(id);
        }
        let block = metadata.allocate_producer_ids().await?;
        let mut current = self.block.lock();
        *current = block;
        // Kafka's error while it cannot get a block; producers retry.
        current.next().ok_or(ErrorCode::CoordinatorLoadInProgress)
    }
}
