//! A clone or a restored partition gets no leader until the broker that the controller has chosen founds its log. The controller
//! chooses among the brokers that are not fenced, but a broker that has died is fenced only some seconds later.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::{Instant, sleep};

use crate::context::BrokerContext;
use crate::metadata_runner::{ControllerRequest, ask_peer};

/// Longer than it takes to fence a broker. One that is still silent then is cut off only from this broker.
const WAIT_MAX: Duration = Duration::from_secs(15);
const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(250);

impl BrokerContext {
    /// Waits until each broker responds or is fenced. Call it just before such a topic is placed.
    pub async fn wait_for_founders(&self) {
        let deadline = Instant::now() + WAIT_MAX;
        while Instant::now() < deadline {
            let image = self.metadata_cache.current();
            let others = image
                .brokers()
                .filter(|it| it.is_active() && it.id != self.node_id);
            let asked = Vec::from_iter(others.map(|it| {
                ask_peer::<i64>(
                    &self.peers,
                    it.id,
                    &ControllerRequest::ReadClock,
                    RESPONSE_WAIT_MAX,
                )
            }));
            if join_all(asked).await.iter().all(Option::is_some) {
                return;
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}
