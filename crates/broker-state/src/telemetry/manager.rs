//! The client instances of this broker, one at most for each connection, and what they have pushed last.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ottla_metadata::config::MetricsSubscription;
use ottla_metadata::image::{Configs, MetadataImage, ResourceType};
use ottla_network::metrics::MetricsPage;
use ottla_platform::work::blocking;
use ottla_protocol::records::{Compression, CompressionError, decompress};
use ottla_protocol::{ErrorCode, TopicId};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use uuid::Uuid;

use super::instance::{ClientInstance, ClientSubscription};
use super::otlp::{self, PushedSample, SeriesKey};
use crate::context::RequestContext;
use crate::limits::TELEMETRY_PUSHES_AT_ONCE_MAX;

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::telemetry";

pub struct ClientTelemetry {
    /// Each with the configurations that it was compiled from.
    subscriptions: Mutex<Vec<(Arc<Configs>, Arc<MetricsSubscription>)>>,
    clients: Mutex<TelemetryClients>,
    decoders: Semaphore,
}

pub struct TelemetryPush {
    pub instance_id: Uuid,
    pub subscription_id: i32,
    pub is_terminating: bool,
    pub codec: Option<Compression>,
    pub data: Bytes,
}

#[derive(Default)]
struct TelemetryClients {
    by_connection: BTreeMap<u64, TelemetryClient>,
    series_count: usize,
    omitted_samples: u64,
}

struct TelemetryClient {
    instance: ClientInstance,
    client_id: String,
    values: BTreeMap<SeriesKey, f64>,
}

impl Default for ClientTelemetry {
    fn default() -> Self {
        Self {
            subscriptions: Mutex::default(),
            clients: Mutex::default(),
            decoders: Semaphore::new(TELEMETRY_PUSHES_AT_ONCE_MAX),
        }
    }
}

impl ClientTelemetry {
    /// For GetTelemetrySubscriptions.
    ///
    /// # Errors
    /// The client asks too often.
    pub fn subscribe(
        call: RequestContext<'_>,
        instance_id: Uuid,
    ) -> Result<ClientSubscription, ErrorCode> {
        with_instance(call, instance_id, |instance| {
            instance.ask(call.broker.clock.now_ms())
        })
    }

    /// For PushTelemetry.
    pub fn push(
        call: RequestContext<'_>,
        push: TelemetryPush,
    ) -> impl Future<Output = Result<(), ErrorCode>> + Send + use<> {
        let (broker, connection_id) = (Arc::clone(call.broker), call.peer.connection_id);
        // Kafka reserves 0 and 1.
        let admitted = match push.instance_id.as_u128() {
            0 | 1 => Err(ErrorCode::InvalidRequest),
            _ => with_instance(call, push.instance_id, |instance| {
                instance.push(
                    push.subscription_id,
                    push.is_terminating,
                    push.codec.is_some(),
                    broker.clock.now_ms(),
                )
            }),
        };
        async move {
            let (subscription, limits) = (admitted?, broker.config.telemetry);
            if push.data.len() > limits.bytes_max {
                return Err(ErrorCode::TelemetryTooLarge);
            }
            if push.data.is_empty() || subscription.prefixes.is_empty() {
                return Ok(());
            }
            let _place = broker.clients.telemetry.decoders.acquire().await;
            let read = move || {
                let codec = push.codec.unwrap_or(Compression::None);
                let data =
                    decompress(codec, &push.data, limits.bytes_max).map_err(
                        |error| match error {
                            CompressionError::TooLarge { .. } => ErrorCode::TelemetryTooLarge,
                            _ => ErrorCode::InvalidRecord,
                        },
                    )?;
                let mut samples = otlp::decode(&data, |name| subscription.includes(name))
                    .ok_or(ErrorCode::InvalidRecord)?;
                let first: Vec<_> = samples.by_ref().take(limits.series_max).collect();
                Ok((first, samples.count()))
            };
            let read = blocking(read)
                .await
                .unwrap_or(Err(ErrorCode::BrokerNotAvailable));
            let (samples, further) = read.inspect_err(|error: &ErrorCode| {
                tracing::debug!(target: LOGGER, connection_id, error = error.name(),
                    "Rejected the metrics that a client pushed, because they could not be decoded");
            })?;
            let mut clients = broker.clients.telemetry.clients.lock();
            clients.omitted_samples += further as u64;
            clients.store(connection_id, samples, limits.series_max);
            Ok(())
        }
    }

    pub fn disconnect(&self, connection_id: u64) {
        self.clients.lock().remove(connection_id);
    }

