//! SaslHandshake and SaslAuthenticate on listeners without authentication: a client that tries to authenticate gets an
//! error that it reports to its user, instead of retrying forever.

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::context::RequestContext;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
    StrBytes,
};

pub(crate) fn handshake(call: RequestContext<'_>, _request: SaslHandshakeRequest) -> Reply {
    let (peer, listener) = (call.peer.address, &call.peer.listener);
    tracing::info!(
        %peer, %listener,
        "A client tried to authenticate with SASL on a listener that does not use SASL; set the client's \
         security.protocol to PLAINTEXT"
    );
    let code = ErrorCode::IllegalSaslState;
    Access::open(Open::Rejection).now(SaslHandshakeResponse::default().with_error_code(code.code()))
}

pub(crate) fn authenticate(_call: RequestContext<'_>, _request: SaslAuthenticateRequest) -> Reply {
    let code = ErrorCode::IllegalSaslState;
    let message = "This listener does not use SASL authentication: use security.protocol=PLAINTEXT";
    Access::open(Open::Rejection).now(
        SaslAuthenticateResponse::default()
            .with_error_code(code.code())
            .with_error_message(Some(StrBytes::from_static_str(message))),
    )
}
