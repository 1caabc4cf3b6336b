//! Forced reconfiguration: one replica continues its group alone, although no majority has elected it.
//!
//! The chosen replica receives two entries from a leader that does not exist, in a term far above all earlier ones: the
//! blank that opens every term, and a membership that makes it the only voter. It then elects itself, and adds the other
//! members in the usual way.
//!
//! The other replicas may form a majority of the former members. So until their logs reach the forced term, they do not
//! vote, campaign or follow an earlier leader. One that has entries which the chosen replica lacks saves and truncates
//! them first.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::recovery::ForcedLeader;
use ottla_protocol::{LeaderEpoch, NodeId};
use ottla_storage::{Log, LogId, LogIndex};
use tokio::time::sleep;

use crate::entry::{LogEntry, Payload};
use crate::members::ReplicaKey;
use crate::partition::Partition;
use crate::type_config::TypeConfig;
use crate::types::{Membership, RaftNodeId, Term, Vote, to_raft_log_id, to_raft_nodes};

/// The pause before the chosen replica tries again, for example on a full disk.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The term of the forced reconfiguration that a replica has to catch up with, or 0.
#[derive(Debug, Default)]
pub(crate) struct ForcedTerm(AtomicI32);

impl ForcedTerm {
    pub(crate) fn get(&self) -> LeaderEpoch {
        LeaderEpoch(self.0.load(Ordering::Relaxed))
    }

    /// Whether the log still has the members from before the forced reconfiguration.
    pub(crate) fn is_ahead_of(&self, log: &Log) -> bool {
        let term = self.get();
        term > LeaderEpoch(0) && !has_forced_membership(log, term)
    }
}

/// Whether a log has more than the blank of a forced term. A crash can leave the blank alone.
fn has_forced_membership(log: &Log, term: LeaderEpoch) -> bool {
    log.state().last.is_some_and(|last| {
        let is_blank = || log.terms().contains(&last);
        last.term > term || (last.term == term && !is_blank())
    })
}

impl Partition {
    /// Applies the cluster's decision about this group. `None` means that there is none, or that it is complete.
    pub(crate) fn follow_forced_leader(&self, forced: Option<ForcedLeader>) {
        let is_chosen = forced.is_some_and(|it| it.node.0 == self.state.me.0);
        let forced = forced.filter(|_| is_chosen || !PlantedBug::ReturningReplicaVotes.is_active());
        let term = forced.map_or(0, |it| it.term.0);
        self.state.forced_term.0.store(term, Ordering::Relaxed);
        let Some(forced) = forced.filter(|_| self.state.forced_term.is_ahead_of(self.log())) else {
            return;
        };
        if is_chosen {
            tokio::spawn(self.clone().take_over(forced));
        } else {
            // The check is made now, before the new leader can truncate anything.
            self.stop_if_ahead_of(forced);
            tokio::spawn(self.clone().give_way(forced));
        }
    }

