//! Who sends a heartbeat, and how members join and leave.
//!
//! A static member that leaves with epoch −2 keeps its assignment until its session ends. In that
//! time a new member id with its instance id takes its place, and nobody else notices.

use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_protocol::fields::OLD_STRING_BYTES_MAX;

use super::ModernContext;
use crate::operations::GroupRejection;
use crate::record::{
    CurrentAssignment, GroupEpochValue, MemberId, MemberValue, ModernRecord, TargetEpochValue,
};
use crate::state::ModernProtocol;

pub const JOIN_EPOCH: i32 = 0;
pub const LEAVE_EPOCH: i32 = -1;
/// A static member leaves with this if it will return.
pub const STATIC_LEAVE_EPOCH: i32 = -2;
const UNCHANGED_TIMEOUT: i32 = -1;

/// What the heartbeats of both protocols say about their member.
#[derive(Clone, Debug, Default)]
pub struct HeartbeatSender {
    pub group_id: String,
    pub member_id: String,
    /// The last one that the member was told, or one of the constants for joining and leaving.
    pub member_epoch: i32,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    /// `None` if unchanged.
    pub rack: Option<String>,
    /// −1 if unchanged.
    pub rebalance_timeout_ms: i32,
    pub client_id: String,
    /// The client's address as Kafka writes it: "/127.0.0.1".
    pub client_host: String,
}

impl HeartbeatSender {
    pub(crate) fn is_joining(&self) -> bool {
        self.member_epoch == JOIN_EPOCH
    }

    pub(crate) fn is_leaving(&self) -> bool {
        self.member_epoch < JOIN_EPOCH
    }

    pub(crate) fn has_rebalance_timeout(&self) -> bool {
        self.rebalance_timeout_ms != UNCHANGED_TIMEOUT
    }

    pub(crate) fn check(&self) -> Result<(), GroupRejection> {
        let names = [
            ("MemberId", Some(&self.member_id)),
            ("GroupId", Some(&self.group_id)),
            ("InstanceId", self.instance_id.as_ref()),
            ("RackId", self.rack.as_ref()),
        ];
        for (field, name) in names {
            // Java's idea of white space.
            if name.is_some_and(|name| name.bytes().all(|byte| byte <= b' ')) {
                return Err(GroupRejection::invalid(format!("{field} can't be empty.")));
            }
            if name.is_some_and(|name| name.len() > OLD_STRING_BYTES_MAX) {
                return Err(GroupRejection::invalid(format!("{field} is too long.")));
            }
        }
        if self.is_joining() && !self.has_rebalance_timeout() {
            let message = "RebalanceTimeoutMs must be provided in first request.";
            return Err(GroupRejection::invalid(message));
        }
        if self.member_epoch == STATIC_LEAVE_EPOCH && self.instance_id.is_none() {
            return Err(GroupRejection::invalid("InstanceId can't be null."));
        }
        Ok(())
    }

    /// The member with what this heartbeat says about it.
    pub(crate) fn update<P: ModernProtocol>(
        &self,
        before: Option<&MemberValue<P>>,
    ) -> MemberValue<P> {
        let mut member = before.cloned().unwrap_or_default();
        member.instance_id = self.instance_id.clone().or(member.instance_id);
        member.rack = self.rack.clone().or(member.rack);
        if self.has_rebalance_timeout() {
            member.rebalance_timeout_ms = self.rebalance_timeout_ms;
        }
        member.client_id.clone_from(&self.client_id);
        member.client_host.clone_from(&self.client_host);
        member
    }
}

