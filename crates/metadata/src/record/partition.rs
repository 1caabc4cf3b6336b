//! `PartitionRecord` (3), version 1; version 2, which only adds tagged fields, is read too.
//!
//! | field | type | tag |
//! |---|---|---|
//! | PartitionId | int32 | |
//! | TopicId | uuid | |
//! | Replicas | array of int32, the preferred leader first | |
//! | Isr | array of int32, as Replicas | |
//! | RemovingReplicas, AddingReplicas | array of int32 | |
//! | Leader | int32, the preferred one | |
//! | LeaderEpoch, PartitionEpoch | int32, 0 | |
//! | Directories | array of uuid, one a replica | |
//! | group id | uint64 | 10000 |
//! | is initial: the initial members are the replicas | int8, 1; absent = 0 | 10001 |
//! | initial members, if they differ from the replicas | array of int32 and uuid | 10002 |
//! | possibly empty replicas | array of int32 | 10003 |
//! | automatic replication factor | int8, 1; absent = 0 | 10004 |
//! | placed automatically | int8, 1; absent = 0 | 10005 |
//! | the balancer's last move | int64, the time; string, the explanation | 10006 |
//! | witnesses | array of int32, uuid, and two bools: is new, is being removed | 10007 |
//! | forced leader | int32, the broker; int32, the term; int32 and uint64, the term (−1: none) and index of its last entry | 10008 |
//! | continuation from the backup | uint64, the manifest; int64, the end offset | 10009 |
//!
//! Leadership and ISR are not part of the metadata log: those fields have the values at the
//! partition's creation, for Kafka's tools, and are ignored when the record is read.

use std::sync::Arc;

use ottla_protocol::extensions::recovery::{BackupContinuation, ForcedLeader};
use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter, tag_bytes};
use ottla_protocol::types::{LeaderEpoch, NodeId, Offset, TopicId};
use uuid::Uuid;

use super::MetadataDecodeError;
use super::frame::schema;
use crate::image::{BalanceMove, PartitionRegistration, Witness};

/// The state of one partition: its replicas and its Raft group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionRecord {
    /// The partition's number.
    pub partition: i32,
    pub topic_id: TopicId,
    pub state: PartitionRegistration,
}

schema!(PartitionRecord, key 3, reads 1..=2, writes 1);

const GROUP_ID_TAG: u32 = 10_000;
const IS_INITIAL_TAG: u32 = 10_001;
const INITIAL_MEMBERS_TAG: u32 = 10_002;
const POSSIBLY_EMPTY_TAG: u32 = 10_003;
const AUTO_REPLICATION_FACTOR_TAG: u32 = 10_004;
const PLACED_AUTOMATICALLY_TAG: u32 = 10_005;
const LAST_MOVE_TAG: u32 = 10_006;
const WITNESSES_TAG: u32 = 10_007;
const FORCED_LEADER_TAG: u32 = 10_008;
const CONTINUATION_TAG: u32 = 10_009;
const EPOCH_AT_CREATION: i32 = 0;

