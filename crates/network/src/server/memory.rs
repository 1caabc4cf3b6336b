//! The memory for requests of all connections together (`queued.max.request.bytes`).
//!
//! A permit for a frame's size is acquired when its size is known, before its bytes are read, and released when its
//! response has been sent. When no memory is left, a connection stops reading,
//! and TCP's flow control slows down the client. Waiters are served in order, so small requests do not starve a large
//! one. A request larger than the limit waits for all of the memory.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The broker's memory for requests. Clones share it.
#[derive(Clone)]
pub struct RequestMemory {
    bytes: Arc<Semaphore>,
    bytes_max: u32,
}

impl RequestMemory {
    /// Creates a pool of this many bytes.
    pub fn new(bytes_max: usize) -> Self {
        // Permits are counted in u32, which limits the memory for requests to 4 GiB.
        let bytes_max = u32::try_from(bytes_max).unwrap_or(u32::MAX).max(1);
        let permits = usize::try_from(bytes_max)
            .unwrap_or(usize::MAX)
            .min(Semaphore::MAX_PERMITS);
        RequestMemory {
            bytes: Arc::new(Semaphore::new(permits)),
            bytes_max,
        }
    }

    pub fn limit_bytes(&self) -> usize {
        self.bytes_max as usize
    }

    /// The free memory.
    pub fn available_bytes(&self) -> usize {
        self.bytes.available_permits()
    }

    /// Requests the memory for a frame: granted immediately if there is enough, otherwise it has to be awaited.
    pub(super) fn reserve(&self, frame_bytes: usize) -> MemoryReservation {
        let wanted = u32::try_from(frame_bytes)
            .unwrap_or(u32::MAX)
            .min(self.bytes_max);
        match Arc::clone(&self.bytes).try_acquire_many_owned(wanted) {
            Ok(permit) => MemoryReservation::Granted(MemoryPermit {
                _held: Some(permit),
            }),
            Err(_) => {
                let bytes = Arc::clone(&self.bytes);
                MemoryReservation::Waiting(Box::pin(async move {
                    let granted = bytes.acquire_many_owned(wanted).await;
                    MemoryPermit {
                        _held: Some(granted.expect("nobody closes this semaphore")),
                    }
                }))
            }
        }
    }
}

/// A request for memory.
pub(super) enum MemoryReservation {
    Granted(MemoryPermit),
    Waiting(Pin<Box<dyn Future<Output = MemoryPermit> + Send>>),
}

impl MemoryReservation {
    pub(super) fn is_waiting(&self) -> bool {
        matches!(self, MemoryReservation::Waiting(_))
    }

    /// The permit, once it is granted. Must not be polled again after that.
    pub(super) fn poll(&mut self, context: &mut Context<'_>) -> Poll<MemoryPermit> {
        match self {
            MemoryReservation::Granted(permit) => Poll::Ready(std::mem::take(permit)),
            MemoryReservation::Waiting(waiting) => waiting.as_mut().poll(context),
        }
    }
}

/// Reserved memory; released when dropped.
#[derive(Default)]
pub(super) struct MemoryPermit {
    _held: Option<OwnedSemaphorePermit>,
}

impl MemoryPermit {
    #[cfg(test)]
    pub(super) fn none() -> MemoryPermit {
        MemoryPermit::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn granted(ask: &mut MemoryReservation) -> Option<MemoryPermit> {
        let mut context = Context::from_waker(std::task::Waker::noop());
        match ask.poll(&mut context) {
            Poll::Ready(permit) => Some(permit),
            Poll::Pending => None,
        }
    }

    #[test]
    fn memory_is_released_when_the_permit_is_dropped() {
        let memory = RequestMemory::new(100);
        let first = granted(&mut memory.reserve(60)).unwrap();
        let mut second = memory.reserve(60);
        assert!(granted(&mut second).is_none());
        drop(first);
        let second = granted(&mut second).unwrap();
        assert_eq!(memory.available_bytes(), 40);
        drop(second);
        assert_eq!(memory.available_bytes(), 100);
    }

    #[test]
    fn small_requests_do_not_overtake_a_large_one_that_is_waiting() {
        let memory = RequestMemory::new(100);
        let first = granted(&mut memory.reserve(60)).unwrap();
        let mut large = memory.reserve(100);
        assert!(granted(&mut large).is_none());
        let mut small = memory.reserve(50);
        assert!(granted(&mut small).is_none());
        drop(first);
        let large = granted(&mut large).unwrap();
        assert!(granted(&mut small).is_none());
        drop(large);
        assert!(granted(&mut small).is_some());
    }

    #[test]
    fn a_request_larger_than_the_limit_gets_all_of_the_memory() {
        let memory = RequestMemory::new(100);
        let all = granted(&mut memory.reserve(1_000_000)).unwrap();
        assert_eq!(memory.available_bytes(), 0);
        drop(all);
        assert_eq!(memory.available_bytes(), 100);
    }
}
