//! Bugs planted on purpose, to check that the simulator finds them.
//!
//! Each is a kind of mistake that has lost or duplicated data in other systems. A run of the simulator
//! may activate one of them; in every other build there are none, and the compiler removes the code.

/// A bug. The code at its place checks whether it is active.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlantedBug {
    /// Entries are acknowledged when they are written, before they are synced.
    AckBeforeFsync,
    /// A vote is sent before it is synced.
    VoteNotSynced,
    /// A truncation does not sync the directory.
    TruncationSkipsDirectorySync,
    /// A former leader reports its high watermark as current.
    WatermarkOfStaleLeader,
    /// A leader relies on a longer lease than its followers have promised.
    LeaseNotPromised,
    /// A broker does not free the space that it has kept for its start.
    StartNeedsSpace,
    /// A log releases less of the memory budget than it has charged.
    MemoryNotReleased,
    /// A replica votes for every candidate of a term.
    DoubleVote,
    /// A duplicate is acknowledged before the original is committed.
    DuplicateBeforeCommit,
    /// After a restart, data counts as durable that was found but not synced.
    RecoveryWithoutFsync,
    /// A replica on an emptied disk continues as the one that was there before.
    InitializeAfterWipe,
    /// After a restart, the log start offset is lower than before.
    LogStartGoesBack,
    /// A partition or task counts as free while its former owner is still revoking it.
    FreeWhileRevoking,
    /// An acknowledgement of a share consumer is confirmed before it is saved.
    AcknowledgementNotSaved,
    /// The acknowledgements of a share fetch that comes late end the locks of another member.
    LateFetchFreesLock,
    /// Local segments go when their copy is in the object store, before the remote list names it.
    PurgeBeforeCommit,
    /// An object is deleted because its proposal was not confirmed in time.
    CleanUpUnknownOutcome,
    /// Objects that a later leader has uploaded count as leftovers.
    SweepNewerObjects,
    /// Objects are deleted although a clone needs them.
    IgnoreClones,
    /// The objects of a topic are deleted because the cluster does not know the topic.
    SweepUnknownTopics,
    /// A copy of a log directory counts as current once it has been started often enough.
    RejectedStartAdvances,
    /// Committed records that conflict with the leader's log are truncated without saving them.
    TruncateWithoutSaving,
    /// An empty broker without seeds founds a cluster without listening for its own.
    FoundAtOnce,
    /// A recovery chooses the least up-to-date of the surviving replicas.
    ForceShorterLog,
    /// After an unclean election, a replica that returns takes part in its group before it has caught up.
    ReturningReplicaVotes,
    /// A leader whose disk is stalled keeps announcing its leadership.
    StalledLeaderAnnounces,
    /// A file of the write-ahead log is reused before its frames are durable in their segments.
    WalReusedEarly,
    /// A replay of the write-ahead log brings back truncated frames.
    ReplayRestoresTruncated,
    /// Corruption in the middle of the write-ahead log is taken for its end.
    WalDamageIgnored,
    /// A round of the write-ahead log is acknowledged while an earlier one is still under way.
    WalRoundOvertakes,
    /// A job commits its position after the transaction with its output.
    PositionAfterTransaction,
    /// Consumers with `read_uncommitted` see the aborted output of jobs.
    JobOutputVisible,
    /// Retention deletes records that a job has seen but not delivered.
    PendingRecordsExpire,
    /// Expected offsets are checked before duplicates are recognized.
    ExpectedBeforeDuplicate,
    /// The newest record of a key is looked for only in memory.
    KeyRunsIgnored,
    /// A promotion leaves the source's transactions open.
    NoAbortAtPromotion,
    /// A promoted mirror answers the source's leader epochs from its own table.
    EpochsNotForgotten,
    /// A link commits the offsets of groups before it has copied the records.
    OffsetsCopiedAtOnce,
    /// The results that a function has produced for a record are written although the record has failed.
    FailedResultsKept,
    /// A stateful function keeps its cache after its transaction has failed.
    CacheSurvivesAbort,
    /// A stateful function reads its target before its predecessor's transaction has ended.
    StateReadBeforeFencing,
    /// A stateful function takes a key whose lookup has failed for one without state.
    FailedLookupIsNull,
    /// A stateful function continues at its group's offset, although its target has later results.
    StateFollowsGroupOffset,
    /// A pushed record is accepted before the endpoint has responded.
    AcceptedBeforeResponse,
    /// A capture commits its files although the table's offsets have changed since it began them.
    OffsetsNotCompared,
    /// A capture deletes its files after a commit whose outcome is unknown.
    DeletedAfterUnknownOutcome,
    /// A capture deletes the data files that only earlier snapshots need.
    HistorySwept,
    /// The cut of a parent is taken when its child is added, before producers have moved their keys.
    CutAtStart,
    /// A follower serves the records of a held partition.
    FollowerServesHeld,
    /// The limit of a tenant is checked without the partitions that the same step of the controller has already granted.
    GrantsNotCounted,
    /// A follower votes before openraft knows the entries that it has appended directly.
    VoteBeforeLogIsKnown,
    /// A follower appends directly after it has voted in a later term.
    AppendAfterHigherVote,
    /// A request that a follower has declined, such as one of an older term, counts as acknowledged.
    DeclinedRequestCounts,
    /// A follower commits its whole log, beyond the entry that the leader has named.
    CommitBeyondMatching,
    /// An increment of a backup is accepted although compaction has removed some of its records.
    IncrementWithHole,
    /// The log is compacted while a full copy of it is made.
    FullCopyWithoutLock,
    /// A partition is backed up before it is completely restored.
    HalfRestoredBackedUp,
    /// A round saves the offsets that groups have after the backups.
    OffsetsReadAfterBackups,
    /// A lookup finds records that are not replicated yet, as the key heads would.
    LookupOfUncommitted,
    /// A lookup is answered without a confirmation of leadership.
    LookupWithoutConfirmation,
    /// A lookup is not repeated although compaction may have replaced its record.
    NoSecondSearch,
    /// A broker counts as alive although it cannot open connections.
    OneDirectionIsEnough,
    /// A leader goes on although its followers cannot connect to it.
    CutOffLeaderServes,
    /// A broker that is fenced keeps its partitions and its clients.
    FencedLeaderStays,
    /// The followers of a new partition vote before they know its voters.
    FounderVotesEmpty,
    /// The leader of an idle partition rejects the pre-votes of a later term.
    LaterTermIgnored,
    /// A replica campaigns only by the membership that it knows to be committed.
    ElectionByAppliedMembers,
    /// Two brokers that cannot connect directly do not use a third one.
    NoRelay,
}

