//! Kafka's error codes, all 138 of Kafka 4.4.
//!
//! State machines, handlers and one error map choose the error of an operation, never this module.

use serde::{Deserialize, Serialize};

macro_rules! error_codes {
    ($($name:ident = $code:literal, $kafka_name:literal, $class:ident, $message:literal;)+) => {
        /// An error code as Kafka's clients know it; 0 is success.
        #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize)]
        #[serde(into = "i16", from = "i16")]
        #[repr(i16)]
        pub enum ErrorCode {
            $(#[doc = concat!($kafka_name, ": ", $message, ".")] $name = $code,)+
        }

        impl ErrorCode {
            /// All codes, in order.
            pub const ALL: &[ErrorCode] = &[$(ErrorCode::$name,)+];

            /// The error with this code. Unknown codes become [`ErrorCode::UnknownServerError`], as in
            /// Kafka's clients.
            pub fn from_code(code: i16) -> ErrorCode {
                match code {
                    $($code => ErrorCode::$name,)+
                    _ => ErrorCode::UnknownServerError,
                }
            }

            /// Kafka's name, as its tools print it.
            pub fn name(self) -> &'static str {
                match self {
                    $(ErrorCode::$name => $kafka_name,)+
                }
            }

            /// A short description.
            pub fn message(self) -> &'static str {
                match self {
                    $(ErrorCode::$name => $message,)+
                }
            }

            /// Whether Kafka's clients retry automatically.
            pub fn retriable(self) -> bool {
                match self {
                    $(ErrorCode::$name => is_retriable!($class),)+
                }
            }
        }
    };
}

impl From<ErrorCode> for i16 {
    fn from(error: ErrorCode) -> i16 {
        error.code()
    }
}

impl From<i16> for ErrorCode {
    fn from(code: i16) -> ErrorCode {
        ErrorCode::from_code(code)
    }
}

macro_rules! is_retriable {
    (retriable) => {
        true
    };
    (permanent) => {
        false
    };
}

impl ErrorCode {
    pub fn code(self) -> i16 {
        self as i16
    }

    /// Whether this is not [`ErrorCode::None`].
    pub fn is_error(self) -> bool {
        self != ErrorCode::None
    }
}

impl std::fmt::Display for ErrorCode {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.name())
    }
}

impl std::error::Error for ErrorCode {}

