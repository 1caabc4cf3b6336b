//! AddOffsetsToTxn: adds a group's partition of `__consumer_offsets` to a transaction that is about to commit offsets
//! of the group.

use std::future::Future;

use ottla_broker_state::access::Reply;
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::transactions::{AddPartitionsInput, add_partitions_locally};
use ottla_metadata::topic_name::CONSUMER_OFFSETS;
use ottla_network::server::ResponseAction;
use ottla_protocol::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use ottla_protocol::{ErrorCode, ProducerEpoch};

use super::request_producer::{RequestProducer, error_for_version};
use crate::handlers::groups::authorize_in_transaction;
use crate::handlers::topics::auto_create;

/// First version whose clients know PRODUCER_FENCED.
const FIRST_WITH_FENCED: i16 = 2;
/// Clients that send this request use one epoch for all transactions.
const CLIENT_VERSION: i16 = 0;

pub(crate) fn handle(call: RequestContext<'_>, request: AddOffsetsToTxnRequest) -> Reply {
    let (transactional_id, group_id) = (&request.transactional_id, &request.group_id);
    let (access, allowed) = authorize_in_transaction(call, transactional_id, group_id);
    if let Err(code) = allowed {
        return access.now(response(code));
    }
    let producer = RequestProducer::of(call, &request.transactional_id);
    let version = call.version();
    // Clients look for the group's coordinator only after this request.
    if call.metadata_image().topic(CONSUMER_OFFSETS).is_some() {
        return access.act_later(add(producer, request, version));
    }
    let creation = auto_create(call, vec![CONSUMER_OFFSETS.to_owned()]);
    access.act_later(async move {
        creation.await;
        add(producer, request, version).await
    })
}

/// The request is queued now; the future only waits.
fn add(
    producer: RequestProducer,
    request: AddOffsetsToTxnRequest,
    version: i16,
) -> impl Future<Output = ResponseAction> + Send + use<> {
    let added = partition_of(producer.broker(), &request.group_id).map(|partition| {
        let addition = AddPartitionsInput {
            transactional_id: request.transactional_id.to_string(),
            producer_id: request.producer_id.0,
            producer_epoch: ProducerEpoch(request.producer_epoch),
            partitions: vec![(CONSUMER_OFFSETS.to_owned(), partition)],
            adds_by: Some(CLIENT_VERSION),
            waits: false,
            is_stale: producer.is_stale(),
        };
        add_partitions_locally(producer.broker(), addition)
    });
    async move {
        let code = match added {
            Ok(added) => added.await.codes.first().copied(),
            Err(code) => Some(code),
        };
        let code = error_for_version(version, FIRST_WITH_FENCED, code.unwrap_or(ErrorCode::None));
        producer.respond(code, response(code))
    }
}

/// The partition of the group's offsets.
fn partition_of(broker: &BrokerContext, group_id: &str) -> Result<i32, ErrorCode> {
    let partition = broker.groups.coordinators.partition_of(group_id);
    let (_, number) = partition.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
    Ok(number)
}

fn response(code: ErrorCode) -> AddOffsetsToTxnResponse {
    AddOffsetsToTxnResponse::default().with_error_code(code.code())
}
