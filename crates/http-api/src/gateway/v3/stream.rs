//! `POST …/topics/{topic}/records`. The body is a sequence of records, and the response has a result for each, in the same order.
//!
//! Records that arrive together are written together. The next ones are read only when the client takes the results.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use futures::StreamExt;
use http_body_util::BodyExt;
use ottla_client::text::timestamps::format_timestamp_ms;
use ottla_record_formats::json_stream::JsonSplitter;
use serde_json::{Value, json};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use super::record::{ConvertedRecord, RecordConverter};
use super::resource::{JSON, cluster_id, with_code_of_version_3};
use crate::gateway::append::append;
use crate::gateway::call::GatewayCall;
use crate::gateway::error::{GatewayError, GatewayErrorCode, GatewayResult};
use crate::gateway::json_slices::unprocessable;
use crate::gateway::limits::{
    BATCH_BYTES_MAX, PRODUCED_BYTES_MAX, STREAM_GROUP_RECORDS_MAX, STREAM_IDLE_MAX, STREAM_LINGER,
};
use crate::gateway::produce::{partition_for, random_partition, topic};
use crate::reply::response;

/// Of the message in a result, since a group has many results.
const MESSAGE_CHARACTERS_MAX: usize = 500;
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

struct RecordStream {
    call: Arc<GatewayCall>,
    /// `None` once nothing more is read.
    body: Option<Body>,
    splitter: JsonSplitter,
    /// For the bytes that have been read, until their records are written.
    memory: Option<OwnedSemaphorePermit>,
}

pub(super) async fn produce(call: Arc<GatewayCall>, body: Body) -> GatewayResult {
    topic(&call).await?;
    let mut stream = RecordStream {
        call,
        body: Some(body),
        splitter: JsonSplitter::default(),
        memory: None,
    };
    // A client that expects "100 Continue" gets that only if the body is read before the response begins.
    let first = stream
        .next_results()
        .await
        .ok_or_else(|| unprocessable("The request body contains no records."))?;
    let rest = futures::stream::unfold(stream, async |mut stream| {
        Some((stream.next_results().await?, stream))
    });
    let all = futures::stream::iter([first])
        .chain(rest)
        .map(Ok::<_, Infallible>);
    Ok(response(JSON, Body::from_stream(all)))
}

impl RecordStream {
    /// The results of the next group of records, and last the error that ends the stream.
    async fn next_results(&mut self) -> Option<String> {
        let mut objects = Vec::new();
        let ending = self.read_group(&mut objects).await.err();
        let count = objects.len();
        let written = write(&self.call, objects).await;
        let mut results = written.unwrap_or_else(|error| vec![Err(error); count]);
        if let Some(error) = ending {
            (self.body, self.splitter) = (None, JsonSplitter::default());
            results.push(Err(error));
        }
        self.memory = self
            .memory
            .take()
            .and_then(|mut it| it.split(self.splitter.pending().len()));
        let lines = results
            .into_iter()
            .map(|it| format!("{}\r\n", it.unwrap_or_else(error_json)));
        Some(lines.collect::<String>()).filter(|it| !it.is_empty())
    }

    async fn read_group(&mut self, objects: &mut Vec<Bytes>) -> Result<(), GatewayError> {
        let (mut size_bytes, mut deadline) = (0, Instant::now() + STREAM_IDLE_MAX);
        while objects.len() < STREAM_GROUP_RECORDS_MAX && size_bytes < BATCH_BYTES_MAX {
            if let Some(object) = self.next_object()? {
                size_bytes += object.len();
                objects.push(object);
                deadline = Instant::now() + STREAM_LINGER;
                continue;
            }
            let incomplete =
                || GatewayErrorCode::BadRequest.because("The request body is incomplete.");
            let Some(body) = &mut self.body else {
                return if self.splitter.pending().is_empty() {
                    Ok(())
                } else {
                    Err(incomplete())
                };
            };
            match timeout_at(deadline, body.frame()).await {
                Ok(Some(frame)) => self.push(
                    &frame
                        .map_err(|_| incomplete())?
                        .into_data()
                        .unwrap_or_default(),
                )?,
                Ok(None) => self.body = None,
                Err(_) if !objects.is_empty() => break,
                Err(_) => {
                    let message = format!(
                        "No record was received within {} s.",
                        STREAM_IDLE_MAX.as_secs()
                    );
                    return Err(GatewayErrorCode::RequestTimeout.because(message));
                }
            }
        }
        Ok(())
    }

