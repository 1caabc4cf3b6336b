//! Expiration of committed offsets, and of groups that have neither members nor offsets.
//!
//! | the group | the retention time of an offset starts when |
//! |---|---|
//! | never had members | it was committed |
//! | is classic and empty | the group became empty; if an old log did not record that, it was committed |
//! | is classic and stable, of consumers not subscribed to the topic | it was committed |
//! | is a consumer or streams group not subscribed to the topic | it was committed, or the group became empty if that was later |
//! | anything else | never: the offset does not expire |
//!
//! An offset with an expire timestamp of its own expires then, in all cases but the last. A group
//! that is empty and has no offsets is removed. Share groups stay until they are deleted.

use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_statemachine::{Outbox, Timestamp};

use super::limits::RETENTION_CONTINUES_AFTER_MS;
use crate::machine::{GroupInput, GroupStateMachine, GroupTimer, GroupTimerKey};
use crate::record::{GroupRecord, OffsetCommitKey, OffsetCommitValue};
use crate::state::{GroupCoordinatorState, LoggedGroup};
use crate::volatile::{ClassicGroup, GroupPhase, GroupVolatileState};

/// Sets the timer of the next expiration pass.
pub(crate) fn set_retention_timer(
    now: Timestamp,
    after_ms: i64,
    out: &mut Outbox<GroupStateMachine>,
) {
    let input = GroupInput::Timer(GroupTimer::Retention);
    out.set_timer(GroupTimerKey::Retention, now.plus_ms(after_ms), input);
}

/// One expiration pass over all groups. What does not fit the batch is left to another pass soon
/// after.
pub(crate) fn expire_offsets(
    state: &GroupCoordinatorState,
    volatile: &GroupVolatileState,
    now: Timestamp,
    out: &mut Outbox<GroupStateMachine>,
) {
    let config = state.config();
    let pass = ExpirationPass {
        now_ms: now.0,
        retention_ms: config.offsets_retention_ms,
    };
    let complete = state
        .groups()
        // A job would deliver all its records again.
        .filter(|(group_id, _)| !group_id.starts_with(ID_PREFIX))
        .all(|(group_id, logged)| pass.visit(group_id, logged, volatile.group(group_id), out));
    let after_ms = if complete {
        config.offsets_retention_check_interval_ms.max(1)
    } else {
        RETENTION_CONTINUES_AFTER_MS
    };
    set_retention_timer(now, after_ms, out);
}

struct ExpirationPass {
    now_ms: i64,
    retention_ms: i64,
}

/// When the retention time of an offset starts.
enum RetentionStart {
    Commit,
    Moment(i64),
    CommitOrLater(i64),
}

impl ExpirationPass {
    /// Returns whether everything fitted the batch.
    fn visit(
        &self,
        group_id: &str,
        logged: &LoggedGroup,
        group: Option<&ClassicGroup>,
        out: &mut Outbox<GroupStateMachine>,
    ) -> bool {
        let mut left = 0;
        for (topic, partitions) in logged.offsets() {
            let since = retention_start(topic, logged, group);
            for (&partition, value) in partitions {
                let is_expired = since
                    .as_ref()
                    .is_some_and(|since| self.is_expired(value, since));
                if !is_expired || logged.has_pending_offset(topic, partition) {
                    left += 1;
                    continue;
                }
                let key = OffsetCommitKey {
                    group_id: group_id.to_owned(),
                    topic: topic.clone(),
                    partition,
                };
                if !try_records([GroupRecord::OffsetCommit { key, value: None }], out) {
                    return false;
                }
            }
        }
        // A group with volatile state has members, or a client that is about to join.
        let has_members = group.is_some() || logged.modern().is_some_and(|it| it.has_members());
        if left > 0 || has_members || logged.has_pending_offsets() || logged.share().is_some() {
            return true;
        }
        try_records(logged.tombstones(group_id), out)
    }

