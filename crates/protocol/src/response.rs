//! Encodes responses into frames.
//!
//! A frame consists of parts to be written one after the other: one for most responses; encoded fields and
//! slices of the log for Fetch and ShareFetch. The first part begins with the frame's size.

use bytes::{BufMut, Bytes};

use crate::api::{ApiKey, for_each_api};
use crate::error::ErrorCode;
use crate::fetch::FetchResponse;
pub use crate::frame_writer::ResponseFrame;
use crate::frame_writer::{FrameTooLarge, FrameWriter};
use crate::header::{RequestHeader, write_response_header};
use crate::messages::Encodable;

pub(crate) mod types {
    //! The type of each variant of [`super::Response`]: kafka-protocol's, except for Fetch and DescribeConfigs.
    pub(crate) use crate::fetch::FetchResponse;
    pub(crate) use crate::messages::DescribedConfigs as DescribeConfigsResponse;
    pub(crate) use crate::messages::{
        AddOffsetsToTxnResponse, AddPartitionsToTxnResponse, AddRaftVoterResponse,
        AlterClientQuotasResponse, AlterConfigsResponse, AlterPartitionReassignmentsResponse,
        AlterReplicaLogDirsResponse, AlterShareGroupOffsetsResponse,
        AlterUserScramCredentialsResponse, ApiVersionsResponse, ConsumerGroupDescribeResponse,
        ConsumerGroupHeartbeatResponse, CreateAclsResponse, CreateDelegationTokenResponse,
        CreatePartitionsResponse, CreateTopicsResponse, DeleteAclsResponse, DeleteGroupsResponse,
        DeleteRecordsResponse, DeleteShareGroupOffsetsResponse, DeleteShareGroupStateResponse,
        DeleteTopicsResponse, DescribeAclsResponse, DescribeClientQuotasResponse,
        DescribeClusterResponse, DescribeDelegationTokenResponse, DescribeGroupsResponse,
        DescribeLogDirsResponse, DescribeProducersResponse, DescribeQuorumResponse,
        DescribeShareGroupOffsetsResponse, DescribeTopicPartitionsResponse,
        DescribeTransactionsResponse, DescribeUserScramCredentialsResponse, ElectLeadersResponse,
        EndTxnResponse, ExpireDelegationTokenResponse, FindCoordinatorResponse,
        GetTelemetrySubscriptionsResponse, HeartbeatResponse, IncrementalAlterConfigsResponse,
        InitProducerIdResponse, InitializeShareGroupStateResponse, JoinGroupResponse,
        LeaveGroupResponse, ListConfigResourcesResponse, ListGroupsResponse, ListOffsetsResponse,
        ListPartitionReassignmentsResponse, ListTransactionsResponse, MetadataResponse,
        OffsetCommitResponse, OffsetDeleteResponse, OffsetFetchResponse,
        OffsetForLeaderEpochResponse, ProduceResponse, PushTelemetryResponse,
        ReadShareGroupStateResponse, ReadShareGroupStateSummaryResponse, RemoveRaftVoterResponse,
        RenewDelegationTokenResponse, SaslAuthenticateResponse, SaslHandshakeResponse,
        ShareAcknowledgeResponse, ShareFetchResponse, ShareGroupDescribeResponse,
        ShareGroupHeartbeatResponse, StreamsGroupDescribeResponse, StreamsGroupHeartbeatResponse,
        StreamsGroupTopologyDescriptionUpdateResponse, SyncGroupResponse, TxnOffsetCommitResponse,
        UnregisterBrokerResponse, UnregisterControllerResponse, UpdateFeaturesResponse,
        WriteShareGroupStateResponse, WriteTxnMarkersResponse,
    };
}

