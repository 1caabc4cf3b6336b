//! How much happened in the consumer or streams group of a run: a run that violates nothing proves
//! only as much as it has exercised.

use std::collections::BTreeMap;
use std::fmt;

use crate::history::{GroupEvent, RunHistory};

#[derive(Debug, Default)]
pub struct GroupCounts {
    /// Changes of the coordinator through which a member kept its membership.
    failovers: u32,
    /// Partitions and active tasks that went from one member to another, each certain to hold them.
    hand_overs: u32,
    /// Changes between classic and consumer group that classic members saw.
    migrations: u32,
    commits: u32,
}

impl GroupCounts {
    /// `None` if the run has no such group.
    pub(super) fn of(history: &RunHistory) -> Option<GroupCounts> {
        let mut counts = GroupCounts::default();
        let mut owners = BTreeMap::new();
        for (at, event) in &history.group_events {
            match event {
                GroupEvent::Holds {
                    member, holdings, ..
                } => {
                    for held in holdings
                        .iter()
                        .filter(|it| !it.is_standby && it.until > *at)
                    {
                        let before = owners.insert(&held.partition, member);
                        counts.hand_overs += u32::from(before.is_some_and(|it| it != member));
                    }
                }
                GroupEvent::CoordinatorChanged => counts.failovers += 1,
                GroupEvent::Migrated => counts.migrations += 1,
                GroupEvent::CommitCompleted { .. } => counts.commits += 1,
                GroupEvent::CommitStarted { .. }
                | GroupEvent::FetchStarted { .. }
                | GroupEvent::FetchCompleted { .. } => {}
            }
        }
        (!history.group_events.is_empty()).then_some(counts)
    }
}

impl fmt::Display for GroupCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} failovers, {} hand-overs, {} migrations, {} commits",
            self.failovers, self.hand_overs, self.migrations, self.commits
        )
    }
}