    fn is_expired(&self, value: &OffsetCommitValue, since: &RetentionStart) -> bool {
        if let Some(expire_timestamp_ms) = value.expire_timestamp_ms {
            return self.now_ms >= expire_timestamp_ms;
        }
        let since_ms = match since {
            RetentionStart::Commit => value.commit_timestamp_ms,
            RetentionStart::Moment(since_ms) => *since_ms,
            RetentionStart::CommitOrLater(since_ms) => value.commit_timestamp_ms.max(*since_ms),
        };
        self.now_ms.saturating_sub(since_ms) >= self.retention_ms
    }
}

/// Appends all of the records, or none if they do not fit.
pub(super) fn try_records(
    records: impl AsRef<[GroupRecord]> + IntoIterator<Item = GroupRecord>,
    out: &mut Outbox<GroupStateMachine>,
) -> bool {
    let fits = out.fits(records.as_ref());
    if fits {
        out.extend(records);
    }
    fits
}

/// When the retention time of a topic's offsets starts; `None` if they are in use.
fn retention_start(
    topic: &str,
    logged: &LoggedGroup,
    group: Option<&ClassicGroup>,
) -> Option<RetentionStart> {
    if let Some(group) = logged.modern() {
        // Kafka counts from the commit alone: an idle group that stops loses its offsets at once.
        let start = group.empty_since_ms().map(RetentionStart::CommitOrLater);
        return (!group.is_subscribed_to(topic)).then(|| start.unwrap_or(RetentionStart::Commit));
    }
    match group {
        Some(group) if group.is_subscribed_to(topic) => None,
        Some(group) => match group.phase {
            GroupPhase::Empty => Some(retention_start_if_empty(
                group.protocol_type.is_some(),
                group.phase_since_ms,
            )),
            GroupPhase::Stable if group.are_consumers() && group.subscribed_topics.is_some() => {
                Some(RetentionStart::Commit)
            }
            GroupPhase::PreparingRebalance { .. }
            | GroupPhase::CompletingRebalance
            | GroupPhase::Stable => None,
        },
        None => {
            let value = logged.metadata();
            let since_ms = value.map(|value| value.current_state_timestamp_ms);
            Some(retention_start_if_empty(
                value.is_some_and(|value| !value.protocol_type.is_empty()),
                since_ms.filter(|since_ms| *since_ms != -1),
            ))
        }
    }
}

fn retention_start_if_empty(had_members: bool, since_ms: Option<i64>) -> RetentionStart {
    match since_ms {
        Some(since_ms) if had_members => RetentionStart::Moment(since_ms),
        _ => RetentionStart::Commit,
    }
}

#[cfg(test)]
mod tests {
    use crate::config::GroupConfig;
    use crate::machine::GroupInput;
    use crate::operations::{JoinGroup, OffsetCommitTopic};
    use crate::testing::*;

    const RETENTION_MS: i64 = 7 * 24 * 3_600_000;
    const CHECK_MS: i64 = 600_000;

    fn keep_alive(
        harness: &mut GroupCoordinatorHarness,
        member_id: &str,
        generation: i32,
        duration_ms: i64,
    ) {
        let step_ms = i64::from(SESSION_MS) - 1;
        for _ in 0..duration_ms / step_ms + 1 {
            harness.advance_ms(step_ms);
            harness.heartbeat(member_id, generation).unwrap();
        }
    }

    #[test]
    fn offsets_of_simple_consumers_expire_after_their_commit_and_their_group_is_removed() {
        let mut harness = GroupCoordinatorHarness::new();
        harness.commit(commit(5)).unwrap();
        harness.advance_ms(RETENTION_MS - CHECK_MS);
        assert_eq!(harness.offset(0), 5);
        harness.advance_ms(CHECK_MS);
        assert_eq!(harness.offset(0), -1);
        assert_eq!(harness.state(), "Dead");
        assert_eq!(harness.machine.state().groups().count(), 0);
    }

