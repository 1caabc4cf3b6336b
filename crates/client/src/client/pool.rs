//! One connection per broker address, opened on first use and again after it has failed.

use std::collections::BTreeMap;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;

use crate::Address;
use crate::connection::{BrokerConnection, ConnectionOptions, ExpectedBroker};
use crate::error::ConnectionError;

/// A connection attempt, pending or completed.
type Opening = Shared<BoxFuture<'static, Result<BrokerConnection, ConnectionError>>>;

pub(super) struct Pool {
    options: ConnectionOptions,
    openings: Mutex<BTreeMap<Address, Opening>>,
}

impl Pool {
    pub(super) fn new(options: ConnectionOptions) -> Self {
        Pool {
            options,
            openings: Mutex::default(),
        }
    }

    /// A connection to `address`. Concurrent callers wait for the same attempt.
    pub(super) async fn connection(
        &self,
        address: &Address,
        expected: impl FnOnce() -> Option<ExpectedBroker>,
    ) -> Result<BrokerConnection, ConnectionError> {
        let opening = self.opening(address, expected);
        opening.await
    }

    fn opening(
        &self,
        address: &Address,
        expected: impl FnOnce() -> Option<ExpectedBroker>,
    ) -> Opening {
        let mut openings = self.openings.lock();
        // Removes failed connections, also those to brokers that have left.
        openings.retain(|_, opening| is_usable(opening));
        let open = || {
            let (address, options, expected) = (address.clone(), self.options.clone(), expected());
            async move { BrokerConnection::connect_to(&address, options, expected).await }
                .boxed()
                .shared()
        };
        openings.entry(address.clone()).or_insert_with(open).clone()
    }

    /// Addresses with an open connection.
    pub(super) fn connected(&self) -> Vec<Address> {
        let openings = self.openings.lock();
        openings
            .iter()
            .filter(|(_, opening)| is_open(opening))
            .map(|(address, _)| address.clone())
            .collect()
    }

    pub(super) fn close(&self) {
        for (_, opening) in std::mem::take(&mut *self.openings.lock()) {
            if let Some(Ok(connection)) = opening.peek() {
                connection.close();
            }
        }
    }
}

fn is_open(opening: &Opening) -> bool {
    matches!(opening.peek(), Some(Ok(connection)) if !connection.is_closed())
}

fn is_usable(opening: &Opening) -> bool {
    opening.peek().is_none() || is_open(opening)
}