/// The field of a response, `None` for the few that have none.
macro_rules! throttle_time_ms {
    (SaslHandshake, $body:ident) => {
        without_throttle_time($body)
    };
    (SaslAuthenticate, $body:ident) => {
        without_throttle_time($body)
    };
    (WriteTxnMarkers, $body:ident) => {
        without_throttle_time($body)
    };
    (DescribeQuorum, $body:ident) => {
        without_throttle_time($body)
    };
    (InitializeShareGroupState, $body:ident) => {
        without_throttle_time($body)
    };
    (ReadShareGroupState, $body:ident) => {
        without_throttle_time($body)
    };
    (WriteShareGroupState, $body:ident) => {
        without_throttle_time($body)
    };
    (DeleteShareGroupState, $body:ident) => {
        without_throttle_time($body)
    };
    (ReadShareGroupStateSummary, $body:ident) => {
        without_throttle_time($body)
    };
    ($name:ident, $body:ident) => {
        Some(&mut $body.throttle_time_ms)
    };
}

fn without_throttle_time<T>(_body: &mut T) -> Option<&mut i32> {
    None
}

macro_rules! define_response {
    ($(
        $(#[doc = $purpose:literal])+
        $name:ident = $key:literal, $request:ident => $response:ident,
        $min:literal ..= $max:literal, advertised $advertised:literal, flexible $flexible:literal;
    )+) => {
        /// A response of any supported API.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Response {
            $($(#[doc = $purpose])+ $name(types::$response),)+
        }

        impl Response {
            pub fn api(&self) -> ApiKey {
                match self {
                    $(Response::$name(_) => ApiKey::$name,)+
                }
            }

            /// For how long the client is throttled, in the responses that say so.
            pub fn throttle_time_ms(&mut self) -> Option<&mut i32> {
                match self {
                    $(Response::$name(body) => throttle_time_ms!($name, body),)+
                }
            }

            fn write(self, frame: &mut FrameWriter, version: i16) -> Result<(), EncodeError> {
                match self {
                    $(Response::$name(body) => body.write(frame, version),)+
                }
            }
        }

        $(
            impl From<types::$response> for Response {
                fn from(body: types::$response) -> Self {
                    Response::$name(body)
                }
            }
        )+
    };
}
for_each_api!(define_response);

/// Encodes the response to the request with this header.
///
/// Fails only if the response cannot be expressed in this version of its API, which is a bug in the caller.
pub fn encode_response(
    header: &RequestHeader,
    response: Response,
) -> Result<ResponseFrame, EncodeError> {
    if response.api() != header.api.key {
        return Err(EncodeError::WrongApi {
            asked: header.api.key,
            answered: response.api(),
        });
    }
    let mut frame = FrameWriter::new(EXPECTED_BYTES);
    header.write_response(frame.buffer());
    match response {
        Response::ShareFetch(body) => body
            .write_sliced(&mut frame, header.version)
            .map_err(|error| EncodeError::Codec(error.to_string()))?,
        other => other.write(&mut frame, header.version)?,
    }
    Ok(frame.finish()?)
}

/// The frame for a body that is already encoded in the version of this header. A large body is not copied. A throttle time
/// replaces the one with which the body begins.
pub fn frame_response(
    header: &RequestHeader,
    throttle_time_ms: Option<i32>,
    mut body: Bytes,
) -> Result<ResponseFrame, EncodeError> {
    let mut frame = FrameWriter::new(EXPECTED_BYTES);
    header.write_response(frame.buffer());
    if let Some(time_ms) = throttle_time_ms {
        frame.buffer().put_i32(time_ms);
        body = body.slice(size_of::<i32>()..);
    }
    frame.insert(body.into());
    Ok(frame.finish()?)
}

/// The response to an unsupported version, where Kafka responds at all: to ApiVersions, in version 0 and with
/// only the versions of ApiVersions, so that a newer client can retry. For all other APIs, also Produce 0 to
/// 2, Kafka closes the connection.
pub fn unsupported_version_response(header: &RequestHeader) -> Option<ResponseFrame> {
    if header.api.key != ApiKey::ApiVersions {
        return None;
    }
    let mut frame = FrameWriter::new(EXPECTED_BYTES);
    write_response_header(frame.buffer(), header.correlation_id, 0);
    frame.buffer().put_i16(ErrorCode::UnsupportedVersion.code());
    frame.buffer().put_i32(1);
    frame.buffer().put_i16(header.api.key.code());
    frame.buffer().put_i16(header.api.advertised_min);
    frame.buffer().put_i16(header.api.max);
    frame.finish().ok()
}

/// Most responses are smaller than this.
const EXPECTED_BYTES: usize = 256;

/// A body that can be written after the header of a frame.
trait EncodeBody {
    fn write(self, frame: &mut FrameWriter, version: i16) -> Result<(), EncodeError>;
}

impl<T: Encodable> EncodeBody for T {
    fn write(self, frame: &mut FrameWriter, version: i16) -> Result<(), EncodeError> {
        self.encode(frame.buffer(), version)
            .map_err(|error| EncodeError::Codec(error.to_string()))
    }
}

impl EncodeBody for FetchResponse {
    fn write(self, frame: &mut FrameWriter, version: i16) -> Result<(), EncodeError> {
        self.encode(frame, version)
    }
}

/// Why a message cannot be encoded.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum EncodeError {
    /// The response belongs to another API than the request.
    #[error(
        "internal error: the broker built a response of type {answered:?} for a request of type \
         {asked:?}"
    )]
    WrongApi { asked: ApiKey, answered: ApiKey },
    /// The frame's size does not fit the 4-byte size field.
    #[error(transparent)]
    TooLarge(#[from] FrameTooLarge),
    /// An array or string is too long for its length field.
    #[error("an array or string of length {count} is too long to encode")]
    TooLong { count: usize },
    /// An error of kafka-protocol: mostly a value that this version cannot express.
    #[error("{0}")]
    Codec(String),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::{ApiVersionsResponse, MetadataResponse};

    fn header(api: ApiKey, version: i16) -> RequestHeader {
        RequestHeader {
            api: api.spec(),
            version,
            correlation_id: 7,
            client_id: None,
        }
    }

    #[test]
    fn an_unsupported_version_of_api_versions_gets_the_response_of_kafka_4_4() {
        for version in [-1, 6] {
            let frame =
                unsupported_version_response(&header(ApiKey::ApiVersions, version)).unwrap();
            let recorded_from_kafka = b"\0\0\0\x10\0\0\0\x07\0\x23\0\0\0\x01\0\x12\0\0\0\x05";
            assert_eq!(frame.to_bytes(), &recorded_from_kafka[..]);
        }
    }

    #[test]
    fn an_unsupported_version_of_other_apis_gets_no_response() {
        for (api, version) in [
            (ApiKey::Produce, 0),
            (ApiKey::Produce, 2),
            (ApiKey::Metadata, 99),
        ] {
            assert!(unsupported_version_response(&header(api, version)).is_none());
        }
    }

    #[test]
    fn the_response_header_version_follows_the_api_version_except_for_api_versions() {
        let metadata = encode_response(
            &header(ApiKey::Metadata, 9),
            MetadataResponse::default().into(),
        )
        .unwrap();
        assert_eq!(
            metadata.to_bytes()[4..9],
            *b"\0\0\0\x07\0",
            "a header with tagged fields"
        );
        let versions = encode_response(
            &header(ApiKey::ApiVersions, 5),
            ApiVersionsResponse::default().into(),
        );
        assert_eq!(
            versions.unwrap().to_bytes()[4..10],
            *b"\0\0\0\x07\0\0",
            "a header without, an error code"
        );
    }

    #[test]
    fn a_response_of_another_api_cannot_be_encoded() {
        let written = encode_response(
            &header(ApiKey::Fetch, 4),
            MetadataResponse::default().into(),
        );
        assert_eq!(
            written.err(),
            Some(EncodeError::WrongApi {
                asked: ApiKey::Fetch,
                answered: ApiKey::Metadata
            })
        );
    }

    #[test]
    fn a_value_that_the_version_cannot_express_is_an_error() {
        let response = MetadataResponse::default()
            .with_error_code(1)
            .with_cluster_authorized_operations(3);
        let written = encode_response(&header(ApiKey::Metadata, 0), response.into());
        assert!(matches!(written, Err(EncodeError::Codec(_))), "{written:?}");
    }
}