impl PlantedBug {
    /// Whether it is active.
    #[cfg(not(ottla_sim))]
    #[inline(always)]
    pub const fn is_active(self) -> bool {
        false
    }
}

#[cfg(ottla_sim)]
mod sim {
    use std::cell::Cell;

    use super::PlantedBug;

    thread_local! {
        static PLANTED: Cell<Option<PlantedBug>> = const { Cell::new(None) };
    }

    impl PlantedBug {
        pub const ALL: [PlantedBug; 68] = [
            PlantedBug::AckBeforeFsync,
            PlantedBug::VoteNotSynced,
            PlantedBug::TruncationSkipsDirectorySync,
            PlantedBug::WatermarkOfStaleLeader,
            PlantedBug::LeaseNotPromised,
            PlantedBug::StartNeedsSpace,
            PlantedBug::MemoryNotReleased,
            PlantedBug::DoubleVote,
            PlantedBug::DuplicateBeforeCommit,
            PlantedBug::RecoveryWithoutFsync,
            PlantedBug::InitializeAfterWipe,
            PlantedBug::LogStartGoesBack,
            PlantedBug::FreeWhileRevoking,
            PlantedBug::AcknowledgementNotSaved,
            PlantedBug::LateFetchFreesLock,
            PlantedBug::PurgeBeforeCommit,
            PlantedBug::CleanUpUnknownOutcome,
            PlantedBug::SweepNewerObjects,
            PlantedBug::IgnoreClones,
            PlantedBug::SweepUnknownTopics,
            PlantedBug::RejectedStartAdvances,
            PlantedBug::TruncateWithoutSaving,
            PlantedBug::FoundAtOnce,
            PlantedBug::ForceShorterLog,
            PlantedBug::ReturningReplicaVotes,
            PlantedBug::StalledLeaderAnnounces,
            PlantedBug::WalReusedEarly,
            PlantedBug::ReplayRestoresTruncated,
            PlantedBug::WalDamageIgnored,
            PlantedBug::WalRoundOvertakes,
            PlantedBug::PositionAfterTransaction,
            PlantedBug::JobOutputVisible,
            PlantedBug::PendingRecordsExpire,
            PlantedBug::ExpectedBeforeDuplicate,
            PlantedBug::KeyRunsIgnored,
            PlantedBug::NoAbortAtPromotion,
            PlantedBug::EpochsNotForgotten,
            PlantedBug::OffsetsCopiedAtOnce,
            PlantedBug::FailedResultsKept,
            PlantedBug::CacheSurvivesAbort,
            PlantedBug::StateReadBeforeFencing,
            PlantedBug::FailedLookupIsNull,
            PlantedBug::StateFollowsGroupOffset,
            PlantedBug::AcceptedBeforeResponse,
            PlantedBug::OffsetsNotCompared,
            PlantedBug::DeletedAfterUnknownOutcome,
            PlantedBug::HistorySwept,
            PlantedBug::CutAtStart,
            PlantedBug::FollowerServesHeld,
            PlantedBug::GrantsNotCounted,
            PlantedBug::VoteBeforeLogIsKnown,
            PlantedBug::AppendAfterHigherVote,
            PlantedBug::DeclinedRequestCounts,
            PlantedBug::CommitBeyondMatching,
            PlantedBug::IncrementWithHole,
            PlantedBug::FullCopyWithoutLock,
            PlantedBug::HalfRestoredBackedUp,
            PlantedBug::OffsetsReadAfterBackups,
            PlantedBug::LookupOfUncommitted,
            PlantedBug::LookupWithoutConfirmation,
            PlantedBug::NoSecondSearch,
            PlantedBug::OneDirectionIsEnough,
            PlantedBug::CutOffLeaderServes,
            PlantedBug::FencedLeaderStays,
            PlantedBug::FounderVotesEmpty,
            PlantedBug::LaterTermIgnored,
            PlantedBug::ElectionByAppliedMembers,
            PlantedBug::NoRelay,
        ];

