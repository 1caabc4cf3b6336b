//! Describes a replica's log, so that a recovery can choose among the replicas that survive.

use std::collections::BTreeMap;
use std::io;

use ottla_protocol::records::BatchHeader;
use ottla_protocol::{LeaderEpoch, NodeId, Offset};
use ottla_storage::{Log, LogIndex};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::codec::{decode_membership, decode_vote};
use crate::types::to_member_set;

/// The end of a replica's log, committed or not. It travels between brokers as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaSummary {
    /// The term and index of the last entry. Raft prefers the replica for which this is highest.
    pub last_entry: Option<(LeaderEpoch, u64)>,
    /// The highest term that the replica has seen.
    pub term: LeaderEpoch,
    pub end_offset: Offset,
    /// The leader epoch of the last record, if the log still knows it. For a witness that does not, it is an upper
    /// bound.
    pub last_record_epoch: Option<LeaderEpoch>,
    /// The checksum of the last batch, if the log has it.
    #[serde(default)]
    pub last_batch_crc: Option<u32>,
    pub newest_timestamp_ms: Option<i64>,
    /// The first offset of the oldest open transaction.
    pub open_transaction_offset: Option<Offset>,
    /// The sets of voters of which a leader needs a majority, with their log directories. There are two while the
    /// voters change.
    pub electorates: Vec<BTreeMap<NodeId, Uuid>>,
    /// Whether the replica does not vote until a leader or all other voters have responded.
    pub abstains: bool,
}

impl ReplicaSummary {
    /// Blocks.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn of(log: &Log) -> io::Result<ReplicaSummary> {
        let (state, vote) = (log.state(), log.read_vote());
        let vote = vote.map(|bytes| decode_vote(&bytes)).transpose()?;
        let voted = vote.map(|it| it.leader_id.term.0);
        let end_offset = state.log_end_offset;
        let known_epoch = Some(log.epoch_for_offset(Offset(end_offset.0 - 1)));
        let purged = state.purged.filter(|_| log.identity().is_witness());
        let last_record_epoch = known_epoch
            .filter(|it| *it != LeaderEpoch::UNKNOWN)
            .or(purged.map(|id| id.term));
        // The timestamp is only shown to the operator, and corrupt data must not prevent a recovery.
        let newest = log.max_timestamp(end_offset).unwrap_or_default();
        let last_batch = log.read(Offset(end_offset.0 - 1), 1, true, end_offset).ok();
        let last_batch = last_batch.and_then(|it| BatchHeader::parse(&it.slices.first()?.bytes));
        let producers = log.producers();
        let mut electorates = Vec::new();
        if let Some((_, bytes)) = log.last_membership(LogIndex::MAX) {
            let membership = decode_membership(&bytes)?;
            for voters in membership.get_joint_config() {
                let mut all = to_member_set(&membership).voters;
                all.retain(|node, _| voters.iter().any(|it| it.0 == node.0));
                electorates.push(all);
            }
        }
        Ok(ReplicaSummary {
            last_entry: state.last.map(|id| (id.term, id.index.0)),
            term: voted.max(state.last.map(|id| id.term)).unwrap_or_default(),
            end_offset,
            last_record_epoch,
            last_batch_crc: last_batch.map(|it| it.crc),
            newest_timestamp_ms: newest.map(|it| it.timestamp),
            open_transaction_offset: producers.iter().filter_map(|it| it.transaction_start).min(),
            electorates,
            abstains: log.vote_may_be_stale() || log.has_lost_frames()?,
        })
    }
}
