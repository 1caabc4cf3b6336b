//! The workers of functions and the endpoint of a push subscription. Both are slow at times, and fail.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use ottla_http_client::Endpoint;
use ottla_http_client::{HttpError, WebhookResponse};
use ottla_job_rules::function::frames::{
    FunctionResult, RecordOutcome, ResultPart, WorkerBatch, frame, outcomes_frame,
};
use ottla_job_rules::function::state::StateChain;
use ottla_job_runner::JobHost;
use ottla_platform::child::{ChildEnd, ChildPipes};
use ottla_security::destinations::Destination;
use ottla_security::tls::ClientConfig;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::time::sleep;

use super::workload::{chance, now, random_below, random_duration};
use crate::history::RecordValue;
use crate::job_history::{FUNCTION_TARGETS, ProgramAction, next_state};

thread_local! {
    /// The records that the endpoint has accepted, until the clients take them. A run has one thread.
    pub(super) static PUSHED: RefCell<Vec<RecordValue>> = const { RefCell::new(Vec::new()) };
}

pub(super) struct SimulatedHost(pub(super) ottla_tiering::Store);

impl JobHost for SimulatedHost {
    fn open_store(&self, _: &str) -> io::Result<ottla_tiering::Store> {
        Ok(self.0.clone())
    }

    fn start_worker(&self, _: &str) -> io::Result<ChildPipes> {
        if chance(20) {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        let (own, other) = tokio::io::duplex(64 << 10);
        let ((output, input), worker) = (tokio::io::split(own), tokio::spawn(work(other)));
        let ended = worker
            .map(|it| it.ok().and_then(Result::ok).unwrap_or(ChildEnd::Killed))
            .boxed();
        Ok(ChildPipes {
            input: Box::new(input),
            output: Box::new(output),
            errors: Box::new(tokio::io::empty()),
            ended,
        })
    }

    fn endpoint(
        &self,
        _: Destination,
        _: Duration,
        _: Option<&ClientConfig>,
    ) -> Result<Endpoint, HttpError> {
        Ok(Arc::new(|_, body| respond(value_in(&body)).boxed()))
    }
}

fn value_in(bytes: &[u8]) -> RecordValue {
    String::from_utf8_lossy(bytes)
        .trim()
        .parse()
        .expect("the clients write only numbers")
}

async fn read_frame(pipe: &mut DuplexStream) -> io::Result<Bytes> {
    let mut body = vec![0; pipe.read_u32().await? as usize];
    pipe.read_exact(&mut body).await.map(|_| body.into())
}

async fn work(mut pipe: DuplexStream) -> io::Result<ChildEnd> {
    read_frame(&mut pipe).await?;
    pipe.write_all(&frame(0, |_| {})).await?;
    let mut is_fresh = true;
    loop {
        let batch = WorkerBatch::decode(read_frame(&mut pipe).await?)
            .expect("the broker sends valid frames");
        sleep(random_duration(if chance(30) { 2_000 } else { 10 })).await;
        if chance(30) {
            // A worker that has run out of memory after other records does not make this record fail.
            return Ok(if is_fresh || chance(2) {
                ChildEnd::Killed
            } else {
                ChildEnd::Crashed
            });
        }
        let count = if chance(5) {
            1 + random_below(batch.records.len() as u64) as usize
        } else {
            batch.records.len()
        };
        let mut states = StateChain::default();
        let outcomes = batch.records[..count]
            .iter()
            .enumerate()
            .map(|(at, record)| {
                let value = value_in(record.value.as_deref().unwrap_or_default());
                let Some(previous) = batch.previous.get(at) else {
                    return outcome_of(value);
                };
                let outcome = with_state(states.resolve(previous), value);
                states.push(previous, record, &outcome);
                Some(outcome)
            });
        let Some(outcomes) = outcomes.collect::<Option<Vec<_>>>() else {
            return Ok(ChildEnd::Crashed);
        };
        pipe.write_all(&outcomes_frame(&outcomes)).await?;
        is_fresh = false;
    }
}

fn with_state(previous: Option<Bytes>, value: RecordValue) -> RecordOutcome {
    // A state in the format text comes as a JSON string.
    let previous =
        previous.map(|it| value_in(&Vec::from_iter(it.into_iter().filter(u8::is_ascii_digit))));
    let result = |state: Option<u64>| FunctionResult {
        topic: None,
        timestamp: 1,
        key: ResultPart::Unchanged,
        value: state.map_or(ResultPart::Null, |it| {
            ResultPart::Json(it.to_string().into())
        }),
        headers: None,
    };
    Ok(Vec::from_iter(next_state(previous, value).map(result)))
}

/// Returns `None` if the record ends the worker.
fn outcome_of(value: RecordValue) -> Option<RecordOutcome> {
    let result = |topic: &&str| FunctionResult {
        topic: Some((*topic).to_owned()),
        timestamp: 1,
        key: ResultPart::Unchanged,
        value: ResultPart::Unchanged,
        headers: None,
    };
    match ProgramAction::of(value) {
        ProgramAction::Write(topics) => Some(Ok(topics.iter().map(result).collect())),
        ProgramAction::Misroute => Some(Ok([FUNCTION_TARGETS[0], "elsewhere"]
            .iter()
            .map(result)
            .collect())),
        ProgramAction::Fail => Some(Err("the program has failed".to_owned())),
        ProgramAction::Crash => None,
    }
}

async fn respond(value: RecordValue) -> Result<WebhookResponse, HttpError> {
    sleep(random_duration(if chance(50) { 3_000 } else { 40 })).await;
    let status = match value % 23 {
        _ if now().as_secs() % 15 == 9 => {
            return Err(io::Error::from(io::ErrorKind::ConnectionRefused).into());
        }
        0 => 400,
        1 => 500,
        _ if chance(15) => [500, 503, 429][random_below(3) as usize],
        _ => 204,
    };
    PUSHED.with_borrow_mut(|it| it.extend((status == 204).then_some(value)));
    Ok(WebhookResponse {
        status,
        retry_after_ms: None,
        body: Vec::new(),
    })
}
