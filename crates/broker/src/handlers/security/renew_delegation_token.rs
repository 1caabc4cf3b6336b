//! RenewDelegationToken (KIP-48): a token expires later. Its owner may do that, and whom it names as renewers.

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::context::RequestContext;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use super::delegation_tokens::{NO_TIME, expiry, settings};

pub(crate) fn handle(call: RequestContext<'_>, request: RenewDelegationTokenRequest) -> Reply {
    // The controller checks that the client is owner or renewer.
    let access = Access::open(Open::ToEverybody);
    let lifetime_ms = settings(&call).map(|settings| match request.renew_period_ms {
        ..=0 => settings.renewal_ms,
        wanted => wanted.min(settings.renewal_ms),
    });
    let renewal = lifetime_ms.and_then(|lifetime| expiry(&call, &request.hmac, Some(lifetime)));
    let renewal = match renewal {
        Ok(renewal) => renewal,
        Err(code) => return access.now(response(Err(code))),
    };
    let renewing = call
        .broker
        .metadata
        .for_request()
        .expire_delegation_token(renewal);
    access.later(async move {
        response(match renewing.await {
            Ok(Ok(expires_ms)) => Ok(expires_ms.unwrap_or(NO_TIME)),
            Ok(Err(error)) => Err(error.code),
            Err(code) => Err(code),
        })
    })
}

fn response(renewed: Result<i64, ErrorCode>) -> RenewDelegationTokenResponse {
    let (code, expires_ms) = match renewed {
        Ok(expires_ms) => (ErrorCode::None, expires_ms),
        Err(code) => (code, NO_TIME),
    };
    RenewDelegationTokenResponse::default()
        .with_error_code(code.code())
        .with_expiry_timestamp_ms(expires_ms)
}
