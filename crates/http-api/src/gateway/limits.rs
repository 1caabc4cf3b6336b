//! The limits of the gateway.

use std::time::Duration;

/// Records of all requests and consumers: encoded and not yet written, fetched, or in responses that are not yet sent.
pub(super) const BUFFER_BYTES_MAX: usize = 128 << 20;
/// A low memory limit does not reduce it below this, so that the largest request and response fit.
pub(super) const BUFFER_BYTES_MIN: usize = PRODUCED_BYTES_MAX + RENDERED_BYTES_MAX;
/// Requests that read records or wait for some.
pub(super) const READS_MAX: usize = 256;
/// Lookups that do not wait for an offset. With the reads, they leave some of the port's connections for probes and all else.
pub(super) const LOOKUPS_MAX: usize = 192;
/// Threads that convert records.
pub(super) const CONVERSIONS_MAX: usize = 2;
/// A larger body is not parsed on the thread of the HTTP port.
pub(super) const PARSED_AT_ONCE_BYTES_MAX: usize = 32 << 10;

/// Of one request.
pub(super) const PRODUCED_RECORDS_MAX: usize = 10_000;
pub(super) const PRODUCED_BYTES_MAX: usize = 16 << 20;
/// Unless one record is larger.
pub(super) const BATCH_BYTES_MAX: usize = 512 << 10;
/// Partitions that one request writes to at a time.
pub(super) const APPENDS_AT_ONCE_MAX: usize = 32;
/// Idempotent producers that are kept for later requests.
pub(super) const IDLE_PRODUCERS_MAX: usize = 100_000;
pub(super) const PRODUCER_ID_WAIT_MAX: Duration = Duration::from_secs(15);
/// Of an object that is not a key or a value, such as the attributes of an event.
pub(super) const MEMBERS_MAX: usize = 256;

/// The records of a stream that are written and answered together.
pub(super) const STREAM_GROUP_RECORDS_MAX: usize = 1000;
/// How long a group waits for its next record.
pub(super) const STREAM_LINGER: Duration = Duration::from_millis(1);
/// A stream ends if its client sends nothing for this long.
pub(super) const STREAM_IDLE_MAX: Duration = Duration::from_secs(30);

/// What is fetched from a leader at a time, unless one batch is larger.
pub(super) const FETCH_BYTES_MAX: usize = 1 << 20;
/// The JSON of a key or a value with a schema.
pub(super) const RENDERED_BYTES_MAX: usize = 16 << 20;
/// A response ends with the record that reaches this size.
pub(super) const PAGE_BYTES_MAX: usize = 4 << 20;
pub(super) const READ_WAIT_DEFAULT: Duration = Duration::from_secs(1);
pub(super) const READ_WAIT_MAX: Duration = Duration::from_secs(30);

/// Of a group or a consumer.
pub(super) const NAME_BYTES_MAX: usize = 255;
/// The body of a request without records. This limits the topics and partitions of a consumer.
pub(super) const SMALL_BODY_BYTES_MAX: usize = 256 << 10;
/// The longest `topic_pattern`. It is the maximum length of a string in Kafka's protocol.
pub(super) const PATTERN_BYTES_MAX: usize = i16::MAX as usize;
