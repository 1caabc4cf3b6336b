//! The errors of the gateway, with the numbers of Confluent's REST Proxy.

use axum::body::Body;
use hyper::{Response, StatusCode};
use ottla_client::ClientError;
use ottla_client::consumer::ConsumerError;
use ottla_metadata::registry::RegistryError;
use ottla_protocol::ErrorCode;
use serde_json::{Value, json};

use super::format::KAFKA_JSON;
use crate::reply::response;

pub(super) type GatewayResult = Result<Response<Body>, GatewayError>;

#[derive(Clone, Debug)]
pub(super) struct GatewayError {
    pub(super) code: GatewayErrorCode,
    pub(super) message: String,
    /// An object with further members of the response, or null.
    pub(super) details: Value,
}

/// The first three digits are the HTTP status.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum GatewayErrorCode {
    BadRequest = 400,
    NotFound = 404,
    RequestTimeout = 408,
    TooLarge = 413,
    UnsupportedMediaType = 415,
    Unprocessable = 422,
    Busy = 503,
    /// A broker has rejected what would be rejected again.
    Rejected = 40002,
    Denied = 40301,
    TopicNotFound = 40401,
    PartitionNotFound = 40402,
    /// Version 3 has this code for an unknown topic.
    ConsumerNotFound = 40403,
    GroupNotFound = 40405,
    FormatMismatch = 40601,
    SchemaUnavailable = 40801,
    ConsumerExists = 40902,
    IllegalState = 40903,
    KeySchemaMissing = 42201,
    ValueSchemaMissing = 42202,
    InvalidConsumerConfig = 42204,
    InvalidSchema = 42205,
    /// The schema of a record to be written is unknown, or cannot be registered.
    SchemaRejected = 42207,
    Kafka = 50002,
    KafkaRetriable = 50003,
}

impl GatewayErrorCode {
    pub(super) fn because(self, message: impl Into<String>) -> GatewayError {
        GatewayError {
            code: self,
            message: message.into(),
            details: Value::Null,
        }
    }

    fn of_kafka(code: ErrorCode) -> GatewayErrorCode {
        match code {
            ErrorCode::TopicAuthorizationFailed
            | ErrorCode::GroupAuthorizationFailed
            | ErrorCode::ClusterAuthorizationFailed => GatewayErrorCode::Denied,
            ErrorCode::UnknownTopicOrPartition => GatewayErrorCode::TopicNotFound,
            ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => {
                GatewayErrorCode::TooLarge
            }
            ErrorCode::UnknownMemberId
            | ErrorCode::StaleMemberEpoch
            | ErrorCode::FencedMemberEpoch
            | ErrorCode::IllegalGeneration
            | ErrorCode::GroupIdNotFound
            | ErrorCode::GroupMaxSizeReached => GatewayErrorCode::IllegalState,
            ErrorCode::UnknownServerError => GatewayErrorCode::Kafka,
            code if code.retriable() => GatewayErrorCode::KafkaRetriable,
            _ => GatewayErrorCode::Rejected,
        }
    }
}

impl GatewayError {
    /// The same about one of the request's records.
    pub(super) fn in_record(mut self, index: usize) -> GatewayError {
        self.message = format!("Record {index}: {}", self.message);
        self
    }

    pub(super) fn into_response(self) -> Response<Body> {
        let number = self.code as u16;
        let mut body = self.details;
        body["error_code"] = json!(number);
        body["message"] = json!(self.message);
        let mut response = response(KAFKA_JSON, body.to_string());
        let status = StatusCode::from_u16(if number > 999 { number / 100 } else { number });
        *response.status_mut() = status.expect("each code begins with a status");
        response
    }
}

impl From<ClientError> for GatewayError {
    fn from(error: ClientError) -> GatewayError {
        let code = match error.code() {
            Some(code) => GatewayErrorCode::of_kafka(code),
            None if error.is_retriable() || matches!(error, ClientError::GaveUp { .. }) => {
                GatewayErrorCode::KafkaRetriable
            }
            None => GatewayErrorCode::Kafka,
        };
        code.because(error.to_string())
    }
}

impl From<ConsumerError> for GatewayError {
    fn from(error: ConsumerError) -> GatewayError {
        let code = match error {
            ConsumerError::Lookup { error, .. } => return error.into(),
            ConsumerError::Rejected { code, .. } => GatewayErrorCode::of_kafka(code),
            ConsumerError::OutOfRange { .. } => GatewayErrorCode::Rejected,
            ConsumerError::Corrupt { .. }
            | ConsumerError::Oversized { .. }
            | ConsumerError::Finished => GatewayErrorCode::Kafka,
        };
        code.because(error.to_string())
    }
}

/// For bodies that cannot be read, and schemas that cannot be registered.
impl From<RegistryError> for GatewayError {
    fn from(error: RegistryError) -> GatewayError {
        let code = match error.code.number() {
            400 => GatewayErrorCode::BadRequest,
            401 | 40301 => GatewayErrorCode::Denied,
            408 => GatewayErrorCode::RequestTimeout,
            413 => GatewayErrorCode::TooLarge,
            503 => GatewayErrorCode::Busy,
            42201 | 42209 => GatewayErrorCode::InvalidSchema,
            50001..=50003 => GatewayErrorCode::KafkaRetriable,
            _ => GatewayErrorCode::SchemaRejected,
        };
        code.because(error.message)
    }
}

#[cfg(test)]
mod tests {
    use ottla_metadata::registry::RegistryErrorCode;

    use super::*;

    #[test]
    fn kafka_errors_get_the_number_and_the_status_of_the_rest_proxy() {
        for (kafka, number, status) in [
            (ErrorCode::TopicAuthorizationFailed, 40301, 403),
            (ErrorCode::GroupAuthorizationFailed, 40301, 403),
            (ErrorCode::ClusterAuthorizationFailed, 40301, 403),
            (ErrorCode::UnknownTopicOrPartition, 40401, 404),
            (ErrorCode::MessageTooLarge, 413, 413),
            (ErrorCode::UnknownMemberId, 40903, 409),
            (ErrorCode::InvalidRequest, 40002, 400),
            (ErrorCode::UnknownServerError, 50002, 500),
            (ErrorCode::NotLeaderOrFollower, 50003, 500),
        ] {
            let code = GatewayErrorCode::of_kafka(kafka);
            let response = code.because("").into_response();
            assert_eq!(
                (code as u16, response.status().as_u16()),
                (number, status),
                "{kafka:?}"
            );
        }
    }

    #[test]
    fn registry_errors_keep_their_meaning_and_their_message() {
        for (registry, expected) in [
            (RegistryErrorCode::BadRequest, GatewayErrorCode::BadRequest),
            (RegistryErrorCode::Unauthenticated, GatewayErrorCode::Denied),
            (RegistryErrorCode::Denied, GatewayErrorCode::Denied),
            (
                RegistryErrorCode::RequestTimeout,
                GatewayErrorCode::RequestTimeout,
            ),
            (RegistryErrorCode::BodyTooLarge, GatewayErrorCode::TooLarge),
            (RegistryErrorCode::Busy, GatewayErrorCode::Busy),
        ] {
            let error = GatewayError::from(RegistryError::new(registry, "why"));
            assert_eq!((error.code, &*error.message), (expected, "why"));
        }
    }
}
