//! The settings of openraft, which are the same for all groups.

use openraft::{Config, SnapshotPolicy, StepDownPolicy};

use crate::limits::LEASE_MS;

/// openraft does not see direct appends, so its lease would expire in a busy group, and begin when it is told of old
/// entries. It therefore never expires, and [`crate::voting`] keeps the promises in its place.
const RAFT_LEASE_MS: u64 = 100 * 365 * 24 * 3_600_000;

pub(crate) fn raft_config() -> Config {
    let config = Config {
        cluster_name: String::new(),
        // Liveness is tracked per broker, not per group: an idle group costs no CPU.
        enable_tick: false,
        enable_heartbeat: false,
        enable_elect: false,
        enable_pre_vote: Some(true),
        enable_leader_restore: Some(false),
        // A follower that flushes asynchronously may lose entries that it has acknowledged when the
        // power fails. The leader has to continue from where the follower's log ends now.
        allow_log_reversion: Some(true),
        // A leader hands over before it is removed (see `members.rs`), so no group needs a task that watches for that.
        removed_leader_step_down: StepDownPolicy::Never,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        purge_batch_size: 1,
        // This counts indexes, of which a gap may have billions. The log store limits the frames of a request.
        max_payload_entries: 1 << 48,
        heartbeat_interval: 100,
        // Without timers this only limits pre-votes and leadership transfers. A vote may take longer.
        election_timeout_min: LEASE_MS,
        election_timeout_max: RAFT_LEASE_MS,
        ..Config::default()
    };
    config.validate().expect("the settings are constants")
}
