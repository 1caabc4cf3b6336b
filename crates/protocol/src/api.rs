//! The table of all APIs and versions that this broker supports.
//!
//! The ApiVersions response, request decoding, dispatch and docs/internals/compatibility.md are all derived from
//! `for_each_api`: an API that is not in it does not exist for clients. Tests compare it with the schemas of
//! Apache Kafka and with the message types.
//!
//! To support another API, add its row, its message types to [`crate::messages`], and its arm where the
//! compiler asks for it.

use crate::shape::{Shape, table};

/// Passes all rows to a macro. A row has: purpose, name = Kafka's API key, message types, versions decoded,
/// the lowest version advertised, the first version with compact encodings and tagged fields.
macro_rules! for_each_api {
    ($then:ident) => {
        $then! {
            /// Write records to partitions.
            // Older librdkafka disables compression unless it sees version 0; Kafka advertises it too, and
            // rejects it.
            Produce = 0, ProduceRequest => ProduceResponse, 3..=13, advertised 0, flexible 9;
            /// Read records from partitions.
            Fetch = 1, FetchRequest => FetchResponse, 4..=18, advertised 4, flexible 12;
            /// Look up offsets by timestamp, or special offsets such as the earliest and latest.
            ListOffsets = 2, ListOffsetsRequest => ListOffsetsResponse, 1..=11, advertised 1, flexible 6;
            /// Describe brokers, topics, partitions and their leaders.
            Metadata = 3, MetadataRequest => MetadataResponse, 0..=13, advertised 0, flexible 9;
            /// Commit a group's offsets.
            OffsetCommit = 8, OffsetCommitRequest => OffsetCommitResponse, 2..=10, advertised 2, flexible 8;
            /// Read the committed offsets of groups.
            OffsetFetch = 9, OffsetFetchRequest => OffsetFetchResponse, 1..=10, advertised 1, flexible 6;
            /// Find the broker that coordinates a group or a transactional producer.
            FindCoordinator = 10, FindCoordinatorRequest => FindCoordinatorResponse, 0..=6, advertised 0, flexible 3;
            /// Join a classic group.
            JoinGroup = 11, JoinGroupRequest => JoinGroupResponse, 0..=9, advertised 0, flexible 6;
            /// Keep a member of a classic group alive.
            Heartbeat = 12, HeartbeatRequest => HeartbeatResponse, 0..=4, advertised 0, flexible 4;
            /// Leave a classic group.
            LeaveGroup = 13, LeaveGroupRequest => LeaveGroupResponse, 0..=5, advertised 0, flexible 4;
            /// Distribute or receive the assignment of a classic group.
            SyncGroup = 14, SyncGroupRequest => SyncGroupResponse, 0..=5, advertised 0, flexible 4;
            /// Describe classic groups, their members and their assignments.
            DescribeGroups = 15, DescribeGroupsRequest => DescribeGroupsResponse, 0..=6, advertised 0, flexible 5;
            /// List the groups that this broker coordinates.
            ListGroups = 16, ListGroupsRequest => ListGroupsResponse, 0..=5, advertised 0, flexible 3;
            /// Select a SASL mechanism.
            // No version is flexible.
            SaslHandshake = 17, SaslHandshakeRequest => SaslHandshakeResponse, 0..=1, advertised 0, flexible 32767;
            /// List the supported APIs, versions and features.
            ApiVersions = 18, ApiVersionsRequest => ApiVersionsResponse, 0..=5, advertised 0, flexible 3;
            /// Create topics.
            CreateTopics = 19, CreateTopicsRequest => CreateTopicsResponse, 2..=7, advertised 2, flexible 5;
            /// Delete topics.
            DeleteTopics = 20, DeleteTopicsRequest => DeleteTopicsResponse, 1..=6, advertised 1, flexible 4;
            /// Delete the records before an offset.
            DeleteRecords = 21, DeleteRecordsRequest => DeleteRecordsResponse, 0..=2, advertised 0, flexible 2;
            /// Get a producer id and epoch.
            InitProducerId = 22, InitProducerIdRequest => InitProducerIdResponse, 0..=5, advertised 0, flexible 2;
            /// Find the offset at which a leader epoch ends.
            OffsetForLeaderEpoch = 23, OffsetForLeaderEpochRequest => OffsetForLeaderEpochResponse, 2..=4, advertised 2, flexible 4;
            /// Add partitions to a transaction, or verify that they belong to it.
            AddPartitionsToTxn = 24, AddPartitionsToTxnRequest => AddPartitionsToTxnResponse, 0..=5, advertised 0, flexible 3;
            /// Add a group's offsets to a transaction.
            AddOffsetsToTxn = 25, AddOffsetsToTxnRequest => AddOffsetsToTxnResponse, 0..=4, advertised 0, flexible 3;
            /// Commit or abort a transaction.
            EndTxn = 26, EndTxnRequest => EndTxnResponse, 0..=5, advertised 0, flexible 3;
            /// Write commit or abort markers to partitions.
            WriteTxnMarkers = 27, WriteTxnMarkersRequest => WriteTxnMarkersResponse, 1..=2, advertised 1, flexible 1;
            /// Commit a group's offsets as part of a transaction.
            TxnOffsetCommit = 28, TxnOffsetCommitRequest => TxnOffsetCommitResponse, 0..=6, advertised 0, flexible 3;
            /// List ACLs.
            DescribeAcls = 29, DescribeAclsRequest => DescribeAclsResponse, 1..=3, advertised 1, flexible 2;
            /// Create ACLs.
            CreateAcls = 30, CreateAclsRequest => CreateAclsResponse, 1..=3, advertised 1, flexible 2;
            /// Delete ACLs.
            DeleteAcls = 31, DeleteAclsRequest => DeleteAclsResponse, 1..=3, advertised 1, flexible 2;
            /// Read configurations.
            DescribeConfigs = 32, DescribeConfigsRequest => DescribeConfigsResponse, 1..=4, advertised 1, flexible 4;
            /// Replace configurations.
            AlterConfigs = 33, AlterConfigsRequest => AlterConfigsResponse, 0..=2, advertised 0, flexible 2;
            /// Move replicas between the log directories of a broker.
            AlterReplicaLogDirs = 34, AlterReplicaLogDirsRequest => AlterReplicaLogDirsResponse, 1..=2, advertised 1, flexible 2;
            /// Describe the replicas and disk usage of log directories.
            DescribeLogDirs = 35, DescribeLogDirsRequest => DescribeLogDirsResponse, 1..=5, advertised 1, flexible 2;
            /// Authenticate with SASL.
            SaslAuthenticate = 36, SaslAuthenticateRequest => SaslAuthenticateResponse, 0..=2, advertised 0, flexible 2;
            /// Add partitions to topics.
            CreatePartitions = 37, CreatePartitionsRequest => CreatePartitionsResponse, 0..=3, advertised 0, flexible 2;
            /// Create a delegation token, a temporary credential that acts as a user.
            CreateDelegationToken = 38, CreateDelegationTokenRequest => CreateDelegationTokenResponse, 1..=3, advertised 1, flexible 2;
            /// Extend the validity of a delegation token.
            RenewDelegationToken = 39, RenewDelegationTokenRequest => RenewDelegationTokenResponse, 1..=2, advertised 1, flexible 2;
            /// Shorten the validity of a delegation token, or delete it.
            ExpireDelegationToken = 40, ExpireDelegationTokenRequest => ExpireDelegationTokenResponse, 1..=2, advertised 1, flexible 2;
            /// List the delegation tokens that the client has permission to see.
            DescribeDelegationToken = 41, DescribeDelegationTokenRequest => DescribeDelegationTokenResponse, 1..=3, advertised 1, flexible 2;
            /// Delete empty groups.
            DeleteGroups = 42, DeleteGroupsRequest => DeleteGroupsResponse, 0..=3, advertised 0, flexible 2;
            /// Move partition leadership to the preferred replicas.
            ElectLeaders = 43, ElectLeadersRequest => ElectLeadersResponse, 0..=2, advertised 0, flexible 2;
            /// Change individual configuration values.
            IncrementalAlterConfigs = 44, IncrementalAlterConfigsRequest => IncrementalAlterConfigsResponse, 0..=1, advertised 0, flexible 1;
            /// Start or cancel the reassignment of replicas to other brokers.
            AlterPartitionReassignments = 45, AlterPartitionReassignmentsRequest => AlterPartitionReassignmentsResponse, 0..=1, advertised 0, flexible 0;
            /// List reassignments in progress.
            ListPartitionReassignments = 46, ListPartitionReassignmentsRequest => ListPartitionReassignmentsResponse, 0..=0, advertised 0, flexible 0;
            /// Delete a group's committed offsets.
            // No version is flexible.
            OffsetDelete = 47, OffsetDeleteRequest => OffsetDeleteResponse, 0..=0, advertised 0, flexible 32767;
            /// List the quotas of users, client ids and IP addresses.
            DescribeClientQuotas = 48, DescribeClientQuotasRequest => DescribeClientQuotasResponse, 0..=1, advertised 0, flexible 1;
            /// Set and remove quotas.
            AlterClientQuotas = 49, AlterClientQuotasRequest => AlterClientQuotasResponse, 0..=1, advertised 0, flexible 1;
            /// List the users that have SCRAM credentials.
            DescribeUserScramCredentials = 50, DescribeUserScramCredentialsRequest => DescribeUserScramCredentialsResponse, 0..=0, advertised 0, flexible 0;
            /// Set and delete the SCRAM credentials of users.
            AlterUserScramCredentials = 51, AlterUserScramCredentialsRequest => AlterUserScramCredentialsResponse, 0..=0, advertised 0, flexible 0;
            /// Describe the leader, voters and replication progress of the metadata quorum.
            DescribeQuorum = 55, DescribeQuorumRequest => DescribeQuorumResponse, 0..=2, advertised 0, flexible 0;
            /// Change feature levels.
            UpdateFeatures = 57, UpdateFeaturesRequest => UpdateFeaturesResponse, 0..=2, advertised 0, flexible 0;
            /// Describe the cluster and its brokers.
            DescribeCluster = 60, DescribeClusterRequest => DescribeClusterResponse, 0..=2, advertised 0, flexible 0;
            /// Describe the active producers and open transactions of partitions.
            DescribeProducers = 61, DescribeProducersRequest => DescribeProducersResponse, 0..=0, advertised 0, flexible 0;
            /// Remove a broker's registration from the cluster.
            UnregisterBroker = 64, UnregisterBrokerRequest => UnregisterBrokerResponse, 0..=0, advertised 0, flexible 0;
            /// Describe the state of transactions.
            DescribeTransactions = 65, DescribeTransactionsRequest => DescribeTransactionsResponse, 0..=0, advertised 0, flexible 0;
            /// List the transactional ids that this broker coordinates.
            ListTransactions = 66, ListTransactionsRequest => ListTransactionsResponse, 0..=2, advertised 0, flexible 0;
            /// Join, stay in or leave a consumer group, and receive partition assignments.
            ConsumerGroupHeartbeat = 68, ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse, 0..=1, advertised 0, flexible 0;
            /// Describe consumer groups, their members and their current and target assignments.
            ConsumerGroupDescribe = 69, ConsumerGroupDescribeRequest => ConsumerGroupDescribeResponse, 0..=1, advertised 0, flexible 0;
            /// Get the list of metrics that a client should push.
            GetTelemetrySubscriptions = 71, GetTelemetrySubscriptionsRequest => GetTelemetrySubscriptionsResponse, 0..=0, advertised 0, flexible 0;
            /// Push a client's metrics to the broker.
            PushTelemetry = 72, PushTelemetryRequest => PushTelemetryResponse, 0..=0, advertised 0, flexible 0;
            /// List the resources that have configurations.
            ListConfigResources = 74, ListConfigResourcesRequest => ListConfigResourcesResponse, 0..=1, advertised 0, flexible 0;
            /// Describe the partitions of topics, with pagination.
            DescribeTopicPartitions = 75, DescribeTopicPartitionsRequest => DescribeTopicPartitionsResponse, 0..=0, advertised 0, flexible 0;
            /// Join, stay in or leave a share group, and receive partition assignments.
            ShareGroupHeartbeat = 76, ShareGroupHeartbeatRequest => ShareGroupHeartbeatResponse, 1..=1, advertised 1, flexible 0;
            /// Describe share groups, their members and their assignments.
            ShareGroupDescribe = 77, ShareGroupDescribeRequest => ShareGroupDescribeResponse, 1..=1, advertised 1, flexible 0;
            /// Acquire records for a member of a share group, and acknowledge earlier records.
            ShareFetch = 78, ShareFetchRequest => ShareFetchResponse, 1..=2, advertised 1, flexible 0;
            /// Accept, release or reject records, or renew their locks.
            ShareAcknowledge = 79, ShareAcknowledgeRequest => ShareAcknowledgeResponse, 1..=2, advertised 1, flexible 0;
            /// Add a voter to the metadata quorum.
            AddRaftVoter = 80, AddRaftVoterRequest => AddRaftVoterResponse, 0..=1, advertised 0, flexible 0;
            /// Remove a voter from the metadata quorum.
            RemoveRaftVoter = 81, RemoveRaftVoterRequest => RemoveRaftVoterResponse, 0..=0, advertised 0, flexible 0;
            /// Set the start offsets of share partitions and clear their delivery state.
            InitializeShareGroupState = 83, InitializeShareGroupStateRequest => InitializeShareGroupStateResponse, 0..=0, advertised 0, flexible 0;
            /// Read the stored state of share partitions. Partition leaders send this request.
            ReadShareGroupState = 84, ReadShareGroupStateRequest => ReadShareGroupStateResponse, 0..=0, advertised 0, flexible 0;
            /// Store the state of share partitions. Partition leaders send this request.
            WriteShareGroupState = 85, WriteShareGroupStateRequest => WriteShareGroupStateResponse, 0..=1, advertised 0, flexible 0;
            /// Delete the stored state of share partitions.
            DeleteShareGroupState = 86, DeleteShareGroupStateRequest => DeleteShareGroupStateResponse, 0..=0, advertised 0, flexible 0;
            /// Read the start offsets and epochs of share partitions.
            ReadShareGroupStateSummary = 87, ReadShareGroupStateSummaryRequest => ReadShareGroupStateSummaryResponse, 0..=1, advertised 0, flexible 0;
            /// Join, stay in or leave a streams group, and receive task assignments.
            StreamsGroupHeartbeat = 88, StreamsGroupHeartbeatRequest => StreamsGroupHeartbeatResponse, 0..=1, advertised 0, flexible 0;
            /// Describe streams groups, their topologies, members and tasks.
            StreamsGroupDescribe = 89, StreamsGroupDescribeRequest => StreamsGroupDescribeResponse, 0..=1, advertised 0, flexible 0;
            /// Describe the start offsets and lag of share groups.
            DescribeShareGroupOffsets = 90, DescribeShareGroupOffsetsRequest => DescribeShareGroupOffsetsResponse, 0..=1, advertised 0, flexible 0;
            /// Set the start offsets of an empty share group.
            AlterShareGroupOffsets = 91, AlterShareGroupOffsetsRequest => AlterShareGroupOffsetsResponse, 0..=0, advertised 0, flexible 0;
            /// Delete an empty share group's offsets for topics.
            DeleteShareGroupOffsets = 92, DeleteShareGroupOffsetsRequest => DeleteShareGroupOffsetsResponse, 0..=0, advertised 0, flexible 0;
            /// Upload a description of a streams group's topology for tools to display.
            StreamsGroupTopologyDescriptionUpdate = 93, StreamsGroupTopologyDescriptionUpdateRequest => StreamsGroupTopologyDescriptionUpdateResponse, 0..=0, advertised 0, flexible 0;
            /// Remove the registration of a controller that is no longer a voter.
            UnregisterController = 94, UnregisterControllerRequest => UnregisterControllerResponse, 0..=0, advertised 0, flexible 0;
        }
    };
}
pub(crate) use for_each_api;

