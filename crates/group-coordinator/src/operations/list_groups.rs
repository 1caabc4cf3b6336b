//! ListGroups, for the groups of this partition of the log.

use crate::state::{GroupCoordinatorState, LoggedGroup};
use crate::volatile::{ClassicGroup, GroupPhase, GroupVolatileState};

const CLASSIC_TYPE: &str = "classic";

#[derive(Clone, Debug, Default)]
pub struct ListGroups {
    /// The states to list, case-insensitive; empty for all.
    pub states: Vec<String>,
    /// The types to list, case-insensitive; empty for all.
    pub types: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedGroup {
    pub group_id: String,
    /// For example "consumer"; empty if the group never had members.
    pub protocol_type: String,
    /// Kafka's name of the state.
    pub state: &'static str,
    /// Kafka's name of the type.
    pub group_type: &'static str,
}

impl ListGroups {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
        volatile: &GroupVolatileState,
    ) -> Vec<ListedGroup> {
        let groups = state.groups();
        let groups =
            groups.map(|(group_id, logged)| list(group_id, logged, volatile.group(group_id)));
        groups
            .filter(|group| {
                let mut types = self.types.iter();
                self.types.is_empty() || types.any(|name| is_named(name, group.group_type))
            })
            .filter(|group| {
                let mut states = self.states.iter();
                self.states.is_empty() || states.any(|name| is_named(name.trim(), group.state))
            })
            .collect()
    }
}

/// Kafka knows this one state only as "not_ready" here, though its tools ask for it by its name.
fn is_named(requested: &str, name: &str) -> bool {
    requested.eq_ignore_ascii_case(name)
        || (name == "NotReady" && requested.eq_ignore_ascii_case("not_ready"))
}

fn list(group_id: &str, logged: &LoggedGroup, group: Option<&ClassicGroup>) -> ListedGroup {
    if let Some(group) = logged.modern() {
        return ListedGroup {
            group_id: group_id.to_owned(),
            protocol_type: group.type_name().to_owned(),
            state: group.state_name(),
            group_type: group.type_name(),
        };
    }
    let protocol_type = match group {
        Some(group) => group.protocol_type.clone(),
        None => logged.metadata().map(|value| value.protocol_type.clone()),
    };
    ListedGroup {
        group_id: group_id.to_owned(),
        protocol_type: protocol_type.unwrap_or_default(),
        state: group.map_or(GroupPhase::Empty, |group| group.phase).name(),
        group_type: CLASSIC_TYPE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::{GroupInput, GroupReply};
    use crate::operations::OffsetCommit;
    use crate::testing::*;

    fn listed(
        harness: &mut GroupCoordinatorHarness,
        states: &[&str],
        types: &[&str],
    ) -> Vec<String> {
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        let list = ListGroups {
            states: owned(states),
            types: owned(types),
        };
        match harness.execute(GroupInput::ListGroups(list)) {
            GroupReply::ListGroups(groups) => groups
                .into_iter()
                .map(|group| {
                    let ListedGroup {
                        group_id,
                        protocol_type,
                        state,
                        group_type,
                    } = group;
                    format!("{group_id} {protocol_type} {state} {group_type}")
                })
                .collect(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn groups_are_listed_by_state_and_type() {
        let mut harness = GroupCoordinatorHarness::new();
        harness.stable_group(1);
        let other = OffsetCommit {
            group_id: "h".into(),
            ..commit(1)
        };
        harness.commit(other).unwrap();
        let all = ["g consumer Stable classic", "h  Empty classic"];
        assert_eq!(listed(&mut harness, &[], &[]), all);
        assert_eq!(
            listed(&mut harness, &["stable", " EMPTY "], &["Classic"]),
            all
        );
        assert_eq!(listed(&mut harness, &["Stable"], &[]), all[..1]);
        assert_eq!(listed(&mut harness, &["Dead", "nonsense"], &[]), [""; 0]);
        assert_eq!(listed(&mut harness, &[], &["consumer", "share"]), [""; 0]);
        assert_eq!(listed(&mut harness, &[], &["consumer", "classic"]), all);
    }
}
