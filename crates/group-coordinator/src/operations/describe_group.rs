//! DescribeGroups, for one classic group.

use bytes::Bytes;
use ottla_protocol::ErrorCode;

use crate::state::GroupCoordinatorState;
use crate::volatile::{ClassicGroup, ClassicGroupMember, GroupPhase, GroupVolatileState};

#[derive(Clone, Debug)]
pub struct DescribeGroup {
    pub group_id: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedGroup {
    /// Kafka's name of the state.
    pub state: &'static str,
    /// For example "consumer"; empty if the group never had members.
    pub protocol_type: String,
    /// The protocol of this generation; empty unless the group is stable.
    pub protocol: String,
    pub members: Vec<DescribedMember>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedMember {
    pub member_id: String,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    pub client_id: String,
    pub client_host: String,
    /// Its metadata for the selected protocol; empty unless the group is stable.
    pub metadata: Bytes,
    pub assignment: Bytes,
}

impl DescribeGroup {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
        volatile: &GroupVolatileState,
    ) -> Result<DescribedGroup, ErrorCode> {
        let logged = state
            .group(&self.group_id)
            .ok_or(ErrorCode::GroupIdNotFound)?;
        if logged.modern().is_some() {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        if let Some(group) = volatile.group(&self.group_id) {
            return Ok(describe(group));
        }
        let protocol_type = logged.metadata().map(|value| value.protocol_type.clone());
        Ok(DescribedGroup {
            state: GroupPhase::Empty.name(),
            protocol_type: protocol_type.unwrap_or_default(),
            protocol: String::new(),
            members: Vec::new(),
        })
    }
}

fn describe(group: &ClassicGroup) -> DescribedGroup {
    let protocol = match group.phase {
        GroupPhase::Stable => group.protocol.as_deref(),
        GroupPhase::Empty
        | GroupPhase::PreparingRebalance { .. }
        | GroupPhase::CompletingRebalance => None,
    };
    let members = group.members.iter();
    let members = members.map(|(member_id, member)| describe_member(member_id, member, protocol));
    DescribedGroup {
        state: group.phase.name(),
        protocol_type: group.protocol_type.clone().unwrap_or_default(),
        protocol: protocol.unwrap_or_default().to_owned(),
        members: members.collect(),
    }
}

fn describe_member(
    member_id: &str,
    member: &ClassicGroupMember,
    protocol: Option<&str>,
) -> DescribedMember {
    DescribedMember {
        member_id: member_id.to_owned(),
        instance_id: member.instance_id.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        metadata: protocol
            .map(|protocol| member.metadata(protocol))
            .unwrap_or_default(),
        assignment: member.assignment.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::*;

    #[test]
    fn a_group_is_described_in_every_state() {
        let mut harness = GroupCoordinatorHarness::new();
        assert_eq!(harness.describe(), Err(ErrorCode::GroupIdNotFound));
        let (member_id, _) = harness.join_new();
        let expected = DescribedMember {
            member_id: member_id.clone(),
            instance_id: None,
            client_id: "client".into(),
            client_host: "/127.0.0.1".into(),
            metadata: Bytes::new(),
            assignment: Bytes::new(),
        };
        let preparing = harness.describe().unwrap();
        assert_eq!(preparing.state, "PreparingRebalance");
        assert_eq!(preparing.protocol_type, "consumer");
        assert_eq!(preparing.protocol, "");
        assert_eq!(preparing.members, std::slice::from_ref(&expected));
        harness.advance_ms(INITIAL_DELAY_MS);
        assert_eq!(harness.state(), "CompletingRebalance");
        harness.sync_all(std::slice::from_ref(&member_id), 1);
        let stable = harness.describe().unwrap();
        assert_eq!(
            (stable.state, stable.protocol.as_str()),
            ("Stable", "range")
        );
        assert_eq!(stable.members[0].metadata, subscription(&["t"]));
        harness.leave(&[(&member_id, None)]);
        let empty = harness.describe().unwrap();
        assert_eq!(
            (empty.state, empty.protocol_type.as_str()),
            ("Empty", "consumer")
        );
        assert!(empty.members.is_empty());
    }

    #[test]
    fn a_group_with_only_offsets_is_empty_and_has_no_protocol_type() {
        let mut harness = GroupCoordinatorHarness::new();
        harness.commit(commit(1)).unwrap();
        let group = harness.describe().unwrap();
        assert_eq!((group.state, group.protocol_type.as_str()), ("Empty", ""));
    }
}