impl<P: ModernProtocol> ModernContext<'_, P> {
    /// Rejects unless the log has a group of this type. `unknown` starts the message if it has none.
    pub(crate) fn require_group(&self, unknown: &str) -> Result<(), GroupRejection> {
        let group_id = self.group_id;
        match self.logged().map(P::of) {
            Some(Some(_)) => Ok(()),
            Some(None) => Err(self.other_type()),
            None => Err(GroupRejection::no_group(format!(
                "{unknown} {group_id} not found."
            ))),
        }
    }

    pub(crate) fn other_type(&self) -> GroupRejection {
        GroupRejection::no_group(format!(
            "Group {} is not a {} group.",
            self.group_id,
            P::NAME
        ))
    }

    /// Members that are there, and static members that return, always have room.
    pub(crate) fn check_room(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        max_size: usize,
    ) -> Result<(), GroupRejection> {
        let members = self.group.members();
        if members.len() < max_size
            || members.contains_key(member_id)
            || instance_id.is_some_and(|it| self.group.static_member(it).is_some())
        {
            return Ok(());
        }
        let message = format!(
            "The {} group has reached its maximum capacity of {max_size} members.",
            P::NAME
        );
        Err(GroupRejection::new(ErrorCode::GroupMaxSizeReached, message))
    }

    /// The id of the member that a request names.
    pub(crate) fn find_member(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> Result<MemberId, GroupRejection> {
        let unknown = |message| GroupRejection::new(ErrorCode::UnknownMemberId, message);
        let Some(instance_id) = instance_id else {
            let found = self.group.members().get_key_value(member_id);
            let group_id = self.group_id;
            return found.map(|(id, _)| id.clone()).ok_or_else(|| {
                unknown(format!(
                    "Member {member_id} is not a member of group {group_id}."
                ))
            });
        };
        match self.group.static_member(instance_id) {
            None => Err(unknown(format!("Instance id {instance_id} is unknown."))),
            Some(known) if **known == *member_id => Ok(known.clone()),
            Some(known) => Err(GroupRejection::new(
                ErrorCode::FencedInstanceId,
                format!(
                    "Static member {member_id} with instance id {instance_id} was fenced by member {known}."
                ),
            )),
        }
    }

    /// The id of the member that sent a heartbeat to join or to stay. `owned` is what it works on, if
    /// it says so.
    pub(crate) fn admit(
        &mut self,
        sender: &HeartbeatSender,
        owned: Option<impl Iterator<Item = P::Unit>>,
    ) -> Result<MemberId, GroupRejection> {
        let instance_id = sender.instance_id.as_deref();
        if !sender.is_joining() {
            let member_id = self.find_member(&sender.member_id, instance_id)?;
            self.check_epoch(&member_id, sender.member_epoch, owned)?;
            return Ok(member_id);
        }
        let member_id = MemberId::from(sender.member_id.as_str());
        let holder = instance_id.and_then(|it| Some((it, self.group.static_member(it)?.clone())));
        let Some((instance_id, holder)) = holder else {
            return Ok(member_id);
        };
        // Classic members cannot say that they leave for a while.
        let is_released = self.group.current(&holder).epoch == STATIC_LEAVE_EPOCH
            || P::classic(&self.group.members()[&holder]).is_some();
        let is_other_member = holder != member_id && self.group.members().contains_key(&member_id);
        if is_released && !is_other_member {
            self.replace_member(&holder, &member_id);
        // Kafka rejects a repeated join too, which ends a Java client that only lost a response.
        } else if holder != member_id {
            let message = format!(
                "Static member {member_id} with instance id {instance_id} cannot join the group because the instance id is owned by {holder} member."
            );
            return Err(GroupRejection::new(
                ErrorCode::UnreleasedInstanceId,
                message,
            ));
        }
        Ok(member_id)
    }

    /// The previous epoch passes if the member has nothing that is not its own any more: it has lost
    /// the last response.
    fn check_epoch(
        &self,
        member_id: &str,
        epoch: i32,
        owned: Option<impl Iterator<Item = P::Unit>>,
    ) -> Result<(), GroupRejection> {
        let current = self.group.current(member_id);
        let has_lost_response = || {
            epoch < current.epoch
                && epoch == current.previous_epoch
                && owned.is_some_and(|mut it| it.all(|unit| current.assigned.contains_key(&unit)))
        };
        if epoch == current.epoch || has_lost_response() {
            return Ok(());
        }
        let message = format!(
            "The {} group member has a {} member epoch ({epoch}) than the one known by the group coordinator ({}). The member must abandon all its partitions and rejoin.",
            P::NAME,
            if epoch > current.epoch {
                "greater"
            } else {
                "smaller"
            },
            current.epoch,
        );
        Err(GroupRejection::new(ErrorCode::FencedMemberEpoch, message))
    }

    /// Gives a static member's records to its new member id.
    pub(crate) fn replace_member(&mut self, old_id: &MemberId, new_id: &MemberId) {
        let member = self.group.members().get(old_id).cloned();
        let target = self.group.targets().get(old_id).cloned();
        let current = CurrentAssignment {
            epoch: JOIN_EPOCH,
            previous_epoch: JOIN_EPOCH,
            ..(*self.group.current(old_id)).clone()
        };
        self.delete_member(old_id);
        self.write(ModernRecord::Member(new_id.clone(), member));
        self.write(ModernRecord::Target(
            new_id.clone(),
            Some(target.unwrap_or_default()),
        ));
        self.write(ModernRecord::Current(
            new_id.clone(),
            Some(Arc::new(current)),
        ));
    }

    /// Keeps the place of a static member that has stopped. Its successor starts from epoch 0, so the
    /// assignment epochs do too.
    pub(crate) fn park_member(&mut self, member_id: &MemberId) -> Result<(), GroupRejection> {
        let mut current = (*self.group.current(member_id)).clone();
        current.epoch = STATIC_LEAVE_EPOCH;
        current.revoking.clear();
        current.assigned.values_mut().for_each(|epoch| *epoch = 0);
        self.write(ModernRecord::Current(
            member_id.clone(),
            Some(Arc::new(current)),
        ));
        self.finish()?;
        self.update_deadlines(member_id, |deadlines| deadlines.revocation = None);
        Ok(())
    }

    /// Calls for a new target assignment. That of a group without members is complete at once.
    pub(crate) fn raise_epoch(&mut self, metadata_hash: i64, details: P::EpochDetails) {
        let epoch = self.group.epoch().saturating_add(1);
        self.write(ModernRecord::GroupEpoch(Some(Arc::new(GroupEpochValue {
            epoch,
            metadata_hash,
            details,
        }))));
        if self.group.members().is_empty() {
            self.write(ModernRecord::TargetEpoch(Some(TargetEpochValue {
                epoch,
                timestamp_ms: self.step.now.0,
            })));
        }
    }
}
