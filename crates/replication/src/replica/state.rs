//! All parts of a replica's state. It has no logic of its own.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use ottla_platform::clock::Clock;
use ottla_storage::{Log, LogId};
use parking_lot::RwLock;
use uuid::Uuid;

use super::append_order::AppendOrder;
use super::catch_up::CatchUp;
use super::commit_tracker::CommitTracker;
use super::compacted_offset::CompactedOffset;
use super::election_progress::ElectionProgress;
use super::group_membership::GroupMembership;
use super::leadership_state::LeadershipState;
use super::log_failures::LogFailures;
use super::observers::ReplicaObservers;
use super::purge_request::PurgeRequest;
use crate::backup_marks::BackupMarks;
use crate::codec::decode_vote;
use crate::corruption::CorruptLogs;
use crate::direct::DirectAppends;
use crate::forced::ForcedTerm;
use crate::lease::LeaseTracker;
use crate::log_conflict::ConflictingEntry;
use crate::peer_delays::PeerDelays;
use crate::renewal_limit::RenewalLimit;
use crate::room::FullMembers;
use crate::throttle::PartitionThrottle;
use crate::traffic::PartitionTraffic;
use crate::types::{RaftNodeId, Term, Vote};
use crate::witness::WitnessGate;

/// The state of one replica, shared by all that work on its group.
pub(crate) struct ReplicaState {
    pub(crate) me: RaftNodeId,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) log: Log,
    /// The last entry that the log contained when it was opened. openraft does not count what was there as
    /// written.
    pub(crate) last_at_open: Option<LogId>,
    pub(crate) log_failures: LogFailures,
    pub(crate) conflicting_entry: ConflictingEntry,
    pub(crate) forced_term: ForcedTerm,
    pub(crate) observers: Arc<ReplicaObservers>,
    pub(crate) commits: CommitTracker,
    pub(crate) direct: DirectAppends,
    pub(crate) append_order: AppendOrder,
    pub(crate) compacted_by_all: CompactedOffset,
    pub(crate) membership: GroupMembership,
    pub(crate) catch_up: CatchUp,
    pub(crate) leadership: LeadershipState,
    pub(crate) election: Arc<ElectionProgress>,
    /// When followers last acknowledged this leader.
    pub(crate) lease_tracker: Arc<LeaseTracker>,
    pub(crate) renewals: Arc<RenewalLimit>,
    pub(crate) delays: Arc<PeerDelays>,
    /// Which replicas of the group are throttled while they are not in sync. Lock order: nothing else is
    /// locked while it is held.
    pub(crate) throttle: Arc<RwLock<PartitionThrottle>>,
    pub(crate) full_members: Arc<FullMembers>,
    pub(crate) purge: Arc<PurgeRequest>,
    pub(crate) witness_gate: WitnessGate,
    pub(crate) traffic: Arc<PartitionTraffic>,
    /// Whether consumers see the partition as empty, because its topic is growing.
    pub(crate) is_held: AtomicBool,
    pub(crate) backup: BackupMarks,
}

impl ReplicaState {
    /// The state of a replica whose log has just been opened.
    ///
    /// # Errors
    /// The vote cannot be read.
    pub(crate) fn new(
        me: RaftNodeId,
        directory: Uuid,
        log: Log,
        clock: Arc<dyn Clock>,
        corrupt_logs: Arc<CorruptLogs>,
        renewals: Arc<RenewalLimit>,
        delays: Arc<PeerDelays>,
    ) -> io::Result<Arc<ReplicaState>> {
        let vote = log.read_vote();
        let vote = vote.map(|bytes| decode_vote(&bytes)).transpose()?;
        // Also a vote that is lost may have granted a lease.
        let is_lost = log.vote_may_be_stale();
        let vote = vote.or_else(|| is_lost.then(|| Vote::new(Term::default(), me)));
        let observers = Arc::<ReplicaObservers>::default();
        Ok(Arc::new(ReplicaState {
            me,
            last_at_open: log.state().last,
            log_failures: LogFailures::new(log.clone(), corrupt_logs),
            conflicting_entry: ConflictingEntry::default(),
            forced_term: ForcedTerm::default(),
            commits: CommitTracker::new(log.clone(), Arc::clone(&observers)),
            direct: DirectAppends::new(log.state().next_index),
            append_order: AppendOrder::default(),
            compacted_by_all: CompactedOffset::default(),
            membership: GroupMembership::new(me, directory, Arc::clone(&observers)),
            catch_up: CatchUp::new(log.clone())?,
            leadership: LeadershipState::new(
                me,
                vote.as_ref(),
                Arc::clone(&clock),
                Arc::clone(&observers),
            ),
            election: Arc::default(),
            lease_tracker: Arc::default(),
            renewals,
            delays,
            throttle: Arc::default(),
            full_members: Arc::default(),
            purge: Arc::default(),
            witness_gate: WitnessGate::default(),
            traffic: Arc::default(),
            is_held: AtomicBool::new(false),
            backup: BackupMarks::default(),
            observers,
            clock,
            log,
        }))
    }
}