    #[test]
    fn offsets_of_a_group_expire_after_its_last_member_left() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        harness
            .commit(commit_as(&members[0], generation, 5))
            .unwrap();
        keep_alive(&mut harness, &members[0], generation, 3_600_000);
        harness.leave(&[(&members[0], None)]);
        harness.fail_over();
        harness.advance_ms(RETENTION_MS - CHECK_MS);
        assert_eq!(harness.offset(0), 5);
        harness.advance_ms(2 * CHECK_MS);
        assert_eq!(harness.state(), "Dead");
    }

    #[test]
    fn offsets_of_subscribed_topics_do_not_expire_and_others_do() {
        let config = GroupConfig {
            offsets_retention_ms: 3_600_000,
            ..GroupConfig::default()
        };
        let mut harness = GroupCoordinatorHarness::with(config);
        let (members, generation) = harness.stable_group(1);
        let mut request = commit_as(&members[0], generation, 5);
        let other = OffsetCommitTopic {
            name: "u".into(),
            ..request.topics[0].clone()
        };
        request.topics.push(other);
        harness.commit(request).unwrap();
        keep_alive(&mut harness, &members[0], generation, 3_600_000 + CHECK_MS);
        let group = harness.machine.state().group(GROUP).unwrap();
        assert_eq!(group.offsets().keys().collect::<Vec<_>>(), ["t"]);
        assert_eq!(harness.state(), "Stable");
    }

    #[test]
    fn members_of_another_protocol_type_keep_all_offsets() {
        let config = GroupConfig {
            offsets_retention_ms: 1,
            ..GroupConfig::default()
        };
        let mut harness = GroupCoordinatorHarness::with(config);
        let mut connect = JoinGroup {
            version: 3,
            ..join()
        };
        connect.protocol_type = "connect".into();
        let request_id = harness.send(GroupInput::JoinGroup(connect));
        harness.advance_ms(INITIAL_DELAY_MS);
        let member_id = harness.joined(request_id).member_id;
        let mut request = sync(&member_id, 1);
        request.protocol_type = Some("connect".into());
        harness.execute_sync(request).unwrap();
        harness.commit(commit_as(&member_id, 1, 5)).unwrap();
        keep_alive(&mut harness, &member_id, 1, 2 * CHECK_MS);
        assert_eq!(harness.offset(0), 5);
    }

    #[test]
    fn an_offset_with_its_own_retention_time_expires_then() {
        let mut harness = GroupCoordinatorHarness::new();
        let mut request = commit(5);
        request.retention_time_ms = 2 * CHECK_MS;
        harness.commit(request).unwrap();
        harness.advance_ms(CHECK_MS);
        assert_eq!(harness.offset(0), 5);
        harness.advance_ms(CHECK_MS);
        assert_eq!(harness.offset(0), -1);
    }

    #[test]
    fn a_group_that_no_member_joined_is_removed_unless_a_member_id_is_pending() {
        let mut harness = GroupCoordinatorHarness::new();
        harness.member_id(&join());
        harness.advance_ms(CHECK_MS);
        assert_eq!(harness.state(), "Dead");
        harness.advance_ms(CHECK_MS - 1);
        let member_id = harness.member_id(&join());
        harness.advance_ms(1);
        let request_id = harness.send(GroupInput::JoinGroup(rejoin(&member_id)));
        harness.advance_ms(INITIAL_DELAY_MS);
        harness.joined(request_id);
    }

    #[test]
    fn more_offsets_than_fit_one_batch_expire_in_parts() {
        let mut harness = GroupCoordinatorHarness::with_records_max(4);
        harness.commit(commit_many(4)).unwrap();
        harness.advance_ms(RETENTION_MS);
        assert_eq!(harness.offset(0), -1);
        assert_eq!(harness.state(), "Empty");
        harness.advance_ms(super::RETENTION_CONTINUES_AFTER_MS);
        assert_eq!(harness.state(), "Dead");
    }
}