macro_rules! define_table {
    ($(
        $(#[doc = $purpose:literal])+
        $name:ident = $key:literal, $request:ident => $response:ident,
        $min:literal ..= $max:literal, advertised $advertised:literal, flexible $flexible:literal;
    )+) => {
        /// A supported API, with Kafka's API key.
        #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
        #[repr(i16)]
        pub enum ApiKey {
            $(
                $(#[doc = $purpose])+
                $name = $key,
            )+
        }

        /// All supported APIs, ordered by key.
        pub static SERVED: &[ApiSpec] = &[$(
            ApiSpec {
                key: ApiKey::$name,
                name: stringify!($name),
                purpose: concat!($($purpose),+),
                min: $min,
                max: $max,
                advertised_min: $advertised,
                first_flexible: $flexible,
                request: &table::$request,
                response: &table::$response,
            },
        )+];
    };
}
for_each_api!(define_table);

impl ApiKey {
    /// The row of [`SERVED`] for this API.
    pub fn spec(self) -> &'static ApiSpec {
        ApiSpec::find(self.code()).expect("keys and rows are made from one table")
    }

    pub fn code(self) -> i16 {
        self as i16
    }
}

/// One row of [`SERVED`].
#[derive(Debug)]
pub struct ApiSpec {
    pub key: ApiKey,
    pub name: &'static str,
    /// Its purpose, as a sentence.
    pub purpose: &'static str,
    /// The lowest version that is decoded.
    pub min: i16,
    /// The highest version that is decoded.
    pub max: i16,
    /// The lowest version in ApiVersions responses; below [`Self::min`] where old clients need to see it.
    pub advertised_min: i16,
    /// The first version with compact encodings and tagged fields.
    pub first_flexible: i16,
    /// The schema of request bodies.
    pub request: &'static Shape,
    /// The schema of response bodies.
    pub response: &'static Shape,
}

impl ApiSpec {
    /// The row of an API key, if that API is supported.
    pub fn find(key: i16) -> Option<&'static ApiSpec> {
        let row = SERVED
            .binary_search_by_key(&key, |spec| spec.key.code())
            .ok()?;
        Some(&SERVED[row])
    }

    /// Whether requests of this version are supported.
    pub fn serves(&self, version: i16) -> bool {
        (self.min..=self.max).contains(&version)
    }

    /// Whether this version has compact encodings and tagged fields.
    pub fn is_flexible(&self, version: i16) -> bool {
        version >= self.first_flexible
    }

    /// The version of the request header.
    pub fn request_header_version(&self, version: i16) -> i16 {
        if self.is_flexible(version) { 2 } else { 1 }
    }

    /// The version of the response header. That of ApiVersions never changes: a client must be able to read
    /// the response of a broker that is older than itself.
    pub fn response_header_version(&self, version: i16) -> i16 {
        i16::from(self.key != ApiKey::ApiVersions && self.is_flexible(version))
    }
}

impl PartialEq for ApiSpec {
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key
    }
}

impl Eq for ApiSpec {}
