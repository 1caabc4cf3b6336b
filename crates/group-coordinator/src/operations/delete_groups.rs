//! DeleteGroups: removes empty groups and their offsets.

use ottla_protocol::ErrorCode;
use ottla_statemachine::{Outbox, Timestamp};

use super::OperationContext;
use super::retention::try_records;
use crate::machine::{GroupReply, GroupStateMachine};
use crate::record::{GroupRecord, StatePartitions};
use crate::state::GroupCoordinatorState;
use crate::volatile::{GroupPhase, GroupVolatileState};

#[derive(Clone, Debug)]
pub struct DeleteGroups {
    pub group_ids: Vec<String>,
}

/// The result for one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteGroupResult {
    pub group_id: String,
    pub error: ErrorCode,
}

impl DeleteGroups {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
        volatile: &mut GroupVolatileState,
        now: Timestamp,
        out: &mut Outbox<GroupStateMachine>,
    ) {
        let mut deleted: Vec<DeleteGroupResult> = Vec::new();
        for group_id in self.group_ids {
            // A group that is named twice gets the same result twice.
            let before = deleted.iter().find(|before| before.group_id == group_id);
            let error = match before {
                Some(before) => before.error,
                None => match delete(state, volatile, &group_id, now, out) {
                    Ok(()) => ErrorCode::None,
                    Err(error) => error,
                },
            };
            deleted.push(DeleteGroupResult { group_id, error });
        }
        out.reply(GroupReply::DeleteGroups(deleted));
    }
}

/// Deletes a group. If its offsets do not all fit the batch, those that fit are deleted, and the
/// client gets an error on which it retries for the rest.
fn delete(
    state: &GroupCoordinatorState,
    volatile: &mut GroupVolatileState,
    group_id: &str,
    now: Timestamp,
    out: &mut Outbox<GroupStateMachine>,
) -> Result<(), ErrorCode> {
    let logged = state.group(group_id).ok_or(ErrorCode::GroupIdNotFound)?;
    let classic = volatile.group(group_id);
    if classic.is_some_and(|group| group.phase != GroupPhase::Empty)
        || logged.modern().is_some_and(|group| group.has_members())
    {
        return Err(ErrorCode::NonEmptyGroup);
    }
    // The broker has to delete the state of a share group first, with `ForgetShareTopics`.
    if logged
        .share()
        .is_some_and(|it| *it.state_partitions() != StatePartitions::default())
    {
        return Err(ErrorCode::CoordinatorNotAvailable);
    }
    let mut offsets = logged.offset_keys(group_id).into_iter();
    if !offsets.all(|key| try_records([GroupRecord::OffsetCommit { key, value: None }], out))
        || !try_records(logged.tombstones(group_id), out)
    {
        return Err(ErrorCode::CoordinatorNotAvailable);
    }
    drop_pending_members(state, volatile, group_id, now, out);
    Ok(())
}

/// Drops member ids that were handed out and not used.
fn drop_pending_members(
    state: &GroupCoordinatorState,
    volatile: &mut GroupVolatileState,
    group_id: &str,
    now: Timestamp,
    out: &mut Outbox<GroupStateMachine>,
) {
    let Some(mut context) = OperationContext::take(state, volatile, group_id, now, out) else {
        return;
    };
    for member_id in std::mem::take(&mut context.group.pending_joins) {
        context.cancel_session(&member_id);
    }
    context.put(volatile);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::GroupInput;
    use crate::operations::OffsetCommit;
    use crate::testing::*;

    fn deleted(harness: &mut GroupCoordinatorHarness, group_ids: &[&str]) -> Vec<ErrorCode> {
        let group_ids = group_ids
            .iter()
            .map(|group_id| (*group_id).to_owned())
            .collect();
        match harness.execute(GroupInput::DeleteGroups(DeleteGroups { group_ids })) {
            GroupReply::DeleteGroups(groups) => {
                groups.into_iter().map(|group| group.error).collect()
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn an_empty_group_is_deleted_with_its_offsets() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, _) = harness.stable_group(1);
        harness
            .commit(OffsetCommit {
                group_id: String::new(),
                ..commit(1)
            })
            .unwrap();
        let result = deleted(&mut harness, &[GROUP, "nobody"]);
        assert_eq!(
            result,
            [ErrorCode::NonEmptyGroup, ErrorCode::GroupIdNotFound]
        );
        harness.leave(&[(&members[0], None)]);
        harness.commit(commit(1)).unwrap();
        let result = deleted(&mut harness, &[GROUP, "", GROUP]);
        assert_eq!(result, [ErrorCode::None; 3]);
        assert_eq!(harness.machine.state().groups().count(), 0);
        assert_eq!(harness.state(), "Dead");
        assert_eq!(harness.offset(0), -1);
    }

    #[test]
    fn deleting_a_group_drops_its_pending_member_ids() {
        let mut harness = GroupCoordinatorHarness::new();
        let member_id = harness.member_id(&join());
        assert_eq!(deleted(&mut harness, &[GROUP]), [ErrorCode::None]);
        assert_eq!(harness.machine.runner().volatile_state().group_count(), 0);
        let rejected = harness.execute_join(rejoin(&member_id)).unwrap_err();
        assert_eq!(rejected.error, ErrorCode::UnknownMemberId);
        harness.advance_ms(i64::from(SESSION_MS));
    }

    #[test]
    fn a_group_with_more_offsets_than_fit_one_batch_is_deleted_in_parts() {
        let mut harness = GroupCoordinatorHarness::with_records_max(4);
        for first in [0, 4] {
            let mut commit = commit_many(4);
            for partition in &mut commit.topics[0].partitions {
                partition.partition += first;
            }
            harness.commit(commit).unwrap();
        }
        let again = ErrorCode::CoordinatorNotAvailable;
        assert_eq!(deleted(&mut harness, &[GROUP]), [again]);
        assert_eq!((harness.offset(3), harness.offset(4)), (-1, 7));
        assert_eq!(deleted(&mut harness, &[GROUP]), [again]);
        assert_eq!(deleted(&mut harness, &[GROUP]), [ErrorCode::None]);
        assert_eq!(harness.state(), "Dead");
    }
}
