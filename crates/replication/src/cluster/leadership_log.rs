//! Log lines about the partitions that this broker has begun to lead.
//!
//! They are written once a second, and their number is limited: a broker that takes over thousands of partitions names
//! the first few and counts the rest. Partitions with a single replica are left out, because nobody else could lead
//! them.

use std::sync::Arc;

use ottla_platform::seed::HashMap;
use ottla_protocol::LeaderEpoch;

use super::registry::HostedReplica;

/// Partitions that are named each time.
const NAMED_MAX: usize = 5;

/// The leader epochs that the log has already.
#[derive(Debug, Default)]
pub(super) struct LeadershipLog {
    logged: HashMap<u64, LeaderEpoch>,
    /// How many new ones the current check has found.
    found: usize,
}

impl LeadershipLog {
    /// Logs which of these partitions this broker has begun to lead.
    pub(super) fn check(&mut self, replicas: &[(u64, Arc<HostedReplica>)]) {
        let others = replicas
            .iter()
            .filter(|(_, it)| !it.partition.is_sole_replica());
        let led = others.filter_map(|(group, replica)| {
            let epoch = replica.partition.leading_epoch()?;
            Some((*group, epoch, &replica.partition))
        });
        for (epoch, partition) in self.select_new(led) {
            tracing::info!(partition = %partition.log().name(), %epoch, "Became leader of the partition");
        }
    }

    /// All partitions have been checked.
    pub(super) fn end_check(&mut self) {
        let more = self.take_unnamed();
        if more > 0 {
            tracing::info!(
                partitions = more,
                "Became leader of {more} more partitions, which are not logged individually"
            );
        }
    }

    fn take_unnamed(&mut self) -> usize {
        std::mem::take(&mut self.found).saturating_sub(NAMED_MAX)
    }

    /// Those that are not logged yet, as far as they are among the first few of this check.
    fn select_new<T>(
        &mut self,
        led: impl Iterator<Item = (u64, LeaderEpoch, T)>,
    ) -> Vec<(LeaderEpoch, T)> {
        let is_new = |(group, epoch, _): &(u64, LeaderEpoch, T)| {
            self.logged.insert(*group, *epoch) != Some(*epoch)
        };
        let is_named = |_: &(u64, LeaderEpoch, T)| {
            self.found += 1;
            self.found <= NAMED_MAX
        };
        let named = led.filter(is_new).filter(is_named);
        named.map(|(_, epoch, it)| (epoch, it)).collect()
    }

    /// The group has no replica here any more.
    pub(super) fn forget(&mut self, group: u64) {
        self.logged.remove(&group);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_leader_epoch_is_logged_once_and_of_many_partitions_only_a_few_are_named() {
        let mut log = LeadershipLog::default();
        let mut select = |groups: std::ops::Range<u64>, epoch| {
            let led = groups.map(|group| (group, LeaderEpoch(epoch), group));
            let (named, more) = (log.select_new(led), log.take_unnamed());
            let named: Vec<u64> = named.into_iter().map(|(_, group)| group).collect();
            (named, more)
        };
        assert_eq!(select(0..2, 1), (vec![0, 1], 0));
        assert_eq!(select(0..3, 1), (vec![2], 0));
        assert_eq!(select(0..10_000, 2), (vec![0, 1, 2, 3, 4], 9_995));
        assert_eq!(select(0..10_000, 2), (vec![], 0));
    }
}
