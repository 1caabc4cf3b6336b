//! A request to the gateway: its parameters, and the client that acts for its sender.

use std::str::FromStr;
use std::sync::Arc;

use axum::extract::{FromRequestParts, Query, RawPathParams, Request};
use hyper::HeaderMap;
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::schemas::SubjectRights;
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, TopicPartition};
use ottla_protocol::ErrorCode;
use serde::Serialize;

use super::error::{GatewayError, GatewayErrorCode, GatewayResult};
use super::format::KAFKA_JSON;
use super::service::GatewayService;
use crate::body::RequestBody;
use crate::registry::shown;
use crate::reply::{response, to_json};
use crate::routes::Admission;

pub(super) struct GatewayCall {
    pub(super) admission: Admission,
    /// Its connections are those of the HTTP connection.
    pub(super) client: Client,
    pub(super) headers: HeaderMap,
    path: Vec<(String, String)>,
    query: Vec<(String, String)>,
    pub(super) body: RequestBody,
}

impl GatewayCall {
    /// `parameters` are those that the query may have.
    pub(super) async fn read(
        request: Request,
        admission: Admission,
        parameters: &[&str],
    ) -> Result<GatewayCall, GatewayError> {
        let (mut head, body) = request.into_parts();
        let not_text = || GatewayErrorCode::BadRequest.because("The URL is not valid UTF-8.");
        let path = RawPathParams::from_request_parts(&mut head, &()).await;
        let path = path.map_err(|_| not_text())?;
        let path = path.iter().map(|(a, b)| (a.to_owned(), b.to_owned()));
        let path = path.collect();
        let Query(query): Query<Vec<(String, String)>> =
            Query::try_from_uri(&head.uri).map_err(|_| not_text())?;
        let body = admission.services.body_memory.read(body).await?;
        if let Some((name, _)) = query.iter().find(|it| !parameters.contains(&&*it.0)) {
            let message = format!(
                "This endpoint does not support the query parameter '{}'.",
                shown(name)
            );
            return Err(GatewayErrorCode::BadRequest.because(message));
        }
        Ok(GatewayCall {
            client: admission.client(),
            headers: head.headers,
            admission,
            path,
            query,
            body,
        })
    }

    pub(super) fn broker(&self) -> &BrokerContext {
        &self.admission.services.broker
    }

    pub(super) fn service(&self) -> &Arc<GatewayService> {
        &self.admission.services.gateway
    }

    pub(super) fn rights(&self) -> SubjectRights<'_> {
        SubjectRights {
            broker: self.broker(),
            peer: &self.admission.caller.peer,
            api: "GetSchema",
        }
    }

    /// Empty if the path has none with this name.
    pub(super) fn segment(&self, name: &str) -> &str {
        let found = self.path.iter().find(|(own, _)| own == name);
        found.map_or("", |(_, value)| value)
    }

    pub(super) fn query(&self, name: &str) -> Option<&str> {
        let found = self.query.iter().find(|(own, _)| own == name);
        found.map(|(_, value)| &**value)
    }

    /// Clients write -1 for "as you like".
    pub(super) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, GatewayError> {
        let text = self.query(name).filter(|it| *it != "-1");
        text.map(str::parse).transpose().map_err(|_| {
            GatewayErrorCode::BadRequest.because(format!(
                "The parameter '{name}' must be a non-negative integer."
            ))
        })
    }

    pub(super) fn text(&self) -> Result<&str, GatewayError> {
        let text = str::from_utf8(&self.body.bytes).map_err(|_| {
            GatewayErrorCode::BadRequest.because("The request body is not valid UTF-8.")
        })?;
        Ok(text.strip_prefix('\u{feff}').unwrap_or(text))
    }

    /// From fresh metadata.
    pub(super) async fn topic(&self, name: &str) -> Result<Arc<TopicMetadata>, GatewayError> {
        let described = self.client.admin().describe_topic(name).await;
        described.map_err(|error| match error.code() {
            Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException) => {
                let message = format!("Topic '{}' not found.", shown(name));
                GatewayErrorCode::TopicNotFound.because(message)
            }
            _ => error.into(),
        })
    }

    /// That of the path.
    pub(super) fn partition(&self, topic: &TopicMetadata) -> Result<TopicPartition, GatewayError> {
        let text = self.segment("partition");
        let number = text.parse().map_err(|_| no_partition(topic, text))?;
        partition_of(topic, number)
    }
}

pub(super) fn partition_of(
    topic: &TopicMetadata,
    number: i32,
) -> Result<TopicPartition, GatewayError> {
    if usize::try_from(number).is_ok_and(|it| it < topic.partitions.len()) {
        Ok(TopicPartition::new(topic.name.clone(), number))
    } else {
        Err(no_partition(topic, &number.to_string()))
    }
}

fn no_partition(topic: &TopicMetadata, text: &str) -> GatewayError {
    let message = format!("Topic '{}' has no partition {}.", topic.name, shown(text));
    GatewayErrorCode::PartitionNotFound.because(message)
}

pub(super) fn kafka_json(value: &impl Serialize) -> GatewayResult {
    Ok(response(KAFKA_JSON, to_json(value)))
}
