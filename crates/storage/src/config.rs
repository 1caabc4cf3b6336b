//! Settings of one log. The caller resolves them from topic and broker settings.

use ottla_protocol::extensions::lookup::KeyIndex;
use ottla_protocol::records::TimestampType;

/// When an append is complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum FlushPolicy {
    /// After fdatasync: survives a power failure.
    #[default]
    Fsync,
    /// After the write: survives a crash of the process, but not of the machine.
    Async,
}

/// Settings of one log. Names and meanings are Kafka's topic settings.
#[derive(Debug, Clone, PartialEq)]
pub struct LogConfig {
    /// Roll before a segment grows beyond this size (`segment.bytes`).
    pub segment_bytes: u32,
    /// Roll when a record is this much newer than the segment's first (`segment.ms`).
    pub segment_ms: i64,
    /// Subtract up to this much from `segment_ms`, a different amount for each segment.
    pub segment_jitter_ms: i64,
    /// Bytes of log between two index entries (`index.interval.bytes`).
    pub index_interval_bytes: u32,
    /// Roll when an index reaches this size (`segment.index.bytes`).
    pub segment_index_bytes: u32,
    /// Delete segments whose newest record is older than this; `None`: no limit.
    pub retention_ms: Option<i64>,
    /// Delete the oldest segments as long as the rest of the log has at least this size.
    pub retention_bytes: Option<u64>,
    /// Keep only the newest record of each key (`cleanup.policy` with `compact`).
    pub compact: bool,
    /// Compact when more than this share of the log was never compacted
    /// (`min.cleanable.dirty.ratio`).
    pub min_cleanable_dirty_ratio: f64,
    /// Do not compact records that are younger than this (`min.compaction.lag.ms`).
    pub min_compaction_lag_ms: i64,
    /// Compact when a record is older than this, whatever the ratio; `i64::MAX`: never
    /// (`max.compaction.lag.ms`).
    pub max_compaction_lag_ms: i64,
    /// Keep tombstones this long after their first compaction (`delete.retention.ms`).
    pub delete_retention_ms: i64,
    /// Source of record timestamps (`message.timestamp.type`).
    pub timestamp_type: TimestampType,
    /// When an append is complete (`ottla.flush`).
    pub flush: FlushPolicy,
    /// Under [`FlushPolicy::Async`], sync after this many records (`flush.messages`).
    pub flush_messages: u64,
    /// Under [`FlushPolicy::Async`], sync when the oldest unsynced record is this old (`flush.ms`).
    pub flush_ms: u64,
    /// Delay before deleted files are removed (`file.delete.delay.ms`).
    pub file_delete_delay_ms: u64,
    /// Allocate the whole segment when it is created (`preallocate`).
    pub preallocate: bool,
    /// Expire producers that were idle this long (`producer.id.expiration.ms`).
    pub producer_id_expiration_ms: i64,
    /// The log accepts records on a full disk, until most of the reserve is used. This is for internal topics, without
    /// which consumer groups cannot read.
    pub may_use_reserve: bool,
    /// Records wait until their timestamps (`ottla.forward.to`). Only [delivered](crate::DeliveredRecords) ones are deleted,
    /// and the log has runs by due time.
    pub is_waiting: bool,
    /// A segment expires only when the next one is older than `retention_ms` too. This is for records that are passed on with their
    /// original timestamps, which must not expire before they are read.
    pub retains_from_append: bool,
    /// The log has runs by key, for expected offsets and for canceling waiting records.
    pub has_key_index: bool,
    /// The runs that lookups of keys need (`ottla.key.index`).
    pub key_index: KeyIndex,
    /// `None` without `remote.storage.enable`.
    pub tiering: Option<TieringConfig>,
}

/// An age and a size, either of which is enough; `None`: no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Retention {
    pub ms: Option<i64>,
    pub bytes: Option<u64>,
}

/// When segments are copied to the object store, and when their local files go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TieringConfig {
    /// `local.retention.*`.
    pub local_retention: Retention,
    /// `remote.copy.lag.*`; `None`: at once.
    pub copy_lag: Option<Retention>,
    /// `remote.log.copy.disable`.
    pub is_copy_disabled: bool,
}

impl Default for LogConfig {
    fn default() -> Self {
        LogConfig {
            segment_bytes: 1 << 30,
            segment_ms: 7 * 24 * 3_600_000,
            segment_jitter_ms: 0,
            index_interval_bytes: 4096,
            segment_index_bytes: 10 << 20,
            retention_ms: Some(7 * 24 * 3_600_000),
            retention_bytes: None,
            compact: false,
            min_cleanable_dirty_ratio: 0.5,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            delete_retention_ms: 24 * 3_600_000,
            timestamp_type: TimestampType::CreateTime,
            flush: FlushPolicy::Fsync,
            flush_messages: u64::MAX,
            flush_ms: u64::MAX,
            file_delete_delay_ms: 60_000,
            preallocate: false,
            producer_id_expiration_ms: 24 * 3_600_000,
            may_use_reserve: false,
            is_waiting: false,
            retains_from_append: false,
            has_key_index: false,
            key_index: KeyIndex::None,
            tiering: None,
        }
    }
}
