//! InitProducerId: an idempotent producer gets an id that no other producer has; a transactional one gets its id and
//! next epoch, which fences all earlier instances.

use std::sync::Arc;

use ottla_broker_state::access::{Access, Reply};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::transactions::{submit_with_producer_id, transaction_version};
use ottla_protocol::extensions::jobs;
use ottla_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_protocol::{ErrorCode, ProducerEpoch};
use ottla_transactions::machine::TransactionInput;
use ottla_transactions::operations::{InitProducerId, ProducerIdAndEpoch};

use crate::handlers::transactions::request_producer::RequestProducer;

/// Values for "no producer id" and "no epoch".
const NONE: i64 = -1;
const NO_EPOCH: i16 = -1;
/// First version whose clients know PRODUCER_FENCED.
const FIRST_WITH_FENCED: i16 = 4;

pub(crate) fn handle(call: RequestContext<'_>, request: InitProducerIdRequest) -> Reply {
    let (access, allowed) = authorize(call, &request);
    if let Err(code) = allowed.and_then(|()| check(call, &request)) {
        return access.now(rejection(code));
    }
    if request.transactional_id.is_some() {
        return transactional(call, access, request);
    }
    if let Some(id) = call.broker.producer_ids.try_take() {
        return access.now(granted(ProducerIdAndEpoch {
            id,
            epoch: ProducerEpoch(0),
        }));
    }
    // A new block passes through the local metadata log. The producer should ask another broker.
    if call
        .broker
        .storage
        .directories
        .first()
        .condition()
        .is_stalled()
    {
        return access.now(rejection(ErrorCode::CoordinatorLoadInProgress));
    }
    let broker = Arc::clone(call.broker);
    access.later(async move {
        match broker.producer_ids.take(&broker.metadata).await {
            Ok(id) => granted(ProducerIdAndEpoch {
                id,
                epoch: ProducerEpoch(0),
            }),
            Err(code) => rejection(code),
        }
    })
}

fn authorize(
    call: RequestContext<'_>,
    request: &InitProducerIdRequest,
) -> (Access, Result<(), ErrorCode>) {
    let (access, allowed, rejection) = match &request.transactional_id {
        Some(id) => {
            let (access, allowed) =
                call.authorize(Operation::Write, AclResource::TransactionalId(id));
            (
                access,
                allowed,
                ErrorCode::TransactionalIdAuthorizationFailed,
            )
        }
        None => {
            let (access, allowed) = call.authorize_by_any(&[
                (Operation::IdempotentWrite, AclResource::Cluster),
                (Operation::Write, AclResource::AnyTopic),
            ]);
            (access, allowed, ErrorCode::ClusterAuthorizationFailed)
        }
    };
    (access, allowed.then_some(()).ok_or(rejection))
}

fn check(call: RequestContext<'_>, request: &InitProducerIdRequest) -> Result<(), ErrorCode> {
    // From version 3 on, requests contain the producer's previous id and epoch: both or neither. Without a
    // transactional id the producer gets a new id either way.
    if (request.producer_id.0 == NONE) != (request.producer_epoch == NO_EPOCH) {
        return Err(ErrorCode::InvalidRequest);
    }
    if let Some(id) = &request.transactional_id {
        let config = &call.broker.config.transactions.coordinator;
        InitProducerId::check(id, request.transaction_timeout_ms, config)?;
    }
    Ok(())
}

fn transactional(
    call: RequestContext<'_>,
    access: Access,
    request: InitProducerIdRequest,
) -> Reply {
    let version = call.version();
    let id = request.transactional_id.map(|id| id.to_string());
    let transactional_id = id.unwrap_or_default();
    let expected = ProducerIdAndEpoch {
        id: request.producer_id.0,
        epoch: ProducerEpoch(request.producer_epoch),
    };
    let broker = Arc::clone(call.broker);
    let id = transactional_id.clone();
    let requester = RequestProducer::of(call, &id);
    let decided =
        submit_with_producer_id(call.broker, transactional_id, move |fresh_producer_id| {
            TransactionInput::InitProducerId(InitProducerId {
                transactional_id: id.clone(),
                timeout_ms: request.transaction_timeout_ms,
                expected: (expected.id != NONE).then_some(expected),
                fresh_producer_id,
                server_version: transaction_version(&broker),
                // The IDs of jobs are limited by their partitions, and clients must not be able to stop them.
                is_memory_full: broker.transactions.coordinators.is_memory_full()
                    && !id.starts_with(jobs::ID_PREFIX),
            })
        });
    access.later(async move {
        match decided.await {
            Ok(producer) => {
                requester.register();
                granted(producer)
            }
            Err(ErrorCode::ProducerFenced) if version < FIRST_WITH_FENCED => {
                rejection(ErrorCode::InvalidProducerEpoch)
            }
            Err(code) => rejection(code),
        }
    })
}

fn granted(producer: ProducerIdAndEpoch) -> InitProducerIdResponse {
    InitProducerIdResponse::default()
        .with_producer_id(producer.id.into())
        .with_producer_epoch(producer.epoch.0)
}

fn rejection(code: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse::default()
        .with_error_code(code.code())
        .with_producer_id(NONE.into())
        .with_producer_epoch(NO_EPOCH)
}