impl PartitionRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        let state = &self.state;
        let moving = state.adding.len() + state.removing.len() + state.possibly_empty.len();
        130 + state
            .last_move
            .as_ref()
            .map_or(0, |it| it.explanation.len())
            + 22 * state.witnesses.len()
            + state.forced_leader.as_ref().map_or(0, |_| 24)
            + state.continuation.as_ref().map_or(0, |_| 20)
            + 8 * state.replicas.len()
            + 16 * state.directories.len()
            + 4 * moving
            + 20 * state.initial_members.len()
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.i32(self.partition);
        to.uuid(self.topic_id.0);
        let state = &self.state;
        write_nodes(to, &state.replicas);
        write_nodes(to, &state.replicas);
        write_nodes(to, &state.removing);
        write_nodes(to, &state.adding);
        to.i32(state.replicas.first().copied().unwrap_or(NodeId::NONE).0);
        to.i32(EPOCH_AT_CREATION);
        to.i32(EPOCH_AT_CREATION);
        to.array(&state.directories, |to, id| to.uuid(*id));
        let mut tags = vec![(GROUP_ID_TAG, tag_bytes(|to| to.u64(state.group_id)))];
        if state.initial_members.is_empty() {
        } else if state.members().eq(state.initial_members.iter().copied()) {
            tags.push((IS_INITIAL_TAG, tag_bytes(|to| to.i8(1))));
        } else {
            tags.push((
                INITIAL_MEMBERS_TAG,
                tag_bytes(|to| write_members(to, &state.initial_members)),
            ));
        }
        if !state.possibly_empty.is_empty() {
            tags.push((
                POSSIBLY_EMPTY_TAG,
                tag_bytes(|to| write_nodes(to, &state.possibly_empty)),
            ));
        }
        if state.auto_replication_factor {
            tags.push((AUTO_REPLICATION_FACTOR_TAG, tag_bytes(|to| to.i8(1))));
        }
        if state.is_placed_automatically {
            tags.push((PLACED_AUTOMATICALLY_TAG, tag_bytes(|to| to.i8(1))));
        }
        if let Some(last_move) = &state.last_move {
            let bytes = tag_bytes(|to| {
                to.i64(last_move.time_ms);
                to.string(&last_move.explanation);
            });
            tags.push((LAST_MOVE_TAG, bytes));
        }
        if !state.witnesses.is_empty() {
            tags.push((
                WITNESSES_TAG,
                tag_bytes(|to| to.array(&state.witnesses, write_witness)),
            ));
        }
        if let Some(forced) = &state.forced_leader {
            tags.push((FORCED_LEADER_TAG, tag_bytes(|to| write_forced(to, forced))));
        }
        if let Some(continuation) = &state.continuation {
            let bytes = tag_bytes(|to| {
                to.u64(continuation.manifest);
                to.i64(continuation.end_offset.0);
            });
            tags.push((CONTINUATION_TAG, bytes));
        }
        to.tags(&tags);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        let (partition, topic_id) = (from.i32()?, TopicId(from.uuid()?));
        let replicas = read_nodes(from)?;
        let _isr = read_nodes(from)?;
        let (removing, adding) = (read_nodes(from)?, read_nodes(from)?);
        for _leader_and_epochs in 0..3 {
            from.i32()?;
        }
        let directories = from.array(16, |from| from.uuid())?;
        let (mut group_id, mut is_initial, mut grows) = (None, false, false);
        let (mut founders, mut emptied) = (Vec::new(), Vec::new());
        let (mut is_placed_automatically, mut last_move, mut witnesses) = (false, None, Vec::new());
        let mut forced_leader = None;
        let mut continuation = None;
        from.tags(|tag, from| {
            match tag {
                GROUP_ID_TAG => group_id = Some(from.u64()?),
                IS_INITIAL_TAG => is_initial = from.bool()?,
                INITIAL_MEMBERS_TAG => founders = read_members(from)?,
                POSSIBLY_EMPTY_TAG => emptied = read_nodes(from)?,
                AUTO_REPLICATION_FACTOR_TAG => grows = from.bool()?,
                PLACED_AUTOMATICALLY_TAG => is_placed_automatically = from.bool()?,
                LAST_MOVE_TAG => {
                    let (time_ms, explanation) = (from.i64()?, from.string()?);
                    last_move = Some(Arc::new(BalanceMove {
                        time_ms,
                        explanation,
                    }));
                }
                WITNESSES_TAG => witnesses = from.array(22, read_witness)?,
                FORCED_LEADER_TAG => forced_leader = Some(Arc::new(read_forced(from)?)),
                CONTINUATION_TAG => {
                    continuation = Some(Arc::new(BackupContinuation {
                        manifest: from.u64()?,
                        end_offset: Offset(from.i64()?),
                    }));
                }
                _ => {}
            }
            Ok(())
        })?;
        let group_id = group_id.ok_or(MetadataDecodeError::MissingTag { tag: GROUP_ID_TAG })?;
        let mut state = PartitionRegistration {
            replicas,
            directories,
            group_id,
            initial_members: founders,
            adding,
            removing,
            possibly_empty: emptied,
            auto_replication_factor: grows,
            is_placed_automatically,
            last_move,
            witnesses,
            forced_leader,
            continuation,
        };
        if is_initial {
            state.initial_members = state.members().collect();
        }
        Ok(Self {
            partition,
            topic_id,
            state,
        })
    }
}

fn write_nodes(to: &mut FieldWriter, nodes: &[NodeId]) {
    to.array(nodes, |to, node| to.i32(node.0));
}

fn write_members(to: &mut FieldWriter, members: &[(NodeId, Uuid)]) {
    to.array(members, |to, (node, directory)| {
        to.i32(node.0);
        to.uuid(*directory);
    });
}

fn write_witness(to: &mut FieldWriter, witness: &Witness) {
    to.i32(witness.broker.0);
    to.uuid(witness.directory);
    to.bool(witness.is_new);
    to.bool(witness.is_being_removed);
}

fn read_witness(from: &mut FieldReader<'_>) -> Result<Witness, FieldError> {
    Ok(Witness {
        broker: NodeId(from.i32()?),
        directory: from.uuid()?,
        is_new: from.bool()?,
        is_being_removed: from.bool()?,
    })
}

fn write_forced(to: &mut FieldWriter, forced: &ForcedLeader) {
    let (last_term, last_index) = forced.last_entry.unwrap_or((LeaderEpoch::UNKNOWN, 0));
    to.i32(forced.node.0);
    to.i32(forced.term.0);
    to.i32(last_term.0);
    to.u64(last_index);
}

fn read_forced(from: &mut FieldReader<'_>) -> Result<ForcedLeader, FieldError> {
    let (node, term) = (NodeId(from.i32()?), LeaderEpoch(from.i32()?));
    let last_entry = (LeaderEpoch(from.i32()?), from.u64()?);
    Ok(ForcedLeader {
        node,
        term,
        last_entry: (last_entry.0 != LeaderEpoch::UNKNOWN).then_some(last_entry),
    })
}

fn read_members(from: &mut FieldReader<'_>) -> Result<Vec<(NodeId, Uuid)>, FieldError> {
    from.array(20, |from| Ok((NodeId(from.i32()?), from.uuid()?)))
}

fn read_nodes(from: &mut FieldReader<'_>) -> Result<Vec<NodeId>, FieldError> {
    from.array(4, |from| Ok(NodeId(from.i32()?)))
}