    async fn take_over(self, forced: ForcedLeader) {
        let (log, name) = (self.log(), self.log().name());
        if forced.last_entry.is_some() && log.state().last.is_none() {
            tracing::error!(
                partition = %name,
                "This replica was chosen in an unclean leader election, but its log is now empty. Run \
                 `ottla recover partition` to choose another replica"
            );
            return;
        }
        while !log.is_closed() && self.state.forced_term.get() == forced.term {
            match self.force_sole_voter(forced.term).await {
                Ok(()) => return,
                Err(error) => tracing::warn!(
                    partition = %name, %error,
                    "Could not take over the partition after an unclean leader election; retrying"
                ),
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn give_way(self, forced: ForcedLeader) {
        // A replica that has stopped follows the decision when it is reopened.
        if self.enter_term(forced.term).await.is_ok() {
            // An earlier leader may have appended entries in the meantime.
            self.stop_if_ahead_of(forced);
        }
    }

    /// Stops this replica if it has entries that the chosen one lacks. They are saved and truncated when it is closed.
    fn stop_if_ahead_of(&self, forced: ForcedLeader) {
        let log = self.log();
        let last = log.state().last.filter(|it| it.term < forced.term);
        if let Some(index) = last.and_then(|last| first_lost(&log.terms(), last, forced)) {
            let term = forced.term;
            self.stop_for_conflict(LogId { term, index }, term);
        }
    }

    /// Makes this replica the only voter of its group, with an entry of `term`. Does nothing if that has been done.
    ///
    /// This gives up whatever only the other replicas have. Nobody else may be able to lead the group any more.
    ///
    /// # Errors
    /// The disk fails or is full, or the group has stopped.
    pub fn force_sole_voter(&self, term: LeaderEpoch) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(self.append_own_membership(term))
    }

    async fn append_own_membership(&self, term: LeaderEpoch) -> io::Result<()> {
        if self.leader_epoch() > term {
            return Ok(());
        }
        let _turn = self.take_raft_turn();
        self.enter_term(term).await?;
        let state = self.log().state();
        if has_forced_membership(self.log(), term) {
            return Ok(());
        }
        let replica = Arc::clone(&self.state);
        blocking(move || replica.catch_up.finish()).await??;
        let me = ReplicaKey {
            node: NodeId(self.state.me.0),
            directory: self.state.membership.directory(),
        };
        let members = Payload::Membership(Membership::from(to_raft_nodes(&[me])));
        let (mut index, mut entries) = (state.next_index, Vec::new());
        if state.last.is_none_or(|last| last.term < term) {
            entries.push(LogEntry::new(
                to_raft_log_id(LogId { term, index }),
                Payload::Blank,
            ));
            index = index.next();
        }
        let id = to_raft_log_id(LogId { term, index });
        entries.push(LogEntry::new(id, members));
        self.receive_from_nobody(AppendEntriesRequest {
            vote: vote_for_nobody(term),
            prev_log_id: state.last.map(to_raft_log_id),
            entries,
            leader_commit: Some(id),
        })
        .await?;
        tracing::warn!(
            partition = %self.log().name(), end_offset = %state.log_end_offset,
            "This replica continues the partition without its former majority. Any later records that only \
             other replicas had are lost"
        );
        Ok(())
    }

    /// Ends this replica's leadership, and makes it reject the leaders of all earlier terms.
    async fn enter_term(&self, term: LeaderEpoch) -> io::Result<()> {
        if self.leader_epoch() < term {
            self.receive_from_nobody(AppendEntriesRequest {
                vote: vote_for_nobody(term),
                prev_log_id: None,
                entries: Vec::new(),
                leader_commit: None,
            })
            .await?;
            // A vote that was lost was in an earlier term.
            self.log().confirm_vote();
        }
        Ok(())
    }

    async fn receive_from_nobody(
        &self,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> io::Result<()> {
        let _turn = self.take_raft_turn();
        match self.raft.append_entries(request).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(rejected)) => Err(io::Error::other(rejected.to_string())),
            Err(stopped) => Err(io::Error::other(stopped.to_string())),
        }
    }
}

fn vote_for_nobody(term: LeaderEpoch) -> Vote {
    Vote::new_committed(Term(term), RaftNodeId(NodeId::NONE.0))
}

/// The index of the first entry of a log that the chosen replica certainly lacks. `terms` has the first entry of each of
/// the log's terms, and `last` is its last entry.
fn first_lost(terms: &[LogId], last: LogId, forced: ForcedLeader) -> Option<LogIndex> {
    // An initial member writes the first entry by itself whenever its log is empty.
    let (kept_term, kept_index) = forced.last_entry.unwrap_or((LeaderEpoch(0), 0));
    let later_term = terms.iter().find(|it| it.term > kept_term);
    let beyond = (last.index.0 > kept_index).then(|| LogIndex(kept_index).next());
    beyond
        .into_iter()
        .chain(later_term.map(|it| it.index))
        .min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_loses_what_is_beyond_the_chosen_log_or_from_a_later_term() {
        let id = |term, index| LogId {
            term: LeaderEpoch(term),
            index: LogIndex(index),
        };
        let lost = |last_entry: Option<(i32, u64)>| {
            let forced = ForcedLeader {
                node: NodeId(1),
                term: LeaderEpoch(1000),
                last_entry: last_entry.map(|(term, index)| (LeaderEpoch(term), index)),
            };
            first_lost(&[id(0, 0), id(1, 1), id(3, 6)], id(3, 9), forced).map(|it| it.0)
        };
        assert_eq!(lost(Some((3, 9))), None);
        assert_eq!(lost(Some((4, 12))), None);
        assert_eq!(lost(Some((3, 7))), Some(8));
        assert_eq!(lost(Some((1, 20))), Some(6));
        assert_eq!(lost(None), Some(1));
    }
}
