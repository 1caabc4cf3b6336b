//! ExpireDelegationToken (KIP-48): a token expires earlier, or at once. Its owner may do that, and its renewers.

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::context::RequestContext;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};

use super::delegation_tokens::{NO_TIME, expiry};

pub(crate) fn handle(call: RequestContext<'_>, request: ExpireDelegationTokenRequest) -> Reply {
    // The controller checks that the client is owner or renewer.
    let access = Access::open(Open::ToEverybody);
    let period_ms = request.expiry_time_period_ms;
    let change = match expiry(&call, &request.hmac, (period_ms >= 0).then_some(period_ms)) {
        Ok(change) => change,
        Err(code) => return access.now(response(Err(code))),
    };
    let changing = call
        .broker
        .metadata
        .for_request()
        .expire_delegation_token(change);
    access.later(async move {
        response(match changing.await {
            // Like Kafka, what the client has sent.
            Ok(Ok(expires_ms)) => Ok(expires_ms.unwrap_or(period_ms)),
            Ok(Err(error)) => Err(error.code),
            Err(code) => Err(code),
        })
    })
}

fn response(changed: Result<i64, ErrorCode>) -> ExpireDelegationTokenResponse {
    let (code, expires_ms) = match changed {
        Ok(expires_ms) => (ErrorCode::None, expires_ms),
        Err(code) => (code, NO_TIME),
    };
    ExpireDelegationTokenResponse::default()
        .with_error_code(code.code())
        .with_expiry_timestamp_ms(expires_ms)
}
