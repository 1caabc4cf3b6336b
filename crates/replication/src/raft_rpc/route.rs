//! Which connection the append requests of one stream take.
//!
//! A replica that is far behind has megabytes in flight. They take a connection of their own, so that the writes of other
//! partitions do not wait behind them. The requests of a stream must arrive in order, so it changes the connection only while
//! none is in flight.

use std::sync::Arc;

use tokio::sync::{OwnedRwLockReadGuard, RwLock};

/// A smaller request delays nobody, however old its entries are.
const BULK_BYTES_MIN: usize = 64 << 10;

/// Whether the stream uses [`Channel::Bulk`](crate::transport::Channel::Bulk).
#[derive(Clone, Default)]
pub(super) struct StreamRoute(Arc<RwLock<bool>>);

/// The route of a request, which is kept until its response has arrived.
pub(super) type IsBulk = OwnedRwLockReadGuard<bool>;

impl StreamRoute {
    /// `is_recent` tells whether the request's entries are still in the leader's memory.
    pub(super) async fn choose(self, entry_bytes: usize, is_recent: bool) -> IsBulk {
        let current = Arc::clone(&self.0).read_owned().await;
        let is_bulk = !is_recent && (*current || entry_bytes >= BULK_BYTES_MIN);
        if is_bulk == *current {
            return current;
        }
        drop(current);
        let mut route = self.0.write_owned().await;
        *route = is_bulk;
        route.downgrade()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_stream_changes_its_connection_only_between_requests() {
        let route = StreamRoute::default();
        let small = route.clone().choose(100, false).await;
        assert!(!*small && !*route.clone().choose(1 << 20, true).await);
        let mut large = Box::pin(route.clone().choose(1 << 20, false));
        assert!((&mut large).now_or_never().is_none());
        drop(small);
        assert!(*large.await);
        assert!(*route.clone().choose(100, false).await);
        assert!(!*route.choose(100, true).await);
    }
}