error_codes! {
    UnknownServerError = -1, "UNKNOWN_SERVER_ERROR", permanent, "the server encountered an unexpected error";
    None = 0, "NONE", permanent, "no error";
    OffsetOutOfRange = 1, "OFFSET_OUT_OF_RANGE", permanent, "the offset is out of range for the partition";
    CorruptMessage = 2, "CORRUPT_MESSAGE", retriable, "a record failed its checksum, exceeds a size limit or is malformed";
    UnknownTopicOrPartition = 3, "UNKNOWN_TOPIC_OR_PARTITION", retriable, "this server does not host this topic or partition";
    InvalidFetchSize = 4, "INVALID_FETCH_SIZE", permanent, "the fetch size is not valid";
    LeaderNotAvailable = 5, "LEADER_NOT_AVAILABLE", retriable, "the partition has no leader at the moment";
    NotLeaderOrFollower = 6, "NOT_LEADER_OR_FOLLOWER", retriable, "this broker is not the leader or an eligible follower for the partition";
    RequestTimedOut = 7, "REQUEST_TIMED_OUT", retriable, "the request timed out";
    BrokerNotAvailable = 8, "BROKER_NOT_AVAILABLE", permanent, "the broker is not available";
    ReplicaNotAvailable = 9, "REPLICA_NOT_AVAILABLE", retriable, "the replica is not available";
    MessageTooLarge = 10, "MESSAGE_TOO_LARGE", permanent, "the message is larger than the server accepts";
    StaleControllerEpoch = 11, "STALE_CONTROLLER_EPOCH", permanent, "the controller has moved to another broker";
    OffsetMetadataTooLarge = 12, "OFFSET_METADATA_TOO_LARGE", permanent, "the metadata of the committed offset is too large";
    NetworkException = 13, "NETWORK_EXCEPTION", retriable, "the connection was lost before a response arrived";
    CoordinatorLoadInProgress = 14, "COORDINATOR_LOAD_IN_PROGRESS", retriable, "the coordinator is loading its state";
    CoordinatorNotAvailable = 15, "COORDINATOR_NOT_AVAILABLE", retriable, "the coordinator is not available";
    NotCoordinator = 16, "NOT_COORDINATOR", retriable, "this broker is not the coordinator";
    InvalidTopicException = 17, "INVALID_TOPIC_EXCEPTION", permanent, "the topic name is not valid, or the operation is not allowed on this topic";
    RecordListTooLarge = 18, "RECORD_LIST_TOO_LARGE", permanent, "the batch is larger than the segment size of the topic";
    NotEnoughReplicas = 19, "NOT_ENOUGH_REPLICAS", retriable, "there are fewer in-sync replicas than the topic requires";
    NotEnoughReplicasAfterAppend = 20, "NOT_ENOUGH_REPLICAS_AFTER_APPEND", retriable, "the records were written, but to fewer in-sync replicas than the topic requires";
    InvalidRequiredAcks = 21, "INVALID_REQUIRED_ACKS", permanent, "the value of acks is not valid";
    IllegalGeneration = 22, "ILLEGAL_GENERATION", permanent, "the group generation is not the current one";
    InconsistentGroupProtocol = 23, "INCONSISTENT_GROUP_PROTOCOL", permanent, "the member's protocols are incompatible with those of the group";
    InvalidGroupId = 24, "INVALID_GROUP_ID", permanent, "the group ID is not valid";
    UnknownMemberId = 25, "UNKNOWN_MEMBER_ID", permanent, "the member ID is unknown to the group coordinator";
    InvalidSessionTimeout = 26, "INVALID_SESSION_TIMEOUT", permanent, "the session timeout is not within the range that the broker allows";
    RebalanceInProgress = 27, "REBALANCE_IN_PROGRESS", permanent, "the group is rebalancing";
    InvalidCommitOffsetSize = 28, "INVALID_COMMIT_OFFSET_SIZE", permanent, "committing these offsets would exceed the size limit of a message";
    TopicAuthorizationFailed = 29, "TOPIC_AUTHORIZATION_FAILED", permanent, "not authorized to access the topic";
    GroupAuthorizationFailed = 30, "GROUP_AUTHORIZATION_FAILED", permanent, "not authorized to access the group";
    ClusterAuthorizationFailed = 31, "CLUSTER_AUTHORIZATION_FAILED", permanent, "not authorized to perform this cluster operation";
    InvalidTimestamp = 32, "INVALID_TIMESTAMP", permanent, "a record's timestamp is out of the range that the topic allows";
    UnsupportedSaslMechanism = 33, "UNSUPPORTED_SASL_MECHANISM", permanent, "the SASL mechanism is not supported";
    IllegalSaslState = 34, "ILLEGAL_SASL_STATE", permanent, "the request is not allowed in the current state of authentication";
    UnsupportedVersion = 35, "UNSUPPORTED_VERSION", permanent, "the version of the API is not supported";
    TopicAlreadyExists = 36, "TOPIC_ALREADY_EXISTS", permanent, "a topic with this name already exists";
    InvalidPartitions = 37, "INVALID_PARTITIONS", permanent, "the number of partitions is not valid";
    InvalidReplicationFactor = 38, "INVALID_REPLICATION_FACTOR", permanent, "the replication factor is not valid, or there are too few brokers for it";
    InvalidReplicaAssignment = 39, "INVALID_REPLICA_ASSIGNMENT", permanent, "the replica assignment is not valid";
    InvalidConfig = 40, "INVALID_CONFIG", permanent, "a configuration is not valid";
    NotController = 41, "NOT_CONTROLLER", retriable, "this broker is not the controller";
    InvalidRequest = 42, "INVALID_REQUEST", permanent, "the request is malformed or not valid for its API";
    UnsupportedForMessageFormat = 43, "UNSUPPORTED_FOR_MESSAGE_FORMAT", permanent, "the message format does not support the request";
    PolicyViolation = 44, "POLICY_VIOLATION", permanent, "the request violates a policy";
    OutOfOrderSequenceNumber = 45, "OUT_OF_ORDER_SEQUENCE_NUMBER", permanent, "the producer sent an out-of-order sequence number";
    DuplicateSequenceNumber = 46, "DUPLICATE_SEQUENCE_NUMBER", permanent, "the producer sent a duplicate sequence number";
    InvalidProducerEpoch = 47, "INVALID_PRODUCER_EPOCH", permanent, "the producer's epoch is older than the current one";
    InvalidTxnState = 48, "INVALID_TXN_STATE", permanent, "the transaction is not in a state that allows the operation";
    InvalidProducerIdMapping = 49, "INVALID_PRODUCER_ID_MAPPING", permanent, "the producer ID is not the one assigned to the transactional ID";
    InvalidTransactionTimeout = 50, "INVALID_TRANSACTION_TIMEOUT", permanent, "the transaction timeout exceeds the broker's maximum";
    ConcurrentTransactions = 51, "CONCURRENT_TRANSACTIONS", retriable, "another operation on the same transactional ID is in progress";
    TransactionCoordinatorFenced = 52, "TRANSACTION_COORDINATOR_FENCED", permanent, "the transaction coordinator that wrote the marker has been replaced";
    TransactionalIdAuthorizationFailed = 53, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", permanent, "not authorized to use the transactional ID";
    SecurityDisabled = 54, "SECURITY_DISABLED", permanent, "security features are disabled";
    OperationNotAttempted = 55, "OPERATION_NOT_ATTEMPTED", permanent, "the operation was not attempted because another part of the request failed";
    KafkaStorageError = 56, "KAFKA_STORAGE_ERROR", retriable, "a disk error occurred while accessing the log";
    LogDirNotFound = 57, "LOG_DIR_NOT_FOUND", permanent, "the log directory is not known to this broker";
    SaslAuthenticationFailed = 58, "SASL_AUTHENTICATION_FAILED", permanent, "authentication failed";
    UnknownProducerId = 59, "UNKNOWN_PRODUCER_ID", permanent, "the broker has no state for this producer ID";
    ReassignmentInProgress = 60, "REASSIGNMENT_IN_PROGRESS", permanent, "the partition is being reassigned";
    DelegationTokenAuthDisabled = 61, "DELEGATION_TOKEN_AUTH_DISABLED", permanent, "delegation tokens are not enabled";
    DelegationTokenNotFound = 62, "DELEGATION_TOKEN_NOT_FOUND", permanent, "the delegation token does not exist";
    DelegationTokenOwnerMismatch = 63, "DELEGATION_TOKEN_OWNER_MISMATCH", permanent, "the principal is neither owner nor renewer of the delegation token";
    DelegationTokenRequestNotAllowed = 64, "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED", permanent, "delegation tokens cannot be requested over this connection";
    DelegationTokenAuthorizationFailed = 65, "DELEGATION_TOKEN_AUTHORIZATION_FAILED", permanent, "not authorized to access the delegation token";
    DelegationTokenExpired = 66, "DELEGATION_TOKEN_EXPIRED", permanent, "the delegation token has expired";
    InvalidPrincipalType = 67, "INVALID_PRINCIPAL_TYPE", permanent, "the principal type is not supported";
    NonEmptyGroup = 68, "NON_EMPTY_GROUP", permanent, "the group still has members";
    GroupIdNotFound = 69, "GROUP_ID_NOT_FOUND", permanent, "the group does not exist";
    FetchSessionIdNotFound = 70, "FETCH_SESSION_ID_NOT_FOUND", retriable, "the fetch session does not exist";
    InvalidFetchSessionEpoch = 71, "INVALID_FETCH_SESSION_EPOCH", retriable, "the fetch session epoch is not valid";
    ListenerNotFound = 72, "LISTENER_NOT_FOUND", retriable, "the leader has no listener that matches the one the client connected to";
    TopicDeletionDisabled = 73, "TOPIC_DELETION_DISABLED", permanent, "deleting topics is disabled";
    FencedLeaderEpoch = 74, "FENCED_LEADER_EPOCH", retriable, "the leader epoch in the request is older than the broker's";
    UnknownLeaderEpoch = 75, "UNKNOWN_LEADER_EPOCH", retriable, "the leader epoch in the request is newer than the broker's";
    UnsupportedCompressionType = 76, "UNSUPPORTED_COMPRESSION_TYPE", permanent, "the compression type is not supported";
    StaleBrokerEpoch = 77, "STALE_BROKER_EPOCH", permanent, "the broker epoch is not the current one";
    OffsetNotAvailable = 78, "OFFSET_NOT_AVAILABLE", retriable, "the leader's high watermark has not yet caught up after a leader election";
    MemberIdRequired = 79, "MEMBER_ID_REQUIRED", permanent, "a member ID is required to join the group";
    PreferredLeaderNotAvailable = 80, "PREFERRED_LEADER_NOT_AVAILABLE", retriable, "the preferred leader is not available";
    GroupMaxSizeReached = 81, "GROUP_MAX_SIZE_REACHED", permanent, "the group has reached its maximum size";
    FencedInstanceId = 82, "FENCED_INSTANCE_ID", permanent, "another member with the same group.instance.id has fenced this one";
    EligibleLeadersNotAvailable = 83, "ELIGIBLE_LEADERS_NOT_AVAILABLE", retriable, "no eligible leader is available";
    ElectionNotNeeded = 84, "ELECTION_NOT_NEEDED", retriable, "the partition does not need a leader election";
    NoReassignmentInProgress = 85, "NO_REASSIGNMENT_IN_PROGRESS", permanent, "no partition reassignment is in progress";
    GroupSubscribedToTopic = 86, "GROUP_SUBSCRIBED_TO_TOPIC", permanent, "the group is still subscribed to the topic";
    InvalidRecord = 87, "INVALID_RECORD", permanent, "the broker rejected an invalid record";
    UnstableOffsetCommit = 88, "UNSTABLE_OFFSET_COMMIT", retriable, "an open transaction has pending offset commits";
    ThrottlingQuotaExceeded = 89, "THROTTLING_QUOTA_EXCEEDED", retriable, "a quota was exceeded";
    ProducerFenced = 90, "PRODUCER_FENCED", permanent, "a newer producer with the same transactional ID has fenced this one";
    ResourceNotFound = 91, "RESOURCE_NOT_FOUND", permanent, "the resource does not exist";
    DuplicateResource = 92, "DUPLICATE_RESOURCE", permanent, "the request lists the same resource more than once";
    UnacceptableCredential = 93, "UNACCEPTABLE_CREDENTIAL", permanent, "the credential does not meet the requirements";
    InconsistentVoterSet = 94, "INCONSISTENT_VOTER_SET", permanent, "the sender and the receiver disagree about the set of voters";
    InvalidUpdateVersion = 95, "INVALID_UPDATE_VERSION", permanent, "the update version is not valid";
    FeatureUpdateFailed = 96, "FEATURE_UPDATE_FAILED", permanent, "the feature could not be updated";
    PrincipalDeserializationFailure = 97, "PRINCIPAL_DESERIALIZATION_FAILURE", permanent, "the forwarded principal could not be read";
    SnapshotNotFound = 98, "SNAPSHOT_NOT_FOUND", permanent, "the snapshot does not exist";
    PositionOutOfRange = 99, "POSITION_OUT_OF_RANGE", permanent, "the position is outside the snapshot";
    UnknownTopicId = 100, "UNKNOWN_TOPIC_ID", retriable, "this server does not host a topic with this ID";
    DuplicateBrokerRegistration = 101, "DUPLICATE_BROKER_REGISTRATION", permanent, "the broker ID is already in use";
    BrokerIdNotRegistered = 102, "BROKER_ID_NOT_REGISTERED", permanent, "the broker ID is not registered";
    InconsistentTopicId = 103, "INCONSISTENT_TOPIC_ID", retriable, "the topic ID in the request does not match the topic ID in the log";
    InconsistentClusterId = 104, "INCONSISTENT_CLUSTER_ID", permanent, "the cluster ID in the request does not match this cluster's ID";
    TransactionalIdNotFound = 105, "TRANSACTIONAL_ID_NOT_FOUND", permanent, "the transactional ID does not exist";
    FetchSessionTopicIdError = 106, "FETCH_SESSION_TOPIC_ID_ERROR", retriable, "the topic IDs in the request do not match those in the fetch session";
    IneligibleReplica = 107, "INELIGIBLE_REPLICA", permanent, "the replica is not eligible to join the in-sync replicas";
    NewLeaderElected = 108, "NEW_LEADER_ELECTED", permanent, "a new leader was elected by this change";
    OffsetMovedToTieredStorage = 109, "OFFSET_MOVED_TO_TIERED_STORAGE", permanent, "the offset has moved to tiered storage";
    FencedMemberEpoch = 110, "FENCED_MEMBER_EPOCH", permanent, "the group coordinator has fenced this member's epoch";
    UnreleasedInstanceId = 111, "UNRELEASED_INSTANCE_ID", permanent, "another member is still using this group.instance.id";
    UnsupportedAssignor = 112, "UNSUPPORTED_ASSIGNOR", permanent, "the assignor, or its version, is not supported by the group";
    StaleMemberEpoch = 113, "STALE_MEMBER_EPOCH", permanent, "the member's epoch is stale";
    MismatchedEndpointType = 114, "MISMATCHED_ENDPOINT_TYPE", permanent, "the request reached an endpoint of the wrong type";
    UnsupportedEndpointType = 115, "UNSUPPORTED_ENDPOINT_TYPE", permanent, "the endpoint type is not supported";
    UnknownControllerId = 116, "UNKNOWN_CONTROLLER_ID", permanent, "the controller ID is unknown";
    UnknownSubscriptionId = 117, "UNKNOWN_SUBSCRIPTION_ID", permanent, "the telemetry subscription ID is unknown or outdated";
    TelemetryTooLarge = 118, "TELEMETRY_TOO_LARGE", permanent, "the telemetry data exceeds the broker's size limit";
    InvalidRegistration = 119, "INVALID_REGISTRATION", permanent, "the registration is not valid";
    TransactionAbortable = 120, "TRANSACTION_ABORTABLE", permanent, "the transaction has failed and must be aborted";
    InvalidRecordState = 121, "INVALID_RECORD_STATE", permanent, "the record's state does not allow the operation";
    ShareSessionNotFound = 122, "SHARE_SESSION_NOT_FOUND", retriable, "the share session does not exist";
    InvalidShareSessionEpoch = 123, "INVALID_SHARE_SESSION_EPOCH", retriable, "the share session epoch is not valid";
    FencedStateEpoch = 124, "FENCED_STATE_EPOCH", permanent, "the share coordinator has fenced this state epoch";
    InvalidVoterKey = 125, "INVALID_VOTER_KEY", permanent, "the voter's key does not match the request";
    DuplicateVoter = 126, "DUPLICATE_VOTER", permanent, "the voter is already in the quorum";
    VoterNotFound = 127, "VOTER_NOT_FOUND", permanent, "the voter is not in the quorum";
    InvalidRegularExpression = 128, "INVALID_REGULAR_EXPRESSION", permanent, "the regular expression is not valid";
    RebootstrapRequired = 129, "REBOOTSTRAP_REQUIRED", permanent, "the client's metadata is stale, so the client must reconnect to its bootstrap servers";
    StreamsInvalidTopology = 130, "STREAMS_INVALID_TOPOLOGY", permanent, "the streams topology is not valid";
    StreamsInvalidTopologyEpoch = 131, "STREAMS_INVALID_TOPOLOGY_EPOCH", permanent, "the epoch of the streams topology is not valid";
    StreamsTopologyFenced = 132, "STREAMS_TOPOLOGY_FENCED", permanent, "the epoch of the streams topology is outdated";
    ShareSessionLimitReached = 133, "SHARE_SESSION_LIMIT_REACHED", retriable, "the broker has reached its limit of share sessions";
    GroupDeletionFailed = 134, "GROUP_DELETION_FAILED", permanent, "the group could not be deleted";
    StreamsTopologyDescriptionUpdateFailed = 135, "STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED", permanent, "the description of the streams topology could not be updated";
    ControllerIdNotRegistered = 136, "CONTROLLER_ID_NOT_REGISTERED", permanent, "the controller ID is not registered";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_codes_of_kafka_4_4_are_there_without_gaps() {
        let codes: Vec<i16> = ErrorCode::ALL.iter().map(|error| error.code()).collect();
        assert_eq!(codes, (-1..=136).collect::<Vec<i16>>());
    }

    #[test]
    fn every_code_reads_back() {
        for &error in ErrorCode::ALL {
            assert_eq!(ErrorCode::from_code(error.code()), error);
        }
    }

    #[test]
    fn a_code_from_the_future_is_an_unknown_server_error() {
        assert_eq!(ErrorCode::from_code(1000), ErrorCode::UnknownServerError);
        assert_eq!(
            ErrorCode::from_code(i16::MIN),
            ErrorCode::UnknownServerError
        );
    }

    #[test]
    fn names_are_those_of_kafka_and_differ_from_each_other() {
        let names: std::collections::BTreeSet<_> =
            ErrorCode::ALL.iter().map(|error| error.name()).collect();
        assert_eq!(names.len(), ErrorCode::ALL.len());
        assert_eq!(
            ErrorCode::NotLeaderOrFollower.to_string(),
            "NOT_LEADER_OR_FOLLOWER"
        );
        assert_eq!(
            ErrorCode::InvalidTopicException.name(),
            "INVALID_TOPIC_EXCEPTION"
        );
    }

    #[test]
    fn clients_retry_exactly_the_retriable_ones() {
        assert!(ErrorCode::NotLeaderOrFollower.retriable());
        assert!(ErrorCode::ConcurrentTransactions.retriable());
        assert!(!ErrorCode::None.retriable());
        assert!(!ErrorCode::OutOfOrderSequenceNumber.retriable());
        assert_eq!(
            ErrorCode::ALL
                .iter()
                .filter(|error| error.retriable())
                .count(),
            RETRIABLE_IN_KAFKA
        );
    }

    const RETRIABLE_IN_KAFKA: usize = 32;
}
