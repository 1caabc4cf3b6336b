//! Limits for which Kafka has no setting.

/// How long a member that never got a response is kept. It does not know its id and cannot send
/// heartbeats; if it is still there it will send JoinGroup again.
pub(super) const NEW_MEMBER_JOIN_TIMEOUT_MS: i64 = 5 * 60 * 1000;

/// The maximum number of member ids of one group that are handed out and not used: a client that
/// never returns costs memory for a session timeout. It is separate from `group.max.size`, because
/// clients that never return must not keep others out of a small group.
pub const PENDING_MEMBERS_MAX: usize = 10_000;

/// The delay before an expiration pass continues that found more offsets than fit one batch.
pub(super) const RETENTION_CONTINUES_AFTER_MS: i64 = 1_000;

/// The minimum delay before the join phase is checked again that no member joined, whatever
/// rebalance timeout the members have: it may be 0.
pub(super) const JOIN_RETRY_MS_MIN: i64 = 1_000;
