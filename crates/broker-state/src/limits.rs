//! The broker's limits that are not settings.
//!
//! Settings are in `config`; the limits for decoding a frame are in `ottla_protocol::limits`. Whatever limits a
//! queue, a cache or a wait in this crate or in `ottla-broker` is here.

use std::time::Duration;

/// How long a shutdown may go on without progress. Docker kills a container after ten seconds.
pub const STOP_MAX: Duration = Duration::from_secs(8);

/// Queued plans for the partition manager; the metadata runner waits while the queue is full.
pub const CHANGES_QUEUED_MAX: usize = 1024;

/// Replicas that are opened, deleted or closed concurrently.
pub const OPENING_AT_ONCE_MAX: usize = 64;

/// How long a new replica of a clone or a restored topic waits for other replicas; further plans wait meanwhile.
pub const FOUNDATION_TIMEOUT: Duration = Duration::from_secs(5);

/// The same at each later attempt.
pub const FOUNDATION_RETRY_TIMEOUT: Duration = Duration::from_millis(200);

/// Queued requests to the metadata state machine.
pub const METADATA_REQUESTS_QUEUED_MAX: usize = 1024;

/// Queued requests to the state machine of one partition (groups, transactions).
pub const SHARD_REQUESTS_QUEUED_MAX: usize = 4096;

/// Groups whose regular expressions are being matched or wait for that. Others ask again later.
pub const PATTERN_JOBS_MAX: usize = 1024;

/// How long one regular expression may take for all topics.
pub const PATTERN_TIME_MAX: Duration = Duration::from_secs(2);

/// Producers with a verified open transaction, for each partition led here.
pub const VERIFIED_PRODUCERS_MAX: usize = 65_536;

/// Batches of one producer for one partition that wait for the transaction's verification.
pub const UNVERIFIED_BATCHES_MAX: usize = 64;

/// Transactional ids whose producer's connection is tracked.
pub const PRODUCER_CONNECTIONS_MAX: usize = 65_536;

/// Transactions of one coordinator whose markers are written concurrently.
pub const TRANSACTIONS_COMPLETED_AT_ONCE_MAX: usize = 10_000;

/// Pause before a failed step of a transaction's completion is retried.
pub const TRANSACTION_RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// How long the startup, and the first request for a group or a transaction, wait for the coordinator's state to be
/// loaded. Earlier requests get COORDINATOR_LOAD_IN_PROGRESS, and clients retry.
pub const SHARDS_LOAD_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a produce request that arrived at the wrong broker waits for the leader to become known.
pub const LEADER_LOOKUP_TIMEOUT: Duration = Duration::from_millis(300);
/// A produce request that arrived longer ago than this does not wait for the leader to become known.
pub const LEADER_LOOKUP_AGE_MAX: Duration = Duration::from_secs(2);

/// How long the response to a creation of partitions waits for them to be open. They are created by then; those that
/// are not open yet respond with NOT_LEADER_OR_FOLLOWER for a moment.
pub const PARTITIONS_CREATED_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a client's metadata request waits for the topics that it auto-creates.
pub const AUTO_CREATION_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a change of configurations waits to be committed. The request has no timeout of its own.
pub const ALTER_CONFIGS_TIMEOUT: Duration = Duration::from_secs(30);

/// How often deleted files are removed, the files of idle logs closed and the free disk space checked.
pub const LOG_DIR_MAINTENANCE_INTERVAL: Duration = Duration::from_secs(5);

/// How often retention is applied in a log directory that is full.
pub const FULL_DISK_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// How long retention waits for one partition: for a commit, which may be behind records that no majority has space for,
/// or for the removal of segments.
pub const RETENTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Partitions on a full disk whose space is freed concurrently.
pub const FULL_DISK_CONCURRENCY_MAX: usize = 64;

/// Partitions whose retention is checked concurrently.
pub const RETENTION_CONCURRENCY_MAX: usize = 4;

/// How long the startup waits for this broker's partitions to be open before it serves those that are.
pub const STARTUP_PARTITIONS_TIMEOUT: Duration = Duration::from_secs(30);

/// Segment and index files that are memory-mapped at once; Linux allows a process 65,530 mappings.
pub const MAPPED_FILES_MAX: usize = 16 * 1024;

/// How long an admin request that has no timeout of its own waits for a controller. Kafka's brokers wait as long.
pub const ADMIN_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// How long any other request to the metadata waits for the metadata partition to have a leader.
pub const METADATA_LEADER_TIMEOUT: Duration = Duration::from_secs(2);

/// How often the leader is looked up again, besides whenever a leader announces itself.
pub const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How long the response to a change that another broker committed waits until this broker's metadata image contains
/// it.
pub const METADATA_CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Largest message between brokers, other than a client's batch: those are limited by `socket.request.max.bytes`.
pub const PEER_FRAME_BYTES_MAX: usize = 16 << 20;

