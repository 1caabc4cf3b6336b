//! The producer of a transactional request: its connection, and the errors that it understands.

use std::sync::Arc;

use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::transactions::RequestArrival;
use ottla_network::server::ResponseAction;
use ottla_protocol::ErrorCode;
use ottla_protocol::response::Response;

/// The producer of a request, where the client uses one epoch for all transactions.
pub(crate) struct RequestProducer {
    broker: Arc<BrokerContext>,
    arrival: RequestArrival,
    transactional_id: String,
}

impl RequestProducer {
    pub(crate) fn of(call: RequestContext<'_>, transactional_id: &str) -> RequestProducer {
        let coordinators = &call.broker.transactions.coordinators;
        RequestProducer {
            broker: Arc::clone(call.broker),
            arrival: RequestArrival {
                connection: call.peer.connection_id,
                coordinator_epoch: coordinators.leading_epoch(transactional_id),
            },
            transactional_id: transactional_id.to_owned(),
        }
    }

    pub(super) fn broker(&self) -> &Arc<BrokerContext> {
        &self.broker
    }

    /// Whether the producer has to retry, because it may have abandoned this connection.
    pub(super) fn is_stale(&self) -> bool {
        let connections = &self.broker.transactions.producer_connections;
        connections.is_stale(&self.transactional_id, self.arrival)
    }

    /// Notes that the producer was initialized on this connection.
    pub(crate) fn register(&self) {
        let connections = &self.broker.transactions.producer_connections;
        connections.register(&self.transactional_id, self.arrival);
    }

    /// Creates the response, given its error code.
    pub(super) fn respond(&self, code: ErrorCode, response: impl Into<Response>) -> ResponseAction {
        let connections = &self.broker.transactions.producer_connections;
        connections.record_response(&self.transactional_id, self.arrival, code);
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
