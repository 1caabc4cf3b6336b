//! Requesting a producer id.

use ottla_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse, ProducerId};
use ottla_protocol::{ErrorCode, ProducerEpoch};

use super::batch::ProducerIdentity;
use crate::client::Client;
use crate::error::ClientError;

/// Requests a producer id from any broker, once. Without a transactional id every broker can assign one.
pub(crate) async fn init_producer_id(client: &Client) -> Result<ProducerIdentity, ClientError> {
    let build = |_| {
        InitProducerIdRequest::default()
            .with_transactional_id(None)
            // Has no meaning without a transaction, but must not be zero.
            .with_transaction_timeout_ms(i32::MAX)
            .with_producer_id(ProducerId(-1))
            .with_producer_epoch(-1)
    };
    // A broker whose disk is stalled has no IDs for as long as that lasts.
    let is_final =
        |response: &InitProducerIdResponse| !ErrorCode::from_code(response.error_code).retriable();
    let response = client.send_to_any_node_until(build, is_final).await?;
    match ErrorCode::from_code(response.error_code) {
        ErrorCode::None => Ok(ProducerIdentity {
            id: response.producer_id.0,
            epoch: ProducerEpoch(response.producer_epoch),
        }),
        code => Err(ClientError::rejected(
            "cannot obtain a producer ID",
            code,
            None,
        )),
    }
}
