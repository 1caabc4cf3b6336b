//! PushTelemetry: a client reports its metrics.

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::telemetry::{ClientTelemetry, TelemetryPush};
use ottla_protocol::messages::{PushTelemetryRequest, PushTelemetryResponse};
use ottla_protocol::records::Compression;

pub(crate) fn handle(call: RequestContext<'_>, request: PushTelemetryRequest) -> Reply {
    let push = TelemetryPush {
        instance_id: request.client_instance_id,
        subscription_id: request.subscription_id,
        is_terminating: request.terminating,
        codec: Compression::from_id(request.compression_type.into()),
        data: request.metrics,
    };
    let pushed = ClientTelemetry::push(call, push);
    Access::open(Open::ToEverybody).later(async move {
        let code = pushed.await.map_or_else(|error| error.code(), |()| 0);
        PushTelemetryResponse::default().with_error_code(code)
    })
}
