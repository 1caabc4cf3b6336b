//! ListTransactions: the transactional ids that this broker coordinates.

use std::sync::Arc;

use futures::future::join_all;
use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::limits::{PATTERN_TIME_MAX, TRANSACTION_PATTERN_BYTES_MAX};
use ottla_platform::clock::Clock;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::list_transactions_response::TransactionState;
use ottla_protocol::messages::{ListTransactionsRequest, ListTransactionsResponse, StrBytes};
use ottla_transactions::machine::{TransactionInput, TransactionReply as Decision};
use ottla_transactions::operations::{ListTransactions, TransactionListing};
use ottla_transactions::state::TransactionPhase;
use regex::Regex;

pub(crate) fn handle(call: RequestContext<'_>, request: ListTransactionsRequest) -> Reply {
    let (machines, is_loading) = call.broker.transactions.coordinators.loaded_shards();
    if is_loading {
        let code = ErrorCode::CoordinatorLoadInProgress;
        return Access::open(Open::Rejection).now(rejection(code));
    }
    let pattern = request.transactional_id_pattern.filter(|it| !it.is_empty());
    if pattern
        .as_ref()
        .is_some_and(|it| it.len() > TRANSACTION_PATTERN_BYTES_MAX)
    {
        let code = ErrorCode::InvalidRegularExpression;
        return Access::open(Open::Rejection).now(rejection(code));
    }
    let named = |name: &StrBytes| {
        TransactionPhase::ALL
            .into_iter()
            .find(|it| it.name() == &**name)
    };
    let is_unknown = |name: &&StrBytes| named(name).is_none();
    let unknown: Vec<StrBytes> = request
        .state_filters
        .iter()
        .filter(is_unknown)
        .cloned()
        .collect();
    let filter = ListTransactions {
        producer_ids: request.producer_id_filters.iter().map(|id| id.0).collect(),
        phases: (!request.state_filters.is_empty())
            .then(|| request.state_filters.iter().filter_map(named).collect()),
        duration_ms: request.duration_filter,
    };
    let answers = machines.iter().map(|(_, machine)| {
        machine
            .handle
            .submit(TransactionInput::List(filter.clone()))
    });
    let answers = join_all(answers.collect::<Vec<_>>());
    let (access, visible) = call.visible(Operation::Describe);
    let (patterns, clock) = (
        Arc::clone(&call.broker.groups.pattern_resolver),
        Arc::clone(&call.broker.clock),
    );
    access.later(async move {
        let mut all = Vec::new();
        for answer in answers.await {
            // The transactions of a state machine that stopped meanwhile are on another broker.
            if let Ok(Decision::List(listed)) = answer {
                all.extend(listed);
            }
        }
        all.retain(|it| visible.contain(AclResource::TransactionalId(&it.transactional_id)));
        if let Some(pattern) = pattern {
            let matched = patterns.run_for_request(move || matching(&pattern, all, &*clock));
            all = match matched.await {
                Some(Some(matched)) => matched,
                Some(None) => return rejection(ErrorCode::InvalidRegularExpression),
                None => return rejection(ErrorCode::CoordinatorNotAvailable),
            };
        }
        let states = all.into_iter().map(shown).collect();
        ListTransactionsResponse::default()
            .with_unknown_state_filters(unknown)
            .with_transaction_states(states)
    })
}

/// Those whose whole ID matches. `None` if the pattern is invalid, or takes too long. Blocks.
fn matching(
    pattern: &str,
    mut all: Vec<TransactionListing>,
    clock: &dyn Clock,
) -> Option<Vec<TransactionListing>> {
    let pattern = Regex::new(&format!("^(?:{pattern})$")).ok()?;
    let (deadline, mut is_late) = (clock.monotonic() + PATTERN_TIME_MAX, false);
    all.retain(|it| {
        is_late = is_late || clock.monotonic() > deadline;
        !is_late && pattern.is_match(&it.transactional_id)
    });
    (!is_late).then_some(all)
}

fn shown(listed: TransactionListing) -> TransactionState {
    TransactionState::default()
        .with_transactional_id(StrBytes::from_string(listed.transactional_id).into())
        .with_producer_id(listed.producer_id.into())
        .with_transaction_state(StrBytes::from_static_str(listed.phase.name()))
}

fn rejection(code: ErrorCode) -> ListTransactionsResponse {
    ListTransactionsResponse::default().with_error_code(code.code())
}
