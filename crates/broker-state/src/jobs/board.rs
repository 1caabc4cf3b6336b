//! The cluster's time, and the status of the jobs on this broker.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use ottla_jobs::clock::{ClockReading, ClusterClock};
use ottla_network::metrics::Counter;
use ottla_protocol::NodeId;
use ottla_protocol::jobs::JobStatus;
use ottla_replication::transport::PeerRequestKind;
use parking_lot::Mutex;
use tokio::time::timeout;

use crate::context::BrokerContext;
use crate::metadata_runner::{ControllerRequest, METADATA_GROUP_ID, encode_request};

/// A reading is too low by the time that its response takes, so a slow one is not used.
const READING_WAIT_MAX: Duration = Duration::from_millis(250);

#[derive(Default)]
pub struct JobBoard {
    clock: Mutex<ClusterClock>,
    /// By group and partition.
    pub statuses: Mutex<BTreeMap<(String, i32), JobStatus>>,
    pub unexpected_offsets: Counter,
}

impl BrokerContext {
    /// The time by which records become due. It is this broker's own until the clocks have been compared.
    pub fn cluster_time_ms(&self) -> i64 {
        self.jobs
            .clock
            .lock()
            .now_ms(self.clock.boottime())
            .unwrap_or_else(|| self.clock.now_ms())
    }

    /// The time from which a delay counts. The cluster's time lags by the duration of a reading, which must not shorten it.
    pub fn arrival_time_ms(&self) -> i64 {
        let cluster_ms = self.cluster_time_ms();
        self.clock.now_ms().clamp(
            cluster_ms,
            cluster_ms.saturating_add(READING_WAIT_MAX.as_millis() as i64),
        )
    }

    /// Reads the clocks of all live brokers.
    pub async fn compare_clocks(&self) {
        let image = self.metadata_cache.current();
        let live = image.brokers().filter(|it| self.is_alive(it.id));
        let readings = join_all(Vec::from_iter(live.map(|it| self.read_clock(it.id)))).await;
        self.jobs.clock.lock().adjust(
            &Vec::from_iter(readings.into_iter().flatten()),
            self.clock.boottime(),
        );
    }

    async fn read_clock(&self, node: NodeId) -> Option<ClockReading> {
        let wall_ms = if node == self.node_id {
            self.clock.now_ms()
        } else {
            let request = encode_request(&ControllerRequest::ReadClock);
            let asked =
                self.peers
                    .request(node, PeerRequestKind::Metadata, METADATA_GROUP_ID, request);
            serde_json::from_slice(&timeout(READING_WAIT_MAX, asked).await.ok()?.ok()?).ok()?
        };
        Some(ClockReading {
            wall_ms,
            at: self.clock.boottime(),
        })
    }
}
