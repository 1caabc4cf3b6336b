//! Clients that act as the principals of jobs. A broker handles the requests of one connection in order, so each
//! transaction borrows a client of its own.

use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::backoff::Backoff;
use ottla_client::{Client, ClientConfig};
use ottla_service::Relay;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::service::TRANSACTIONS_MAX;

const CLIENT_ID: &str = "ottla-job";
/// A job starts again after this long, well before its transaction times out.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct ClientPool {
    relay: Relay,
    /// The one that was used last is at the end.
    idle: Mutex<Vec<(JobPrincipal, Client, Instant)>>,
}

impl ClientPool {
    pub(crate) const IDLE_MAX: Duration = Duration::from_secs(60);

    pub(crate) fn new(relay: Relay) -> ClientPool {
        ClientPool {
            relay,
            idle: Mutex::default(),
        }
    }

    /// A client with which the work has failed is not used again, because its connections or its metadata may be the cause.
    pub(crate) async fn with<T, E>(
        &self,
        principal: &JobPrincipal,
        work: impl AsyncFnOnce(&Client) -> Result<T, E>,
    ) -> Result<T, E> {
        let client = self.take(principal);
        let result = work(&client).await?;
        let mut idle = self.idle.lock();
        if idle.len() == TRANSACTIONS_MAX {
            idle.remove(0);
        }
        idle.push((principal.clone(), client, Instant::now()));
        Ok(result)
    }

    pub(crate) fn close_idle(&self, idle_max: Duration) {
        self.idle.lock().retain(|it| it.2.elapsed() < idle_max);
    }

    fn take(&self, principal: &JobPrincipal) -> Client {
        let mut idle = self.idle.lock();
        if let Some(at) = idle.iter().rposition(|it| it.0 == *principal) {
            return idle.remove(at).1;
        }
        drop(idle);
        self.connect(principal)
    }

    /// Returns a client that is not shared.
    pub(crate) fn connect(&self, principal: &JobPrincipal) -> Client {
        self.relay
            .configured_client_for(&principal.peer(), |config| ClientConfig {
                client_id: CLIENT_ID.to_owned(),
                connect_timeout: CALL_TIMEOUT,
                request_timeout: CALL_TIMEOUT,
                call_timeout: CALL_TIMEOUT,
                backoff: Backoff {
                    initial: Duration::from_millis(10),
                    max: Duration::from_millis(200),
                },
                ..config
            })
    }
}
