//! One group and its members.
//!
//! Invariants: the instance id of a static member maps to a member; a pending member is not a
//! member; the group has a leader if and only if it has members.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::ErrorCode;

use super::{ClassicGroupMember, MemberProtocol};
use crate::record::{GroupMetadataValue, MemberMetadata};

/// The state of a group, as in Kafka's `ClassicGroupState`. `Dead` is a group that does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupPhase {
    Empty,
    /// Waiting for members to join.
    PreparingRebalance {
        /// Whether the group was empty before: then the initial rebalance delay applies.
        initial: bool,
        /// Whether a member was added since the delay last began: then it is extended.
        new_member_added: bool,
    },
    /// All members have joined; waiting for the leader's assignment.
    CompletingRebalance,
    /// All members have an assignment.
    Stable,
}

/// A group as the coordinator keeps it in memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicGroup {
    pub phase: GroupPhase,
    /// When the group entered this phase; `None` if an old log did not record it.
    pub phase_since_ms: Option<i64>,
    /// Incremented by each rebalance.
    pub generation: i32,
    /// For example "consumer"; `None` if the group never had members.
    pub protocol_type: Option<String>,
    /// The protocol (assignor) selected for this generation.
    pub protocol: Option<String>,
    /// The member that computes the assignment.
    pub leader: Option<String>,
    /// By member id.
    pub members: BTreeMap<String, ClassicGroupMember>,
    /// Member ids that were handed out (KIP-394) and have not joined yet.
    pub pending_joins: BTreeSet<String>,
    /// Members of this generation that have not sent SyncGroup yet.
    pub pending_syncs: BTreeSet<String>,
    /// The topics that the consumers subscribe to; `None` if not known.
    pub subscribed_topics: Option<BTreeSet<String>>,
    static_members: BTreeMap<String, String>,
}

impl GroupPhase {
    /// Kafka's name of the state.
    pub fn name(self) -> &'static str {
        match self {
            GroupPhase::Empty => "Empty",
            GroupPhase::PreparingRebalance { .. } => "PreparingRebalance",
            GroupPhase::CompletingRebalance => "CompletingRebalance",
            GroupPhase::Stable => "Stable",
        }
    }
}

impl ClassicGroup {
    /// Restores the group from its record in the log: stable if it has members.
    pub(crate) fn from_value(value: &GroupMetadataValue) -> Self {
        let protocol = value.protocol.as_deref().unwrap_or_default();
        let members: BTreeMap<String, ClassicGroupMember> = value
            .members
            .iter()
            .map(|member| {
                (
                    member.member_id.clone(),
                    ClassicGroupMember::from_metadata(protocol, member),
                )
            })
            .collect();
        let named_leader = value
            .leader
            .clone()
            .filter(|leader| members.contains_key(leader));
        let mut group = Self {
            phase: if members.is_empty() {
                GroupPhase::Empty
            } else {
                GroupPhase::Stable
            },
            phase_since_ms: Some(value.current_state_timestamp_ms).filter(|since| *since != -1),
            generation: value.generation,
            protocol_type: Some(value.protocol_type.clone()).filter(|kind| !kind.is_empty()),
            protocol: value.protocol.clone(),
            leader: named_leader.or_else(|| members.keys().next().cloned()),
            static_members: static_members(&members),
            members,
            pending_joins: BTreeSet::new(),
            pending_syncs: BTreeSet::new(),
            subscribed_topics: None,
        };
        group.subscribed_topics = group.read_subscribed_topics();
        group
    }

