//! What all requests to the gateway share: memory, threads, consumers and counters.

use std::sync::Arc;

use ottla_broker_state::context::BrokerContext;
use ottla_network::metrics::{Counter, MetricsPage};
use ottla_platform::work::blocking;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::consumers::ConsumerTable;
use super::error::{GatewayError, GatewayErrorCode};
use super::limits::{BUFFER_BYTES_MAX, BUFFER_BYTES_MIN, CONVERSIONS_MAX, LOOKUPS_MAX, READS_MAX};
use super::producers::IdleProducers;
use super::turns::RequestTurns;

pub(crate) struct GatewayService {
    pub(super) consumers: ConsumerTable,
    pub(super) producers: IdleProducers,
    pub(super) buffer: GatewayBuffer,
    pub(super) reads: RequestTurns,
    pub(super) lookups: RequestTurns,
    conversions: Arc<Semaphore>,
    buffer_bytes_max: usize,
    pub(super) produced_records: Counter,
    pub(super) consumed_records: Counter,
}

#[derive(Clone)]
pub(super) struct GatewayBuffer(Arc<Semaphore>);

impl GatewayService {
    pub(crate) fn new(broker: &BrokerContext) -> Arc<GatewayService> {
        let fitted = broker.config.memory.fit(BUFFER_BYTES_MAX);
        let buffer_bytes_max = fitted.max(BUFFER_BYTES_MIN);
        let service = Arc::new(GatewayService {
            consumers: ConsumerTable::new(&broker.config),
            producers: IdleProducers::default(),
            buffer: GatewayBuffer(Arc::new(Semaphore::new(buffer_bytes_max))),
            buffer_bytes_max,
            reads: RequestTurns::new("read requests", READS_MAX),
            lookups: RequestTurns::new("lookups", LOOKUPS_MAX),
            conversions: Arc::new(Semaphore::new(CONVERSIONS_MAX)),
            produced_records: Counter::default(),
            consumed_records: Counter::default(),
        });
        // Consumers refer to the broker, which has the metrics.
        let measured = Arc::downgrade(&service);
        broker.metrics.register_collector(move |page| {
            if let Some(service) = measured.upgrade() {
                service.write_metrics(page);
            }
        });
        service
    }

    /// Its consumers leave their groups, so that other members need not wait for their sessions to end.
    pub(crate) async fn stop(&self) {
        self.consumers.stop().await;
    }

    /// Runs work on a thread that may block. The turn ends with the work, even if nobody waits for that.
    pub(super) async fn convert<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, GatewayError> + Send + 'static,
    ) -> Result<T, GatewayError> {
        let turn = Arc::clone(&self.conversions).acquire_owned().await;
        let working = blocking(move || {
            let done = work();
            drop(turn);
            done
        });
        let stopping = |_| Err(GatewayErrorCode::Busy.because("The broker is stopping."));
        working.await.unwrap_or_else(stopping)
    }

    fn write_metrics(&self, page: &mut MetricsPage) {
        self.consumers.write_metrics(page);
        let reads = self.reads.count() + self.lookups.count();
        page.sample("ottla_gateway_reads", reads);
        page.sample("ottla_gateway_idle_producers", self.producers.count());
        let used_bytes = self.buffer_bytes_max - self.buffer.0.available_permits();
        page.sample("ottla_gateway_buffer_bytes", used_bytes);
        let (produced, consumed) = (self.produced_records.get(), self.consumed_records.get());
        page.sample("ottla_gateway_produced_records_total", produced);
        page.sample("ottla_gateway_consumed_records_total", consumed);
    }
}

impl GatewayBuffer {
    /// Does not wait: those who would wait have their bytes already.
    pub(super) fn take(&self, size_bytes: usize) -> Result<OwnedSemaphorePermit, GatewayError> {
        let size_bytes = u32::try_from(size_bytes).unwrap_or(u32::MAX);
        let taken = Arc::clone(&self.0).try_acquire_many_owned(size_bytes);
        taken.map_err(|_| {
            GatewayErrorCode::Busy.because("The gateway's record buffer is full. Try again later.")
        })
    }
}
