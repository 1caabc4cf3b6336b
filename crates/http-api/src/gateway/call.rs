//! A request to the gateway: its parameters, and the client that acts for its sender.

use std::str::FromStr;
use std::sync::Arc;

use axum::extract::{FromRequestParts, Query, RawPathParams, Request};
use hyper::header::HOST;
use hyper::{HeaderMap, Response, StatusCode};
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::schemas::SubjectRights;
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, TopicPartition};
use ottla_protocol::ErrorCode;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::error::{GatewayError, GatewayErrorCode, GatewayResult};
use super::format::KAFKA_JSON;
use super::limits::SMALL_BODY_BYTES_MAX;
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

    /// Without users, all clients are the same principal, so it makes no sense to give that a share of a limit.
    pub(super) fn is_one_of_many_users(&self) -> bool {
        self.admission.caller.method.is_some() || self.admission.services.sign_in.has_users()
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

    pub(super) fn query_count(&self, name: &str) -> usize {
        self.query.iter().filter(|(own, _)| own == name).count()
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

    /// The body of a request without records. An empty one is an empty object.
    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T, GatewayError> {
        let text = Some(self.text()?.trim_ascii()).filter(|it| !it.is_empty());
        let text = text.unwrap_or("{}");
        if text.len() > SMALL_BODY_BYTES_MAX {
            let message =
                format!("The request body exceeds the limit of {SMALL_BODY_BYTES_MAX} bytes.");
            return Err(GatewayErrorCode::TooLarge.because(message));
        }
        serde_json::from_str(text).map_err(|error| {
            let code = if error.is_data() {
                GatewayErrorCode::Unprocessable
            } else {
                GatewayErrorCode::BadRequest
            };
            let why = shown(&error.to_string());
            code.because(format!("Invalid JSON request body: {why}"))
        })
    }

    /// The URL of this broker's port.
    pub(super) fn origin(&self) -> String {
        if let Some(url) = &self.broker().config.http.gateway_url {
            return url.clone();
        }
        let host = self.headers.get(HOST).and_then(|it| it.to_str().ok());
        match (host, self.admission.connection.is_encrypted) {
            (Some(host), true) => format!("https://{host}"),
            (Some(host), false) => format!("http://{host}"),
            (None, _) => String::new(),
        }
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

/// As a segment of a path.
pub(super) fn encoded(text: &str) -> String {
    // Only the unreserved characters of RFC 3986 stay as they are.
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    utf8_percent_encode(text, ENCODED).to_string()
}

pub(super) fn no_content() -> GatewayResult {
    let mut response = Response::default();
    *response.status_mut() = StatusCode::NO_CONTENT;
    Ok(response)
}
