//! The limits of connections that are not settings.

use std::time::Duration;

/// Requests in flight on one connection. Only produce requests are pipelined, so this limits the produce requests
/// of one client; the next one waits in the socket.
pub const IN_FLIGHT_PER_CONNECTION_MAX: usize = 64;

/// Unsent response bytes of one connection above which its next request has to wait. Fetch responses contain slices
/// of the log, so this limits encoded headers, not memory for records.
pub const UNSENT_RESPONSE_BYTES_MAX: usize = 1 << 20;

/// A response that takes less memory than this is not charged to the budget. A connection's own buffers are larger.
pub const CHARGED_RESPONSE_BYTES_MIN: usize = 4096;

/// How often a request that has to wait for the broker asks again.
pub const ADMISSION_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Slices in one vectored write; Linux takes at most 1,024.
pub const SLICES_PER_WRITE_MAX: usize = 64;

/// A frame larger than this is read into its own buffer of exactly its size.
pub const SHARED_READ_BYTES_MAX: usize = 64 * 1024;

/// How long a client may pause in the middle of a frame. The memory for the frame is already reserved, and other
/// connections may be waiting for it. While the memory for responses is used up, this also limits how long a client may
/// leave a response unread.
pub const STALLED_FRAME_MAX: Duration = Duration::from_secs(30);

/// How long sending the outstanding responses may take at shutdown.
pub const DRAIN_MAX: Duration = Duration::from_secs(2);

/// For how long an unused quota for new connections is saved.
pub const CREATIONS_SAVED_MS: f64 = 1000.0;

/// Addresses whose new connections are counted at once. When there are more, all begin anew.
pub const CREATING_ADDRESSES_MAX: usize = 10_000;

/// Refused connections that stay open for a moment.
pub const DELAYED_SOCKETS_MAX: usize = 1000;

/// How long an accept loop pauses after a failed accept (no file descriptors left).
pub const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// The memory that a connection can take before it has authenticated. All of them get half as much as responses do, ...
pub const UNAUTHENTICATED_BYTES: usize = 64 << 10;
/// ... within these limits for their number.
pub const UNAUTHENTICATED_MIN: usize = 256;
pub const UNAUTHENTICATED_MAX: usize = 4096;

/// How long such a connection may be silent when others wait for its place: a few round trips around the world.
pub const UNAUTHENTICATED_SILENCE_MAX: Duration = Duration::from_secs(2);

/// Memory for large requests before clients are authenticated, for all connections together.
pub const UNAUTHENTICATED_REQUEST_BYTES_MAX: usize = 4 << 20;

/// A request before authentication that needs none of that memory.
pub const UNAUTHENTICATED_REQUEST_BYTES_FREE: usize = 4096;

/// Connections that the HTTP ports of all brokers have to this one for their users.
pub(crate) const RELAYED_CONNECTIONS_MAX: usize = 4096;
