//! GetTelemetrySubscriptions: which metrics a client is to push, and how often.

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::telemetry::ClientTelemetry;
use ottla_protocol::messages::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, StrBytes,
};
use ottla_protocol::records::Compression::{Gzip, Lz4, Snappy, Zstd};

pub(crate) fn handle(call: RequestContext<'_>, request: GetTelemetrySubscriptionsRequest) -> Reply {
    let instance_id = match request.client_instance_id {
        id if id.is_nil() => call.broker.random_uuid(),
        id => id,
    };
    let response = GetTelemetrySubscriptionsResponse::default();
    let response = match ClientTelemetry::subscribe(call, instance_id) {
        Ok(subscription) => response
            .with_client_instance_id(instance_id)
            .with_subscription_id(subscription.id)
            .with_accepted_compression_types(
                [Zstd, Lz4, Gzip, Snappy].map(|it| it.id() as i8).into(),
            )
            .with_push_interval_ms(subscription.interval_ms)
            .with_telemetry_max_bytes(
                i32::try_from(call.broker.config.telemetry.bytes_max).unwrap_or(i32::MAX),
            )
            // Totals are what Prometheus wants, and stay right when the client turns to another broker.
            .with_delta_temporality(false)
            .with_requested_metrics(
                subscription
                    .prefixes
                    .into_iter()
                    .map(StrBytes::from_string)
                    .collect(),
            ),
        Err(error) => response.with_error_code(error.code()),
    };
    Access::open(Open::ToEverybody).now(response)
}
