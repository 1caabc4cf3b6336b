//! The limits of this client.

/// The largest response accepted: a fetch of the default 50 MiB plus one oversized batch.
pub const RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Requests written or queued on one connection without a response.
pub const REQUESTS_IN_FLIGHT_MAX: usize = 64;

/// Requests that the writer of a connection takes from its queue at once.
pub const WRITE_BATCH_REQUESTS: usize = 16;

/// Bytes by which a connection's read buffer grows at least.
pub const READ_BUFFER_BYTES: usize = 64 * 1024;

/// Produce requests in flight to one broker. Kafka remembers the last five batches of a producer, so the retry of a
/// sixth might not be recognized as a duplicate.
pub const PRODUCE_IN_FLIGHT_MAX: usize = 5;

/// Fetch results that wait for the consumer's caller.
pub const FETCHED_QUEUE_MAX: usize = 4;

/// Requests about groups in flight at once, each to its coordinator.
pub const GROUPS_IN_FLIGHT_MAX: usize = 16;

/// Resources whose configs are requested at a time.
pub const CONFIGS_IN_FLIGHT_MAX: usize = 16;
