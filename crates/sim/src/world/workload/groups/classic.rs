//! A member of the classic protocol, in a group that may be a consumer group at any time.
//!
//! An eager member gives up everything before it joins. A cooperative one keeps its partitions, gives
//! up those that its new assignment lacks, and then joins again.

use std::time::Duration;

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use ottla_protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, StrBytes,
    SyncGroupRequest,
};
use tokio::time::sleep;

use super::embedded;
use super::group::{HEARTBEAT_MS, TIMEOUT_MS, chance, group_id, now, random_duration, text};
use super::link::REQUEST_MAX;
use super::member::{HEARTBEATS_PER_LIFE, Member};
use crate::history::GroupEvent;

/// Longer than JoinGroup and SyncGroup wait for other members.
const REBALANCE_MAX: Duration = Duration::from_millis(TIMEOUT_MS as u64 + 500);
/// The first versions with instance ids, and the last one of LeaveGroup for one member.
const JOIN_VERSION: i16 = 5;
const SYNC_VERSION: i16 = 3;
const HEARTBEAT_VERSION: i16 = 3;
const LEAVE_VERSION: i16 = 2;

/// Why a member cannot go on as it is.
enum Interruption {
    /// The request may not have arrived.
    NoAnswer,
    MustJoin,
    Ended,
}

/// Takes part in the group until the member leaves, dies, or gets an error that ends it.
pub(super) async fn live(member: &mut Member) {
    // In a classic group, what a static member was revoking when it restarted stays without an owner.
    let is_cooperative = member.instance_id.is_none() && !chance(3);
    member.publish();
    loop {
        let interruption = match join(member).await {
            Ok(()) => stay(member).await,
            Err(interruption) => interruption,
        };
        match interruption {
            Interruption::Ended => return,
            Interruption::NoAnswer => sleep(random_duration(HEARTBEAT_MS)).await,
            Interruption::MustJoin if is_cooperative || member.held().is_empty() => {
                sleep(random_duration(HEARTBEAT_MS / 4)).await;
            }
            Interruption::MustJoin => {
                sleep(member.revocation_time()).await;
                member.commit().await;
                member.revoke_all();
            }
        }
    }
}

async fn join(member: &mut Member) -> Result<(), Interruption> {
    let protocol = JoinGroupRequestProtocol::default()
        .with_name(text("in-turn"))
        .with_metadata(embedded::subscription(&member.held()));
    let request = JoinGroupRequest::default()
        .with_group_id(group_id())
        .with_session_timeout_ms(TIMEOUT_MS.into())
        .with_rebalance_timeout_ms(TIMEOUT_MS.into())
        .with_member_id(member.id.clone())
        .with_group_instance_id(member.instance_id.clone())
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol]);
    let joined = member.call(&request, JOIN_VERSION, REBALANCE_MAX).await;
    let joined = joined.ok_or(Interruption::NoAnswer)?;
    if joined.error_code == ErrorCode::MemberIdRequired.code() {
        member.id = joined.member_id;
        return Err(Interruption::MustJoin);
    }
    check(member, "JoinGroup", joined.error_code)?;
    member.id = joined.member_id.clone();
    member.epoch = joined.generation_id;
    // A consumer group has no leader.
    let is_classic = !joined.leader.is_empty();
    if member.group.is_classic.replace(Some(is_classic)) == Some(!is_classic) {
        member.group.record(GroupEvent::Migrated);
    }
    sync(member, &joined).await
}

async fn sync(member: &mut Member, joined: &JoinGroupResponse) -> Result<(), Interruption> {
    let request = SyncGroupRequest::default()
        .with_group_id(group_id())
        .with_generation_id(member.epoch)
        .with_member_id(member.id.clone())
        .with_group_instance_id(member.instance_id.clone())
        .with_assignments(embedded::assign(&joined.members));
    let synced = member.call(&request, SYNC_VERSION, REBALANCE_MAX).await;
    let synced = synced.ok_or(Interruption::NoAnswer)?;
    check(member, "SyncGroup", synced.error_code)?;
    member.note_coordinator();
    let assigned = embedded::read_assignment(&synced.assignment);
    member.assigned = assigned.expect("an assignment is well-formed");
    // The lease stays: a SyncGroup does not always restart the session.
    member.take_assigned();
    if member.has_to_revoke() {
        sleep(member.revocation_time()).await;
        member.revoke();
        return Err(Interruption::MustJoin);
    }
    Ok(())
}

async fn stay(member: &mut Member) -> Interruption {
    loop {
        match heartbeat(member).await {
            Ok(()) | Err(Interruption::NoAnswer) => member.work(false).await,
            Err(interruption) => return interruption,
        }
        if member.group.misbehaves(HEARTBEATS_PER_LIFE) {
            member.revoke_all();
            if member.instance_id.is_none() && !chance(4) {
                let request = LeaveGroupRequest::default()
                    .with_group_id(group_id())
                    .with_member_id(member.id.clone());
                member.call(&request, LEAVE_VERSION, REQUEST_MAX).await;
            }
            return Interruption::Ended;
        }
    }
}

async fn heartbeat(member: &mut Member) -> Result<(), Interruption> {
    let request = HeartbeatRequest::default()
        .with_group_id(group_id())
        .with_generation_id(member.epoch)
        .with_member_id(member.id.clone())
        .with_group_instance_id(member.instance_id.clone());
    let sent_at = now();
    let response = member.call(&request, HEARTBEAT_VERSION, REQUEST_MAX).await;
    let response = response.ok_or(Interruption::NoAnswer)?;
    check(member, "Heartbeat", response.error_code)?;
    member.note_coordinator();
    member.renew_lease(sent_at);
    member.take_assigned();
    Ok(())
}

fn check(member: &mut Member, request: &str, code: i16) -> Result<(), Interruption> {
    match member.link.check(code).ok_or(Interruption::NoAnswer)? {
        ErrorCode::None => return Ok(()),
        ErrorCode::RebalanceInProgress => {}
        ErrorCode::IllegalGeneration => member.lose_membership(),
        ErrorCode::UnknownMemberId => {
            member.id = StrBytes::default();
            member.lose_membership();
        }
        // A new coordinator knows only the member id of the last complete rebalance.
        ErrorCode::FencedInstanceId if member.instance_id.is_some() => {
            return Err(Interruption::Ended);
        }
        error => {
            member.report_fatal(request, error);
            return Err(Interruption::Ended);
        }
    }
    Err(Interruption::MustJoin)
}