    pub fn write_metrics(&self, page: &mut MetricsPage) {
        let clients = self.clients.lock();
        page.sample("ottla_client_instances", clients.by_connection.len());
        page.sample("ottla_client_series", clients.series_count);
        page.sample(
            "ottla_client_omitted_samples_total",
            clients.omitted_samples,
        );
        // Two connections can claim one instance id. The later one counts: a page has no series twice.
        let pushing = clients
            .by_connection
            .values()
            .filter(|it| !it.values.is_empty());
        let pushing: BTreeMap<_, _> = pushing
            .map(|it| (text_of(it.instance.subscription.instance_id), it))
            .collect();
        for (name, is_counter) in [
            ("ottla_client_gauge", false),
            ("ottla_client_counter_total", true),
        ] {
            let mut family = page.family(name);
            for (instance_id, client) in &pushing {
                for (key, value) in client
                    .values
                    .iter()
                    .filter(|(key, _)| key.is_counter == is_counter)
                {
                    let labels = [
                        ("name", &*key.name),
                        ("attributes", &key.attributes),
                        ("client_id", &client.client_id),
                        ("client_instance_id", instance_id),
                    ];
                    family.sample(&labels, value);
                }
            }
        }
    }

    /// Compiles those that have changed since the last call.
    fn current(&self, image: &MetadataImage) -> Vec<Arc<MetricsSubscription>> {
        let mut compiled = self.subscriptions.lock();
        let current = image
            .configs_of(ResourceType::ClientMetrics)
            .filter_map(|configs| {
                let known = compiled
                    .iter()
                    .find(|(source, _)| Arc::ptr_eq(source, configs))
                    .cloned();
                known.or_else(|| {
                    Some((
                        Arc::clone(configs),
                        Arc::new(MetricsSubscription::parse(configs).ok()?),
                    ))
                })
            });
        *compiled = current.collect();
        compiled.iter().map(|(_, it)| Arc::clone(it)).collect()
    }
}

/// Calls `admit` with the connection's instance, which begins anew when its id or its subscription is another.
fn with_instance(
    call: RequestContext<'_>,
    instance_id: Uuid,
    admit: impl FnOnce(&mut ClientInstance) -> Result<(), ErrorCode>,
) -> Result<ClientSubscription, ErrorCode> {
    let (telemetry, peer) = (&call.broker.clients.telemetry, call.peer);
    let client_id = call.header.client_id.as_deref().unwrap_or_default();
    let (name, version) = peer.software.get();
    let (id, address, port) = (
        text_of(instance_id),
        peer.address.ip().to_canonical().to_string(),
        peer.address.port().to_string(),
    );
    // Shortened, which bounds the time that matching takes.
    let client_id = otlp::label(client_id);
    let selectors = [&*id, &client_id, name, version, &address, &port];
    let all = telemetry.current(&call.metadata_image());
    let selecting = all
        .iter()
        .map(|it| &**it)
        .filter(|it| it.selects(&selectors));
    let subscription = ClientSubscription::of(instance_id, selecting);
    let mut clients = telemetry.clients.lock();
    let known = clients.by_connection.get(&peer.connection_id);
    if known.is_some_and(|it| it.instance.subscription != subscription) {
        clients.remove(peer.connection_id);
    }
    let client = clients
        .by_connection
        .entry(peer.connection_id)
        .or_insert_with(|| TelemetryClient {
            instance: ClientInstance::new(subscription.clone()),
            client_id,
            values: BTreeMap::new(),
        });
    admit(&mut client.instance).map(|()| subscription)
}

/// As Kafka prints all its ids.
fn text_of(instance_id: Uuid) -> String {
    TopicId(instance_id).to_string()
}

impl TelemetryClients {
    /// Replaces the values of a client.
    fn store(&mut self, connection_id: u64, samples: Vec<PushedSample>, series_max: usize) {
        let Some(client) = self.by_connection.get_mut(&connection_id) else {
            return;
        };
        let before = std::mem::take(&mut client.values);
        self.series_count -= before.len();
        for PushedSample {
            key,
            value,
            is_delta,
        } in samples
        {
            let value = value + before.get(&key).filter(|_| is_delta).unwrap_or(&0.0);
            if self.series_count + client.values.len() < series_max && value.is_finite() {
                client.values.insert(key, value);
            } else {
                self.omitted_samples += 1;
            }
        }
        self.series_count += client.values.len();
    }

    fn remove(&mut self, connection_id: u64) {
        let removed = self.by_connection.remove(&connection_id);
        self.series_count -= removed.map_or(0, |it| it.values.len());
    }
}
