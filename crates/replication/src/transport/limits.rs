//! All limits and timeouts of the transport.

use std::time::Duration;

/// A handshake is small; anything larger does not come from a broker.
pub(super) const HANDSHAKE_BYTES_MAX: usize = 4096;
/// How long each round trip of connecting and of the handshake may take, unless longer delays have been measured. This is
/// the longest round trip at which brokers find each other. Behind a proxy, the first exchange takes two.
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for the broker that accepts the connection, whose steps take up to two round trips.
pub(super) const ACCEPT_TIMEOUT: Duration = HANDSHAKE_TIMEOUT.saturating_mul(2);
/// How long to wait before reconnecting: at first, and at most.
pub(super) const RECONNECT_BACKOFF: Duration = Duration::from_millis(50);
pub(super) const RECONNECT_BACKOFF_MAX: Duration = Duration::from_millis(500);
/// How long a connection with outstanding requests may be silent. Heartbeats show that a peer is alive, not
/// that every connection to it works; and a request may have to wait long for a disk.
pub(super) const PEER_RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Requests queued for one connection.
pub(super) const QUEUED_REQUESTS_MAX: usize = 1024;
/// Requests or responses that are written at once.
pub(super) const WRITE_BATCH: usize = 64;
/// Requests of one connection that are being handled.
pub(super) const ACTIVE_REQUESTS_MAX: usize = 1024;
/// Requests of one kind that a broker passes on to another one, and whose responses wait for a commit. All of them together stay
/// below that limit, so that they cannot keep heartbeats from being read.
pub(super) const FORWARDED_REQUESTS_MAX: usize = 256;
/// Bytes of the requests of one connection that are being handled; a single larger one is handled alone.
pub(super) const ACTIVE_REQUEST_BYTES_MAX: usize = 64 << 20;
/// Bytes of the requests on one connection that are not answered yet; a single larger one is sent alone.
pub(super) const UNANSWERED_BYTES_MAX: usize = 64 << 20;
/// A snapshot that is larger than this is sent in pieces of this size, ...
pub(super) const PIECE_BYTES: usize = 512 << 10;
/// ... up to this size in all. The state of the most producers that a log keeps takes less than 200 MiB.
pub(super) const PIECED_REQUEST_BYTES_MAX: usize = 1 << 30;
/// A probe fills a packet even on a network with jumbo frames.
pub(super) const PROBE_BYTES: usize = 10_000;
/// Space added to a read buffer when it is empty.
pub(super) const READ_BUFFER_BYTES: usize = 256 << 10;

/// Maximum size of a discovery response; it takes some 220 bytes per broker.
pub(super) const DISCOVERY_BYTES_MAX: usize = 1 << 20;
/// Simultaneous discovery requests before there is a cluster.
pub(super) const DISCOVERY_REQUESTS_MAX: usize = 64;
/// Maximum size of the response to a command; it takes some 300 bytes per partition.
pub(super) const OPERATOR_RESPONSE_BYTES_MAX: usize = 256 << 20;