/// Preferred leaders that one request elects concurrently.
pub const ELECTIONS_AT_ONCE_MAX: usize = 64;

/// How long the unregistration of a broker and the removal of a voter may take. The requests have no timeout of
/// their own.
pub const QUORUM_CHANGE_TIMEOUT: Duration = Duration::from_secs(30);

/// How often a request to change the voters of the metadata checks whether the change is done.
pub const VOTERS_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long the response to the cancellation of a reassignment waits for the rollback.
pub const CANCELLATION_TIMEOUT: Duration = Duration::from_secs(10);

/// The estimated memory of the ACLs that are kept compiled for clients. Beyond it, the oldest are compiled again when needed.
pub const COMPILED_RIGHTS_BYTES_MAX: usize = 32 << 20;

/// Clients whose use of quotas is remembered. When there are more at once, all begin anew.
pub const QUOTA_CLIENTS_MAX: usize = 100_000;

/// Repeated events of the audit log that are remembered. When there are more at once, all begin anew.
pub const AUDIT_REPEATS_MAX: usize = 10_000;

/// Different events of the audit log from one address in a minute, besides successful changes.
pub const AUDIT_EVENTS_PER_CLIENT_MAX: u32 = 100;

/// Share partitions in memory. Fetches of further ones get REPLICA_NOT_AVAILABLE.
pub const SHARE_PARTITIONS_MAX: usize = 100_000;

/// Partitions in all share sessions.
pub const SHARE_SESSION_PARTITIONS_MAX: usize = 500_000;

/// How long a share partition stays in memory without a fetch.
pub const SHARE_PARTITION_IDLE_MS: i64 = 300_000;

/// First pause before a request to a share coordinator, or a write of dead letters, is repeated.
pub const SHARE_RETRY_BACKOFF: Duration = Duration::from_millis(20);

/// How long the initialization, deletion or description of share partitions is tried. With one more write it has to
/// end before the group coordinator hands a task out again.
pub const SHARE_TASK_TIMEOUT: Duration = Duration::from_secs(9);

/// Share partitions that one of those works on concurrently.
pub const SHARE_TASK_OPERATIONS_AT_ONCE_MAX: usize = 64;

/// Requests about share groups that wait for other brokers: fewer than a connection takes, so that votes get through.
pub const SHARE_PEER_REQUESTS_MAX: usize = 256;

/// Batches of dead letters that are in memory.
pub const DEAD_LETTER_WRITES_AT_ONCE_MAX: usize = 8;

/// The records of a batch whose keys are needed for their order.
pub const ORDERED_BATCH_RECORDS_MAX: i32 = 1 << 20;

/// Pushes of client metrics that are being decoded. Each can take 60 times `telemetry.max.bytes`.
pub const TELEMETRY_PUSHES_AT_ONCE_MAX: usize = 1;

/// The description of one topology, and those of all streams groups.
pub const TOPOLOGY_DESCRIPTION_BYTES_MAX: usize = 1 << 20;
pub const TOPOLOGY_DESCRIPTIONS_BYTES_MAX: usize = 16 << 20;

/// The estimated memory of the schemas that are kept parsed.
pub const PARSED_SCHEMAS_BYTES_MAX: usize = 128 << 20;

/// The estimated memory for parsing a new Protobuf schema. It shrinks under a memory limit.
pub const PROTOBUF_PARSING_BYTES_MAX: usize = 256 << 20;

/// What one schema may refer to, also by way of others.
pub const REFERENCED_SCHEMAS_MAX: usize = 500;
pub const REFERENCED_BYTES_MAX: usize = 8 << 20;

/// Threads that read and compare schemas for clients of the registry, and that validate batches.
pub const REGISTRY_JOBS_MAX: usize = 2;
pub const VALIDATION_JOBS_MAX: usize = 4;
/// Of those that validate, the threads that work on a record of more than [`VALIDATED_AT_ONCE_BYTES_MAX`].
pub const LARGE_VALIDATION_JOBS_MAX: usize = 2;

/// A batch that is larger when it is decompressed is not checked on a network thread.
pub const CHECKED_AT_ONCE_BYTES_MAX: usize = 4 << 20;

/// The keys, or the values, of a batch that are checked against their schemas on a network thread.
pub const VALIDATED_AT_ONCE_BYTES_MAX: usize = 256 << 10;

/// A decompressed record of a topic that validates schemas.
pub const VALIDATED_RECORD_BYTES_MAX: usize = 64 << 20;

/// The regular expression of ListTransactions.
pub const TRANSACTION_PATTERN_BYTES_MAX: usize = 1024;
