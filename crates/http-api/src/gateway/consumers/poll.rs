//! `GET /consumers/{group}/instances/{instance}/records`. It answers as soon as there are records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use hyper::Method;
use ottla_client::consumer::{ConsumerError, FetchOutcome, FetchPosition};
use tokio::time::{Instant, sleep_until};

use super::state::ConsumerState;
use super::table::InstanceInUse;
use crate::gateway::call::GatewayCall;
use crate::gateway::error::{GatewayError, GatewayErrorCode, GatewayResult};
use crate::gateway::format::EmbeddedFormat;
use crate::gateway::page::{PageRequest, RecordPage};
use crate::reply::rejection;

/// As Kafka's `fetch.max.wait.ms`. After it, heartbeats and other requests about the consumer have their turn.
const FETCH_WAIT_MAX: Duration = Duration::from_millis(500);
/// Between two looks at a consumer that has no partitions.
const ASSIGNMENT_WAIT: Duration = Duration::from_millis(100);

pub(in crate::gateway) async fn poll(call: Arc<GatewayCall>) -> GatewayResult {
    // It moves the consumer on, which pages of other sites must not do.
    let guard = &call.admission.services.guard;
    if let Err(error) = guard.check(&Method::POST, &call.headers) {
        return Ok(rejection(&error));
    }
    let instance = InstanceInUse::of(&call)?;
    let _turn = call.service().reads.begin(&call)?;
    let request = {
        let mut state = instance.lock().await?;
        let format = EmbeddedFormat::accepted(&call.headers, Some(state.options.format))?;
        let request = PageRequest::of(&call, format, state.options.wait)?;
        state.positions.confirm();
        request
    };
    loop {
        let mut state = instance.lock().await?;
        let page = next_page(&call, request, &mut state).await?;
        drop(state);
        let now = Instant::now();
        match page {
            Some(page) if page.count > 0 => return Ok(page.into_response(&call, request.format)),
            _ if now >= request.deadline => {
                return Ok(RecordPage::default().into_response(&call, request.format));
            }
            Some(_) => {}
            None => sleep_until(request.deadline.min(now + ASSIGNMENT_WAIT)).await,
        }
    }
}

/// `None` without partitions. Positions move after the last wait, so a client that goes away before that loses nothing.
async fn next_page(
    call: &Arc<GatewayCall>,
    request: PageRequest,
    state: &mut ConsumerState,
) -> Result<Option<RecordPage>, GatewayError> {
    let positions = state.prepare_fetch().await?;
    if positions.is_empty() {
        return Ok(None);
    }
    let mut config = request.fetch_config(state.options.kafka.isolation);
    config.max_wait = config.max_wait.min(FETCH_WAIT_MAX);
    config.min_bytes = state.options.kafka.min_bytes.max(1);
    let Some(fetch) = state.fetches.next(positions.clone(), &config).await else {
        return Ok(Some(RecordPage::default()));
    };
    let mut fetch = fetch?;
    let partitions = &mut fetch.partitions;
    partitions.retain(|it| positions.get(&it.partition) == Some(&it.from));
    let mut out_of_range = Vec::new();
    let mut epochs = BTreeMap::new();
    for response in &fetch.partitions {
        if let Some(end) = response.diverges_at {
            state.fetches.reached.remove(&response.partition);
            (state.positions).move_to(response.partition.clone(), end.min(response.from));
        }
        match &response.outcome {
            FetchOutcome::Records(records) => {
                let headers = records.batches().iter().map(|it| &it.header);
                let starts = headers.map(|it| (it.base_offset, it.partition_leader_epoch));
                epochs.insert(response.partition.clone(), Vec::from_iter(starts));
            }
            FetchOutcome::Failed(ConsumerError::OutOfRange { .. }) => {
                out_of_range.push(response.partition.clone());
            }
            FetchOutcome::Failed(error) => {
                let error = GatewayError::from(error.clone());
                // The coordinator takes the partitions of a deleted topic away.
                if error.code != GatewayErrorCode::TopicNotFound || state.subscription().is_none() {
                    return Err(error);
                }
            }
            FetchOutcome::Empty | FetchOutcome::Retry => {}
        }
    }
    state.reset(out_of_range).await?;
    let mut page = RecordPage::new(call, request, fetch).await?;
    for (partition, offset) in std::mem::take(&mut page.positions) {
        let mut batches = epochs.get(&partition).into_iter().flatten();
        let last_epoch = batches.rfind(|it| it.0 < offset).map(|it| it.1);
        (state.fetches.reached).insert(partition.clone(), FetchPosition { offset, last_epoch });
        state.positions.move_to(partition, offset);
    }
    Ok(Some(page))
}