        /// Whether it is active.
        pub fn is_active(self) -> bool {
            PLANTED.get() == Some(self)
        }

        /// Activates it for everything that runs on this thread from now on.
        pub fn activate(self) {
            PLANTED.set(Some(self));
        }

        /// Its name on the command line.
        pub fn name(self) -> &'static str {
            match self {
                PlantedBug::AckBeforeFsync => "ack-before-fsync",
                PlantedBug::VoteNotSynced => "vote-not-synced",
                PlantedBug::TruncationSkipsDirectorySync => "truncation-skips-directory-sync",
                PlantedBug::WatermarkOfStaleLeader => "watermark-of-stale-leader",
                PlantedBug::LeaseNotPromised => "lease-not-promised",
                PlantedBug::StartNeedsSpace => "start-needs-space",
                PlantedBug::MemoryNotReleased => "memory-not-released",
                PlantedBug::DoubleVote => "double-vote",
                PlantedBug::DuplicateBeforeCommit => "duplicate-before-commit",
                PlantedBug::RecoveryWithoutFsync => "recovery-without-fsync",
                PlantedBug::InitializeAfterWipe => "initialize-after-wipe",
                PlantedBug::LogStartGoesBack => "log-start-goes-back",
                PlantedBug::FreeWhileRevoking => "free-while-revoking",
                PlantedBug::AcknowledgementNotSaved => "acknowledgement-not-saved",
                PlantedBug::LateFetchFreesLock => "late-fetch-frees-lock",
                PlantedBug::PurgeBeforeCommit => "purge-before-commit",
                PlantedBug::CleanUpUnknownOutcome => "clean-up-unknown-outcome",
                PlantedBug::SweepNewerObjects => "sweep-newer-objects",
                PlantedBug::IgnoreClones => "ignore-clones",
                PlantedBug::SweepUnknownTopics => "sweep-unknown-topics",
                PlantedBug::RejectedStartAdvances => "rejected-start-advances",
                PlantedBug::TruncateWithoutSaving => "truncate-without-saving",
                PlantedBug::FoundAtOnce => "found-at-once",
                PlantedBug::ForceShorterLog => "force-shorter-log",
                PlantedBug::ReturningReplicaVotes => "returning-replica-votes",
                PlantedBug::StalledLeaderAnnounces => "stalled-leader-announces",
                PlantedBug::WalReusedEarly => "wal-reused-early",
                PlantedBug::ReplayRestoresTruncated => "replay-restores-truncated",
                PlantedBug::WalDamageIgnored => "wal-damage-ignored",
                PlantedBug::WalRoundOvertakes => "wal-round-overtakes",
                PlantedBug::PositionAfterTransaction => "position-after-transaction",
                PlantedBug::JobOutputVisible => "job-output-visible",
                PlantedBug::PendingRecordsExpire => "pending-records-expire",
                PlantedBug::ExpectedBeforeDuplicate => "expected-before-duplicate",
                PlantedBug::KeyRunsIgnored => "key-runs-ignored",
                PlantedBug::NoAbortAtPromotion => "no-abort-at-promotion",
                PlantedBug::EpochsNotForgotten => "epochs-not-forgotten",
                PlantedBug::OffsetsCopiedAtOnce => "offsets-copied-at-once",
                PlantedBug::FailedResultsKept => "failed-results-kept",
                PlantedBug::CacheSurvivesAbort => "cache-survives-abort",
                PlantedBug::StateReadBeforeFencing => "state-read-before-fencing",
                PlantedBug::FailedLookupIsNull => "failed-lookup-is-null",
                PlantedBug::StateFollowsGroupOffset => "state-follows-group-offset",
                PlantedBug::AcceptedBeforeResponse => "accepted-before-response",
                PlantedBug::OffsetsNotCompared => "offsets-not-compared",
                PlantedBug::DeletedAfterUnknownOutcome => "deleted-after-unknown-outcome",
                PlantedBug::HistorySwept => "history-swept",
                PlantedBug::CutAtStart => "cut-at-start",
                PlantedBug::FollowerServesHeld => "follower-serves-held",
                PlantedBug::GrantsNotCounted => "grants-not-counted",
                PlantedBug::VoteBeforeLogIsKnown => "vote-before-log-is-known",
                PlantedBug::AppendAfterHigherVote => "append-after-higher-vote",
                PlantedBug::DeclinedRequestCounts => "declined-request-counts",
                PlantedBug::CommitBeyondMatching => "commit-beyond-matching",
                PlantedBug::IncrementWithHole => "increment-with-hole",
                PlantedBug::FullCopyWithoutLock => "full-copy-without-lock",
                PlantedBug::HalfRestoredBackedUp => "half-restored-backed-up",
                PlantedBug::OffsetsReadAfterBackups => "offsets-read-after-backups",
                PlantedBug::LookupOfUncommitted => "lookup-of-uncommitted",
                PlantedBug::LookupWithoutConfirmation => "lookup-without-confirmation",
                PlantedBug::NoSecondSearch => "no-second-search",
                PlantedBug::OneDirectionIsEnough => "one-direction-is-enough",
                PlantedBug::CutOffLeaderServes => "cut-off-leader-serves",
                PlantedBug::FencedLeaderStays => "fenced-leader-stays",
                PlantedBug::FounderVotesEmpty => "founder-votes-empty",
                PlantedBug::LaterTermIgnored => "later-term-ignored",
                PlantedBug::ElectionByAppliedMembers => "election-by-applied-members",
                PlantedBug::NoRelay => "no-relay",
            }
        }
    }
}
