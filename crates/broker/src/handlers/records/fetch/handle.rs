//! Handles one request, from its session to its reply.
//!
//! A read with too little data is repeated when one of the partitions changes. Data that is not recent or not in
//! memory is read on a thread that may block, before it goes to the socket.

use std::time::Duration;

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::fetch_session::{FetchContext, StartedFetch};
use ottla_platform::work::blocking;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::lookup::LOOKUP_TAG;
use ottla_protocol::fetch::FetchResponse;
use ottla_protocol::messages::FetchRequest;
use ottla_replication::PartitionWaiter;
use tokio::time::Instant;

use super::read::{self, PendingFetch, ReadPass};
use super::replica_selection::RackAwareSelection;
use super::{lookup, request, response};

pub(crate) fn handle(call: RequestContext<'_>, request: FetchRequest) -> Reply {
    if let Some(field) = request.unknown_tagged_fields.get(&LOOKUP_TAG) {
        return lookup::handle(call, &request, field.clone());
    }
    let image = call.metadata_image();
    let limits = match read::FetchRequestLimits::of(call, &request) {
        Ok(limits) => limits,
        Err(code) => {
            return Access::open(Open::Rejection).now(response::rejected(call, &request, code));
        }
    };
    let max_wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    let nearest = RackAwareSelection::new(call, &request.rack_id);
    let session_request = request::session_request(call, &image, request);
    let begun = {
        let now_ms = call.broker.clock.now_ms();
        let sessions = &call.broker.fetches.sessions;
        sessions.begin(session_request, now_ms, |id| request::name_of(&image, id))
    };
    let StartedFetch { context, targets } = begun;
    if let FetchContext::Rejected(error) = context {
        return Access::open(Open::Rejection).now(rejected(error));
    }
    let (access, reading) = PendingFetch::new(call, &image, targets, limits, nearest);
    let round = reading.read_cached();
    let max_wait = round
        .as_ref()
        .map_or(max_wait, |it| it.wait_max(&reading, max_wait));
    let deadline = Instant::now() + max_wait;
    let Some(round) = round else {
        return access.later(finish_cold(reading, context, deadline));
    };
    if max_wait.is_zero() || round.is_enough(&reading) {
        return access.now(response::finish(reading, round, context));
    }
    access.later(finish_later(reading, round, context, deadline))
}

fn rejected(error: ErrorCode) -> FetchResponse {
    FetchResponse {
        error_code: error.code(),
        ..FetchResponse::default()
    }
}

async fn finish_cold(
    reading: PendingFetch,
    context: FetchContext,
    deadline: Instant,
) -> FetchResponse {
    let read = blocking(move || (reading.read_once(), reading)).await;
    let Ok((round, reading)) = read else {
        // The runtime is shutting down, and the connection with it.
        return rejected(ErrorCode::BrokerNotAvailable);
    };
    if Instant::now() >= deadline || round.is_enough(&reading) {
        return response::finish(reading, round, context);
    }
    finish_later(reading, round, context, deadline).await
}

async fn finish_later(
    reading: PendingFetch,
    mut round: ReadPass,
    context: FetchContext,
    deadline: Instant,
) -> FetchResponse {
    let waiter = PartitionWaiter::new();
    let _registrations = round.register(&waiter);
    let is_ready = || reading.try_complete(&mut round);
    let purgatory = &reading.broker.fetches.purgatory;
    if !purgatory.wait(&waiter, deadline, is_ready).await {
        round = reading.read_once();
    }
    response::finish(reading, round, context)
}
