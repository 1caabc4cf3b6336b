//! `GET /topics/{topic}/partitions/{partition}/records`. The broker keeps nothing from one request to the next.

use std::sync::Arc;

use ottla_client::consumer::FetchOutcome;
use ottla_client::{ConsumerConfig, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::Offset;
use tokio::time::Instant;

use super::call::GatewayCall;
use super::error::{GatewayError, GatewayErrorCode, GatewayResult};
use super::format::EmbeddedFormat;
use super::limits::READ_WAIT_DEFAULT;
use super::page::{BufferedFetch, PageRequest, RecordPage};
use super::topics::offset_of;

/// The `offset` of the next request. Records do not tell it where transactions have left gaps, and events have no offsets.
const NEXT_OFFSET: &str = "ottla-next-offset";

pub(super) async fn read(call: Arc<GatewayCall>) -> GatewayResult {
    let format = EmbeddedFormat::accepted(&call.headers, None)?;
    let request = PageRequest::of(&call, format, READ_WAIT_DEFAULT)?;
    let (offset, isolation) = (call.number::<u64>("offset")?, isolation(&call)?);
    let _turn = call.service().reads.begin(&call)?;
    let topic = call.topic(call.segment("topic")).await?;
    let partition = call.partition(&topic)?;
    let mut offset = match offset {
        Some(offset) => Offset(i64::try_from(offset).unwrap_or(i64::MAX)),
        None => offset_of(&call.client, &partition, OffsetSpec::Earliest).await?,
    };
    loop {
        let fetch = fetch(&call, request, isolation, &partition, offset).await?;
        let page = RecordPage::new(&call, request, fetch).await?;
        offset = page.positions.last().map_or(offset, |it| it.1);
        if page.count > 0 || Instant::now() >= request.deadline {
            let mut response = page.into_response(&call, format);
            response.headers_mut().insert(NEXT_OFFSET, offset.0.into());
            return Ok(response);
        }
    }
}

fn isolation(call: &GatewayCall) -> Result<IsolationLevel, GatewayError> {
    const NAME: &str = "isolation.level";
    let mut config = ConsumerConfig::default();
    let set = config.set(NAME, call.query(NAME).unwrap_or("read_committed"));
    set.map_err(|why| GatewayErrorCode::BadRequest.because(why.to_string()))?;
    Ok(config.isolation)
}

/// Waits for a leader also beyond the request's timeout: no records would say that there are none.
async fn fetch(
    call: &GatewayCall,
    request: PageRequest,
    isolation: IsolationLevel,
    partition: &TopicPartition,
    offset: Offset,
) -> Result<BufferedFetch, GatewayError> {
    let client = &call.client;
    let give_up_at = Instant::now() + client.config().call_timeout;
    loop {
        let leader = client.view().leader(&partition.topic, partition.partition);
        let (config, asked) = (request.fetch_config(isolation), (partition.clone(), offset));
        let fetches = client.fetch_once(leader, &config, vec![asked]).await;
        match &fetches[0].outcome {
            FetchOutcome::Failed(error) => return Err(error.clone().into()),
            FetchOutcome::Retry if Instant::now() < give_up_at => {}
            FetchOutcome::Retry => {
                let message = format!(
                    "The leader of partition {partition} is not available. Try \
                     again later."
                );
                return Err(GatewayErrorCode::KafkaRetriable.because(message));
            }
            FetchOutcome::Records(_) | FetchOutcome::Empty => {
                return BufferedFetch::new(&call.service().buffer, fetches);
            }
        }
    }
}