    fn next_object(&mut self) -> Result<Option<Bytes>, GatewayError> {
        let is_separator = |it: u8| it.is_ascii_whitespace() || BYTE_ORDER_MARK.contains(&it);
        let next = self.splitter.next_value(is_separator);
        match next.as_deref().unwrap_or(self.splitter.pending()).first() {
            None | Some(b'{') => Ok(next),
            Some(_) => Err(GatewayErrorCode::BadRequest.because(
                "The request body must be a sequence of JSON objects, without commas or brackets around them.",
            )),
        }
    }

    fn push(&mut self, bytes: &[u8]) -> Result<(), GatewayError> {
        if self.splitter.pending().len() > PRODUCED_BYTES_MAX {
            return Err(GatewayErrorCode::TooLarge.because(format!(
                "A record exceeds the limit of {PRODUCED_BYTES_MAX} bytes."
            )));
        }
        let taken = self.call.service().buffer.take(bytes.len())?;
        match &mut self.memory {
            Some(memory) => memory.merge(taken),
            None => self.memory = Some(taken),
        }
        self.splitter.push(bytes);
        Ok(())
    }
}

/// A record that cannot be converted fails alone.
async fn write(
    call: &Arc<GatewayCall>,
    objects: Vec<Bytes>,
) -> Result<Vec<Result<Value, GatewayError>>, GatewayError> {
    if objects.is_empty() {
        return Ok(Vec::new());
    }
    let topic = call.topic(call.segment("topic")).await?;
    let (any, now_ms, cluster_id) = (
        random_partition(call, &topic),
        call.broker().clock.now_ms(),
        cluster_id(call),
    );
    let mut converter = RecordConverter::default();
    let (mut results, mut records, mut partitions, mut memory) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for object in objects {
        results.push(converter.convert(call, object).await.and_then(|ConvertedRecord { record, reports }| {
            let partition = partition_for(&record, &topic, any)?;
            // The batches are copies.
            memory.push(call.service().buffer.take(2 * record.size_bytes())?);
            let timestamp = format_timestamp_ms(record.timestamp.unwrap_or(now_ms));
            let mut result = json!({"error_code": 200, "cluster_id": cluster_id, "topic_name": &*topic.name, "timestamp": timestamp});
            for (name, report) in ["key", "value"].into_iter().zip(reports).filter(|it| !it.1.is_null()) {
                result[name] = report;
            }
            records.push(record);
            partitions.push(partition);
            Ok(result)
        }));
    }
    let outcomes = append(call, &records, partitions, now_ms).await;
    call.service()
        .produced_records
        .add(outcomes.iter().flatten().count() as u64);
    let mut outcomes = outcomes.into_iter();
    let complete = |result: Result<Value, GatewayError>| {
        let mut result = result?;
        let (partition, offset) = outcomes
            .next()
            .expect("each converted record has an outcome")?;
        (result["partition_id"], result["offset"]) = (json!(partition), json!(offset.0));
        Ok(result)
    };
    Ok(results.into_iter().map(complete).collect())
}

fn error_json(error: GatewayError) -> Value {
    let error = with_code_of_version_3(error);
    let message = String::from_iter(error.message.chars().take(MESSAGE_CHARACTERS_MAX));
    json!({"error_code": error.code as u16, "message": message})
}
