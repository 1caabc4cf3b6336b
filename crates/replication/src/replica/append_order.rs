//! The order in which append and snapshot requests reach openraft.
//!
//! A request with a [gap](crate::gaps) is fitted to the log before it is handed over. No other request may change the
//! log meanwhile, or overtake it. The queue is bounded by the active requests of the connections between brokers.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::task::JoinSet;
use tokio::task::coop::unconstrained;

use crate::transport::{PeerError, ResponseFuture};

/// Clones refer to the same queue. tokio's lock is granted in the order in which it was requested.
#[derive(Clone, Default)]
pub(crate) struct AppendOrder(Arc<Mutex<()>>);

/// Later requests wait while this exists.
pub(crate) struct FirstInOrder {
    _guard: OwnedMutexGuard<()>,
}

impl AppendOrder {
    /// Handles a request once all earlier ones have given up their place. `is_slow`: it keeps its own place beyond
    /// the first poll.
    pub(crate) fn run<F>(
        self,
        is_slow: bool,
        handle: impl FnOnce(FirstInOrder) -> F + Send + 'static,
    ) -> ResponseFuture
    where
        F: Future<Output = Result<Bytes, PeerError>> + Send + 'static,
    {
        let handle = move |_guard| unconstrained(handle(FirstInOrder { _guard }));
        if !is_slow && let Ok(guard) = Arc::clone(&self.0).try_lock_owned() {
            return handle(guard).boxed();
        }
        let mut waiting = unconstrained(self.0.lock_owned()).boxed();
        let granted = (&mut waiting).now_or_never();
        // A connection does not poll its requests while it cannot write. That must not hold up another leader.
        let mut task = JoinSet::new();
        task.spawn(async move {
            match granted {
                Some(guard) => handle(guard).await,
                None => handle(waiting.await).await,
            }
        });
        async move {
            let joined = task.join_next().await.and_then(Result::ok);
            joined.unwrap_or(Err(PeerError::Stopped))
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn requests_wait_for_a_slow_one_in_order_even_if_nobody_polls_them() {
        let order = AppendOrder::default();
        let handled = Arc::new(parking_lot::Mutex::new(Vec::new()));
        let (release, released) = oneshot::channel::<()>();
        let mut released = Some(released);
        let responses = [0, 1, 2].map(|number| {
            let (handled, released) = (Arc::clone(&handled), released.take());
            order.clone().run(released.is_some(), async move |_place| {
                if let Some(released) = released {
                    released.await.unwrap();
                }
                handled.lock().push(number);
                Ok(Bytes::new())
            })
        });
        tokio::task::yield_now().await;
        assert!(handled.lock().is_empty());
        release.send(()).unwrap();
        let [_first, _second, last] = responses;
        last.await.unwrap();
        assert_eq!(*handled.lock(), [0, 1, 2]);
    }

    #[tokio::test]
    async fn a_dropped_request_gives_up_its_place() {
        let order = AppendOrder::default();
        let stuck = order
            .clone()
            .run(true, async |_place| std::future::pending().await);
        let next = order.run(false, async |_place| Ok(Bytes::new()));
        drop(stuck);
        assert_eq!(next.await, Ok(Bytes::new()));
    }
}
