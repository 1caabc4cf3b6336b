//! The table of all APIs and versions that this broker supports.
//!
//! The ApiVersions response, request decoding, dispatch and docs/compatibility.md are all derived from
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
            /// Append records.
            // Older librdkafka disables compression unless it sees version 0; Kafka advertises it too, and
            // rejects it.
            Produce = 0, ProduceRequest => ProduceResponse, 3..=13, advertised 0, flexible 9;
            /// Read records.
            Fetch = 1, FetchRequest => FetchResponse, 4..=18, advertised 4, flexible 12;
            /// Find offsets by timestamp, or the special ones.
            ListOffsets = 2, ListOffsetsRequest => ListOffsetsResponse, 1..=11, advertised 1, flexible 6;
            /// Topics, partitions, who leads them and where.
            Metadata = 3, MetadataRequest => MetadataResponse, 0..=13, advertised 0, flexible 9;
            /// Commit offsets of a group.
            OffsetCommit = 8, OffsetCommitRequest => OffsetCommitResponse, 2..=10, advertised 2, flexible 8;
            /// Read the committed offsets of groups.
            OffsetFetch = 9, OffsetFetchRequest => OffsetFetchResponse, 1..=10, advertised 1, flexible 6;
            /// Which broker coordinates a group or a transactional producer.
            FindCoordinator = 10, FindCoordinatorRequest => FindCoordinatorResponse, 0..=6, advertised 0, flexible 3;
            /// Join a group.
            JoinGroup = 11, JoinGroupRequest => JoinGroupResponse, 0..=9, advertised 0, flexible 6;
            /// Say that a member of a group is alive.
            Heartbeat = 12, HeartbeatRequest => HeartbeatResponse, 0..=4, advertised 0, flexible 4;
            /// Leave a group.
            LeaveGroup = 13, LeaveGroupRequest => LeaveGroupResponse, 0..=5, advertised 0, flexible 4;
            /// Give or get the assignment of a group's generation.
            SyncGroup = 14, SyncGroupRequest => SyncGroupResponse, 0..=5, advertised 0, flexible 4;
            /// The members of groups and what they are assigned.
            DescribeGroups = 15, DescribeGroupsRequest => DescribeGroupsResponse, 0..=6, advertised 0, flexible 5;
            /// The groups of this broker.
            ListGroups = 16, ListGroupsRequest => ListGroupsResponse, 0..=5, advertised 0, flexible 3;
            /// Agree on how to authenticate.
            // No version is flexible.
            SaslHandshake = 17, SaslHandshakeRequest => SaslHandshakeResponse, 0..=1, advertised 0, flexible 32767;
            /// Which APIs, versions and features are here.
            ApiVersions = 18, ApiVersionsRequest => ApiVersionsResponse, 0..=5, advertised 0, flexible 3;
            /// Create topics.
            CreateTopics = 19, CreateTopicsRequest => CreateTopicsResponse, 2..=7, advertised 2, flexible 5;
            /// Delete topics.
            DeleteTopics = 20, DeleteTopicsRequest => DeleteTopicsResponse, 1..=6, advertised 1, flexible 4;
            /// Delete the records before an offset.
            DeleteRecords = 21, DeleteRecordsRequest => DeleteRecordsResponse, 0..=2, advertised 0, flexible 2;
            /// Give a producer its id and epoch.
            InitProducerId = 22, InitProducerIdRequest => InitProducerIdResponse, 0..=5, advertised 0, flexible 2;
            /// Where a leader epoch ends in a log.
            OffsetForLeaderEpoch = 23, OffsetForLeaderEpochRequest => OffsetForLeaderEpochResponse, 2..=4, advertised 2, flexible 4;
            /// Say which partitions a transaction writes to, or ask whether it does.
            AddPartitionsToTxn = 24, AddPartitionsToTxnRequest => AddPartitionsToTxnResponse, 0..=5, advertised 0, flexible 3;
            /// Say that a transaction commits offsets of a group.
            AddOffsetsToTxn = 25, AddOffsetsToTxnRequest => AddOffsetsToTxnResponse, 0..=4, advertised 0, flexible 3;
            /// Commit or abort a transaction.
            EndTxn = 26, EndTxnRequest => EndTxnResponse, 0..=5, advertised 0, flexible 3;
            /// Write the ends of transactions to partitions.
            WriteTxnMarkers = 27, WriteTxnMarkersRequest => WriteTxnMarkersResponse, 1..=2, advertised 1, flexible 1;
            /// Commit offsets of a group as part of a transaction.
            TxnOffsetCommit = 28, TxnOffsetCommitRequest => TxnOffsetCommitResponse, 0..=6, advertised 0, flexible 3;
            /// Which ACLs there are.
            DescribeAcls = 29, DescribeAclsRequest => DescribeAclsResponse, 1..=3, advertised 1, flexible 2;
            /// Create ACLs.
            CreateAcls = 30, CreateAclsRequest => CreateAclsResponse, 1..=3, advertised 1, flexible 2;
            /// Delete ACLs.
            DeleteAcls = 31, DeleteAclsRequest => DeleteAclsResponse, 1..=3, advertised 1, flexible 2;
            /// Read configurations.
            DescribeConfigs = 32, DescribeConfigsRequest => DescribeConfigsResponse, 1..=4, advertised 1, flexible 4;
            /// Replace configurations.
            AlterConfigs = 33, AlterConfigsRequest => AlterConfigsResponse, 0..=2, advertised 0, flexible 2;
            /// Name the log directory for replicas of a broker.
            AlterReplicaLogDirs = 34, AlterReplicaLogDirsRequest => AlterReplicaLogDirsResponse, 1..=2, advertised 1, flexible 2;
            /// What the log directories hold and how full they are.
            DescribeLogDirs = 35, DescribeLogDirsRequest => DescribeLogDirsResponse, 1..=5, advertised 1, flexible 2;
            /// Authenticate.
            SaslAuthenticate = 36, SaslAuthenticateRequest => SaslAuthenticateResponse, 0..=2, advertised 0, flexible 2;
            /// Add partitions to topics.
            CreatePartitions = 37, CreatePartitionsRequest => CreatePartitionsResponse, 0..=3, advertised 0, flexible 2;
            /// Let others sign in as a user for a while.
            CreateDelegationToken = 38, CreateDelegationTokenRequest => CreateDelegationTokenResponse, 1..=3, advertised 1, flexible 2;
            /// Have a delegation token expire later.
            RenewDelegationToken = 39, RenewDelegationTokenRequest => RenewDelegationTokenResponse, 1..=2, advertised 1, flexible 2;
            /// Have a delegation token expire earlier, or delete it.
            ExpireDelegationToken = 40, ExpireDelegationTokenRequest => ExpireDelegationTokenResponse, 1..=2, advertised 1, flexible 2;
            /// The delegation tokens that the client may see.
            DescribeDelegationToken = 41, DescribeDelegationTokenRequest => DescribeDelegationTokenResponse, 1..=3, advertised 1, flexible 2;
            /// Delete groups without members.
            DeleteGroups = 42, DeleteGroupsRequest => DeleteGroupsResponse, 0..=3, advertised 0, flexible 2;
            /// Have the preferred replicas lead.
            ElectLeaders = 43, ElectLeadersRequest => ElectLeadersResponse, 0..=2, advertised 0, flexible 2;
            /// Change configurations key by key.
            IncrementalAlterConfigs = 44, IncrementalAlterConfigsRequest => IncrementalAlterConfigsResponse, 0..=1, advertised 0, flexible 1;
            /// Say which brokers are to hold the replicas of partitions.
            AlterPartitionReassignments = 45, AlterPartitionReassignmentsRequest => AlterPartitionReassignmentsResponse, 0..=1, advertised 0, flexible 0;
            /// Reassignments under way.
            ListPartitionReassignments = 46, ListPartitionReassignmentsRequest => ListPartitionReassignmentsResponse, 0..=0, advertised 0, flexible 0;
            /// Delete committed offsets of a group.
            // No version is flexible.
            OffsetDelete = 47, OffsetDeleteRequest => OffsetDeleteResponse, 0..=0, advertised 0, flexible 32767;
            /// The quotas of users, clients and addresses.
            DescribeClientQuotas = 48, DescribeClientQuotasRequest => DescribeClientQuotasResponse, 0..=1, advertised 0, flexible 1;
            /// Set and remove quotas.
            AlterClientQuotas = 49, AlterClientQuotasRequest => AlterClientQuotasResponse, 0..=1, advertised 0, flexible 1;
            /// Which users have passwords.
            DescribeUserScramCredentials = 50, DescribeUserScramCredentialsRequest => DescribeUserScramCredentialsResponse, 0..=0, advertised 0, flexible 0;
            /// Set and delete passwords of users.
            AlterUserScramCredentials = 51, AlterUserScramCredentialsRequest => AlterUserScramCredentialsResponse, 0..=0, advertised 0, flexible 0;
            /// Who votes on the cluster's metadata, who leads, and how far each has it.
            DescribeQuorum = 55, DescribeQuorumRequest => DescribeQuorumResponse, 0..=2, advertised 0, flexible 0;
            /// Change the levels of features.
            UpdateFeatures = 57, UpdateFeaturesRequest => UpdateFeaturesResponse, 0..=2, advertised 0, flexible 0;
            /// The brokers of the cluster.
            DescribeCluster = 60, DescribeClusterRequest => DescribeClusterResponse, 0..=2, advertised 0, flexible 0;
            /// Who writes to partitions, and which transactions are open there.
            DescribeProducers = 61, DescribeProducersRequest => DescribeProducersResponse, 0..=0, advertised 0, flexible 0;
            /// Forget a broker.
            UnregisterBroker = 64, UnregisterBrokerRequest => UnregisterBrokerResponse, 0..=0, advertised 0, flexible 0;
            /// How transactions stand.
            DescribeTransactions = 65, DescribeTransactionsRequest => DescribeTransactionsResponse, 0..=0, advertised 0, flexible 0;
            /// The transactional ids of this broker.
            ListTransactions = 66, ListTransactionsRequest => ListTransactionsResponse, 0..=2, advertised 0, flexible 0;
            /// Join or leave a consumer group, stay in it and get partitions.
            ConsumerGroupHeartbeat = 68, ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse, 0..=1, advertised 0, flexible 0;
            /// The members of consumer groups, what they have and what they are to get.
            ConsumerGroupDescribe = 69, ConsumerGroupDescribeRequest => ConsumerGroupDescribeResponse, 0..=1, advertised 0, flexible 0;
            /// Which metrics a client is to push.
            GetTelemetrySubscriptions = 71, GetTelemetrySubscriptionsRequest => GetTelemetrySubscriptionsResponse, 0..=0, advertised 0, flexible 0;
            /// Report a client's metrics.
            PushTelemetry = 72, PushTelemetryRequest => PushTelemetryResponse, 0..=0, advertised 0, flexible 0;
            /// Which resources have configurations of their own.
            ListConfigResources = 74, ListConfigResourcesRequest => ListConfigResourcesResponse, 0..=1, advertised 0, flexible 0;
            /// Partitions of topics, page by page.
            DescribeTopicPartitions = 75, DescribeTopicPartitionsRequest => DescribeTopicPartitionsResponse, 0..=0, advertised 0, flexible 0;
            /// Join or leave a share group, stay in it and get partitions.
            ShareGroupHeartbeat = 76, ShareGroupHeartbeatRequest => ShareGroupHeartbeatResponse, 1..=1, advertised 1, flexible 0;
            /// The members of share groups and their partitions.
            ShareGroupDescribe = 77, ShareGroupDescribeRequest => ShareGroupDescribeResponse, 1..=1, advertised 1, flexible 0;
            /// Lock and read records for a member of a share group, and acknowledge earlier ones.
            ShareFetch = 78, ShareFetchRequest => ShareFetchResponse, 1..=2, advertised 1, flexible 0;
            /// Accept, release or reject records, or renew their locks.
            ShareAcknowledge = 79, ShareAcknowledgeRequest => ShareAcknowledgeResponse, 1..=2, advertised 1, flexible 0;
            /// Have a broker vote on the cluster's metadata.
            AddRaftVoter = 80, AddRaftVoterRequest => AddRaftVoterResponse, 0..=1, advertised 0, flexible 0;
            /// Have a broker vote on it no more.
            RemoveRaftVoter = 81, RemoveRaftVoterRequest => RemoveRaftVoterResponse, 0..=0, advertised 0, flexible 0;
            /// Set the start offsets of share partitions, and forget their deliveries.
            InitializeShareGroupState = 83, InitializeShareGroupStateRequest => InitializeShareGroupStateResponse, 0..=0, advertised 0, flexible 0;
            /// Read the stored state of share partitions, as their leader.
            ReadShareGroupState = 84, ReadShareGroupStateRequest => ReadShareGroupStateResponse, 0..=0, advertised 0, flexible 0;
            /// Store the state of share partitions, as their leader.
            WriteShareGroupState = 85, WriteShareGroupStateRequest => WriteShareGroupStateResponse, 0..=1, advertised 0, flexible 0;
            /// Delete the stored state of share partitions.
            DeleteShareGroupState = 86, DeleteShareGroupStateRequest => DeleteShareGroupStateResponse, 0..=0, advertised 0, flexible 0;
            /// Read the start offsets and epochs of share partitions.
            ReadShareGroupStateSummary = 87, ReadShareGroupStateSummaryRequest => ReadShareGroupStateSummaryResponse, 0..=1, advertised 0, flexible 0;
            /// Join or leave a streams group, stay in it and get tasks.
            StreamsGroupHeartbeat = 88, StreamsGroupHeartbeatRequest => StreamsGroupHeartbeatResponse, 0..=1, advertised 0, flexible 0;
            /// The topologies of streams groups, their members and their tasks.
            StreamsGroupDescribe = 89, StreamsGroupDescribeRequest => StreamsGroupDescribeResponse, 0..=1, advertised 0, flexible 0;
            /// The start offsets and lags of share groups.
            DescribeShareGroupOffsets = 90, DescribeShareGroupOffsetsRequest => DescribeShareGroupOffsetsResponse, 0..=1, advertised 0, flexible 0;
            /// Set the start offsets of a share group without members.
            AlterShareGroupOffsets = 91, AlterShareGroupOffsetsRequest => AlterShareGroupOffsetsResponse, 0..=0, advertised 0, flexible 0;
            /// Have a share group without members forget topics.
            DeleteShareGroupOffsets = 92, DeleteShareGroupOffsetsRequest => DeleteShareGroupOffsetsResponse, 0..=0, advertised 0, flexible 0;
            /// Describe the processors of a streams group, for tools.
            StreamsGroupTopologyDescriptionUpdate = 93, StreamsGroupTopologyDescriptionUpdateRequest => StreamsGroupTopologyDescriptionUpdateResponse, 0..=0, advertised 0, flexible 0;
            /// Forget a controller that votes no more.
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