    /// The group as written to the log.
    pub(crate) fn to_value(&self) -> GroupMetadataValue {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let members = self
            .members
            .iter()
            .map(|(member_id, member)| MemberMetadata {
                member_id: member_id.clone(),
                instance_id: member.instance_id.clone(),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                session_timeout_ms: member.session_timeout_ms,
                subscription: member.metadata(protocol),
                assignment: member.assignment.clone(),
            });
        GroupMetadataValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            current_state_timestamp_ms: self.phase_since_ms.unwrap_or(-1),
            members: members.collect(),
        }
    }

    pub(super) fn has_volatile_state(&self) -> bool {
        self.phase != GroupPhase::Empty || !self.pending_joins.is_empty()
    }

    pub fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_deref() == Some(member_id)
    }

    /// The member id of a static member.
    pub fn static_member(&self, instance_id: &str) -> Option<&str> {
        self.static_members.get(instance_id).map(String::as_str)
    }

    /// Checks that the member id and instance id of a request belong to a member.
    pub fn validate_member(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> Result<(), ErrorCode> {
        if let Some(instance_id) = instance_id {
            match self.static_member(instance_id) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(existing) if existing != member_id => {
                    return Err(ErrorCode::FencedInstanceId);
                }
                Some(_) => {}
            }
        }
        if self.members.contains_key(member_id) {
            Ok(())
        } else {
            Err(ErrorCode::UnknownMemberId)
        }
    }

    /// Adds a member. The first one determines the group's protocol type.
    pub(crate) fn add(&mut self, member_id: &str, member: ClassicGroupMember, protocol_type: &str) {
        if self.members.is_empty() {
            self.protocol_type = Some(protocol_type.to_owned());
        }
        self.leader.get_or_insert_with(|| member_id.to_owned());
        if let Some(instance_id) = &member.instance_id {
            let before = self
                .static_members
                .insert(instance_id.clone(), member_id.to_owned());
            assert!(before.is_none(), "a static member was added twice");
        }
        self.pending_joins.remove(member_id);
        let before = self.members.insert(member_id.to_owned(), member);
        assert!(before.is_none(), "a member was added twice");
    }

    /// Removes a member or a pending member. If it was the leader, another member becomes the
    /// leader.
    pub(crate) fn remove(&mut self, member_id: &str) -> Option<ClassicGroupMember> {
        self.pending_joins.remove(member_id);
        self.pending_syncs.remove(member_id);
        let member = self.members.remove(member_id)?;
        if let Some(instance_id) = &member.instance_id {
            self.static_members.remove(instance_id);
        }
        if self.is_leader(member_id) {
            self.leader = self.members.keys().next().cloned();
        }
        Some(member)
    }

    /// Replaces a static member under a new member id, and returns the old member.
    pub(crate) fn replace(
        &mut self,
        old_id: &str,
        new_id: &str,
        member: ClassicGroupMember,
    ) -> Option<ClassicGroupMember> {
        let old = self.members.remove(old_id)?;
        if let Some(instance_id) = &member.instance_id {
            self.static_members
                .insert(instance_id.clone(), new_id.to_owned());
        }
        if self.is_leader(old_id) {
            self.leader = Some(new_id.to_owned());
        }
        self.members.insert(new_id.to_owned(), member);
        Some(old)
    }

    /// How many members wait for the end of the join phase.
    pub fn joined_count(&self) -> usize {
        self.members
            .values()
            .filter(|member| member.has_joined())
            .count()
    }

    /// Whether all members have joined and no member id is pending.
    pub fn all_joined(&self) -> bool {
        self.pending_joins.is_empty() && self.members.values().all(ClassicGroupMember::has_joined)
    }

    /// The longest rebalance timeout of all members.
    pub fn rebalance_timeout_ms(&self) -> i32 {
        let timeouts = self
            .members
            .values()
            .map(|member| member.rebalance_timeout_ms);
        timeouts.max().unwrap_or(0).max(0)
    }

    /// Makes sure that the leader is a member that has joined. Returns false if no member has
    /// joined.
    pub(crate) fn elect_joined_leader(&mut self) -> bool {
        let led = self
            .leader
            .as_ref()
            .and_then(|leader| self.members.get(leader));
        if led.is_some_and(ClassicGroupMember::has_joined) {
            return true;
        }
        let mut joined = self
            .members
            .iter()
            .filter(|(_, member)| member.has_joined());
        match joined.next() {
            Some((member_id, _)) => {
                self.leader = Some(member_id.clone());
                true
            }
            None => false,
        }
    }

    /// Whether a member that supports these protocols is compatible with the group.
    pub fn accepts_protocols(&self, protocol_type: &str, protocols: &[MemberProtocol]) -> bool {
        if self.phase == GroupPhase::Empty {
            return !protocol_type.is_empty() && !protocols.is_empty();
        }
        self.protocol_type.as_deref() == Some(protocol_type)
            && protocols
                .iter()
                .any(|protocol| self.all_support(&protocol.name))
    }
}

fn static_members(members: &BTreeMap<String, ClassicGroupMember>) -> BTreeMap<String, String> {
    let named = members.iter().filter_map(|(member_id, member)| {
        let instance_id = member.instance_id.clone()?;
        Some((instance_id, member_id.clone()))
    });
    named.collect()
}
