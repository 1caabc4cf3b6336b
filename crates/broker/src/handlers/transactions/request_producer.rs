//! The producer of a transactional request: its connection, and the errors that it understands.

use std::sync::Arc;

use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_network::server::{ClientPeer, ResponseAction};
use ottla_protocol::ErrorCode;
use ottla_protocol::response::Response;

/// The producer of a request, where the client uses one epoch for all transactions.
pub(super) struct RequestProducer {
    broker: Arc<BrokerContext>,
    peer: Arc<ClientPeer>,
    transactional_id: String,
}

impl RequestProducer {
    pub(super) fn of(call: RequestContext<'_>, transactional_id: &str) -> RequestProducer {
        RequestProducer {
            broker: Arc::clone(call.broker),
            peer: Arc::clone(call.peer),
            transactional_id: transactional_id.to_owned(),
        }
    }

    pub(super) fn broker(&self) -> &Arc<BrokerContext> {
        &self.broker
    }

    /// Whether the producer has to retry: it has used a newer connection, and may have abandoned this one.
    pub(super) fn is_stale(&self) -> bool {
        let connections = &self.broker.transactions.producer_connections;
        connections.is_stale(&self.transactional_id, self.peer.connection_id)
    }

    /// Creates the response, given its error code.
    pub(super) fn respond(&self, code: ErrorCode, response: impl Into<Response>) -> ResponseAction {
        let connections = &self.broker.transactions.producer_connections;
        connections.record_response(&self.transactional_id, self.peer.connection_id, code);
        ResponseAction::Send(response.into())
    }
}

/// Maps an error code for a client that may not know PRODUCER_FENCED; a request that was not processed gets a retriable
/// error.
pub(super) fn error_for_version(
    version: i16,
    first_with_fenced: i16,
    code: ErrorCode,
) -> ErrorCode {
    match code {
        ErrorCode::ProducerFenced if version < first_with_fenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::NetworkException => ErrorCode::ConcurrentTransactions,
        code => code,
    }
}
