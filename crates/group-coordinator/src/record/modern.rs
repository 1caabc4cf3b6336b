//! The records that consumer, streams and share groups all have. Kafka calls these groups *modern*.
//!
//! A key has the group's id, and then the member's id if the record is about a member. Values are
//! flexible, in version 0. What differs between the types is in their [`ModernSchema`].
//!
//! | record | consumer | streams | share | value |
//! |---|---|---|---|---|
//! | group epoch | 3 | 17 | 11 | by the schema |
//! | member | 5 | 19 | 10 | instance id, rack, client id, client host; the rest by the schema |
//! | target epoch | 6 | 20 | 12 | int32 epoch; int64 timestamp in tag 0 |
//! | target of a member | 7 | 21 | 13 | units |
//! | current assignment | 8 | 22 | 14 | int32 epoch and previous epoch, int8 state, assigned and revoking units |
//! | source of topics | 16 | 23 | 15 | by the schema |

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;

use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter, tag_bytes};

use super::codec::{GroupRecord, GroupRecordDecodeError, read_value};
use crate::common::subscriptions::Subscription;

const VERSION: i16 = 0;
const UNKNOWN_STATE: i8 = 127;

pub type MemberId = Arc<str>;

/// What the records of one group type contain, and how it is encoded. Each `write` and `read` is for
/// the fields of a value after its version, with its tagged fields.
pub trait ModernSchema: Clone + Debug + Default + Eq {
    /// The record types, in the order of the variants of [`ModernRecord`].
    const TYPES: [i16; 6];
    /// The code of [`MemberState::Stable`]; the next two states follow it.
    const STABLE_STATE: i8;
    /// Whether a unit belongs to one member. If not, there are no instance ids and revoking units.
    const IS_EXCLUSIVE: bool = true;

    /// What is assigned to a member: a partition, or a task in one role.
    type Unit: Clone + Debug + Ord;
    type EpochDetails: Clone + Debug + Default + Eq;
    type MemberDetails: Clone + Debug + Default + Eq;
    /// Where topics come from that members do not name: a regular expression, or the topology. A
    /// share group keeps here which partitions have a state.
    type SourceKey: Clone + Debug + Ord;
    type Source: Clone + Debug + Eq;

    fn wrap(group_id: String, record: ModernRecord<Self>) -> GroupRecord;

    fn write_epoch(value: &GroupEpochValue<Self>, to: &mut FieldWriter);
    fn read_epoch(from: &mut FieldReader<'_>) -> Result<GroupEpochValue<Self>, FieldError>;

    /// For the fields after the client's host.
    fn write_member(value: &MemberValue<Self>, to: &mut FieldWriter);
    fn read_member(
        value: &mut MemberValue<Self>,
        from: &mut FieldReader<'_>,
    ) -> Result<(), FieldError>;

    /// Writes sorted units, with their assignment epochs unless they are a target.
    fn write_units(units: &[(&Self::Unit, Option<i32>)], to: &mut FieldWriter);
    /// Units without an assignment epoch get `default_epoch`.
    fn read_units(
        default_epoch: i32,
        from: &mut FieldReader<'_>,
    ) -> Result<BTreeMap<Self::Unit, i32>, FieldError>;

    fn write_source_key(key: &Self::SourceKey, to: &mut FieldWriter);
    fn read_source_key(from: &mut FieldReader<'_>) -> Result<Self::SourceKey, FieldError>;
    fn write_source(value: &Self::Source, to: &mut FieldWriter);
    fn read_source(from: &mut FieldReader<'_>) -> Result<Self::Source, FieldError>;
}

/// A part of a group. `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ModernRecord<P: ModernSchema> {
    GroupEpoch(Option<Arc<GroupEpochValue<P>>>),
    Member(MemberId, Option<Arc<MemberValue<P>>>),
    TargetEpoch(Option<TargetEpochValue>),
    /// What the member is to have.
    Target(MemberId, Option<Arc<BTreeSet<P::Unit>>>),
    Current(MemberId, Option<Arc<CurrentAssignment<P::Unit>>>),
    Source(P::SourceKey, Option<Arc<P::Source>>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupEpochValue<P: ModernSchema> {
    /// Rises with everything that calls for a new target assignment.
    pub epoch: i32,
    /// Of the group's topics at that time.
    pub metadata_hash: i64,
    pub details: P::EpochDetails,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetEpochValue {
    /// The group epoch for which the target assignment was computed.
    pub epoch: i32,
    /// When that was, or when the last member left; 0 if it is not known.
    pub timestamp_ms: i64,
}

/// What a member has said about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberValue<P: ModernSchema> {
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    pub rack: Option<String>,
    pub client_id: String,
    pub client_host: String,
    /// How long it may take to revoke.
    pub rebalance_timeout_ms: i32,
    pub subscription: Arc<Subscription>,
    pub details: P::MemberDetails,
}

/// How far a member has come towards its target. Each unit has its *assignment epoch*: the member
/// epoch at which the member got it (KIP-1251).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CurrentAssignment<U> {
    /// The target epoch that it has reached; −2 while a static member is away.
    pub epoch: i32,
    /// What it may still send, if it lost the last response.
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assigned: BTreeMap<U, i32>,
    /// What it was told to give up, and has not yet.
    pub revoking: BTreeMap<U, i32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberState {
    /// It has the whole target of its epoch.
    Stable,
    /// It has to revoke units.
    Unrevoked,
    /// It waits for units that others have to revoke.
    Unreleased,
    /// A state of a later release.
    Unknown,
}

impl<U> Default for CurrentAssignment<U> {
    fn default() -> Self {
        Self {
            epoch: 0,
            previous_epoch: 0,
            state: MemberState::Stable,
            assigned: BTreeMap::new(),
            revoking: BTreeMap::new(),
        }
    }
}

impl<U> CurrentAssignment<U> {
    /// Everything that the member may be working on.
    pub fn held(&self) -> impl Iterator<Item = &U> {
        self.assigned.keys().chain(self.revoking.keys())
    }

    pub fn holds(&self, unit: &U) -> bool
    where
        U: Ord,
    {
        self.assigned.contains_key(unit) || self.revoking.contains_key(unit)
    }

    pub fn is_reconciled_to(&self, target_epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == target_epoch
    }
}

impl<P: ModernSchema> ModernRecord<P> {
    pub(super) fn has_type(record_type: i16) -> bool {
        P::TYPES.contains(&record_type)
    }

    /// The type in its key.
    pub fn record_type(&self) -> i16 {
        P::TYPES[match self {
            Self::GroupEpoch(_) => 0,
            Self::Member(..) => 1,
            Self::TargetEpoch(_) => 2,
            Self::Target(..) => 3,
            Self::Current(..) => 4,
            Self::Source(..) => 5,
        }]
    }

    /// Writes key and value; `None` for a tombstone.
    pub(super) fn write(
        &self,
        group_id: &str,
        key_to: &mut FieldWriter,
        to: &mut FieldWriter,
    ) -> Option<()> {
        key_to.i16(self.record_type());
        key_to.old_string(group_id);
        match self {
            Self::GroupEpoch(_) | Self::TargetEpoch(_) => {}
            Self::Member(id, _) | Self::Target(id, _) | Self::Current(id, _) => {
                key_to.old_string(id);
            }
            Self::Source(key, _) => P::write_source_key(key, key_to),
        }
        to.i16(VERSION);
        match self {
            Self::GroupEpoch(value) => P::write_epoch(value.as_ref()?, to),
            Self::Member(_, value) => write_member(value.as_ref()?, to),
            Self::TargetEpoch(value) => write_number_and_tag(value.as_ref()?.parts(), to),
            Self::Target(_, value) => {
                let units: Vec<_> = value.as_ref()?.iter().map(|it| (it, None)).collect();
                P::write_units(&units, to);
                to.tags(&[]);
            }
            Self::Current(_, value) => write_current::<P>(value.as_ref()?, to),
            Self::Source(_, value) => P::write_source(value.as_ref()?, to),
        }
        Some(())
    }

    /// Reads the rest of the key, and the value, of one of the schema's types.
    pub(super) fn read(
        record_type: i16,
        key: &mut FieldReader<'_>,
        value: Option<&[u8]>,
    ) -> Result<Self, GroupRecordDecodeError> {
        let value = (record_type, value);
        let position = P::TYPES.iter().position(|it| *it == record_type);
        Ok(match position {
            Some(0) => Self::GroupEpoch(read(value, P::read_epoch)?),
            Some(1) => Self::Member(key.old_string()?.into(), read(value, read_member)?),
            Some(2) => Self::TargetEpoch(read(value, TargetEpochValue::read)?),
            Some(3) => Self::Target(key.old_string()?.into(), read(value, read_target::<P>)?),
            Some(4) => Self::Current(key.old_string()?.into(), read(value, read_current::<P>)?),
            _ => Self::Source(P::read_source_key(key)?, read(value, P::read_source)?),
        })
    }
}

fn read<V, W: From<V>>(
    (record_type, value): (i16, Option<&[u8]>),
    read_fields: impl FnOnce(&mut FieldReader<'_>) -> Result<V, FieldError>,
) -> Result<Option<W>, GroupRecordDecodeError> {
    read_value(record_type, value, |version, from| match version {
        VERSION => read_fields(from).map(|value| Some(value.into())),
        _ => Ok(None),
    })
}

impl TargetEpochValue {
    fn parts(&self) -> (i32, i64) {
        (self.epoch, self.timestamp_ms)
    }

    fn read(from: &mut FieldReader<'_>) -> Result<Self, FieldError> {
        let (epoch, timestamp_ms) = read_number_and_tag(from)?;
        Ok(Self {
            epoch,
            timestamp_ms,
        })
    }
}

/// An int32, and an int64 in tag 0 unless it is zero.
pub(super) fn write_number_and_tag((number, tagged): (i32, i64), to: &mut FieldWriter) {
    to.i32(number);
    match tagged {
        0 => to.tags(&[]),
        _ => to.tags(&[(0, tag_bytes(|to| to.i64(tagged)))]),
    }
}

pub(super) fn read_number_and_tag(from: &mut FieldReader<'_>) -> Result<(i32, i64), FieldError> {
    let (number, mut tagged) = (from.i32()?, 0);
    from.tags(|tag, from| {
        if tag == 0 {
            tagged = from.i64()?;
        }
        Ok(())
    })?;
    Ok((number, tagged))
}

fn write_member<P: ModernSchema>(value: &MemberValue<P>, to: &mut FieldWriter) {
    if P::IS_EXCLUSIVE {
        to.nullable_string(value.instance_id.as_deref());
    }
    to.nullable_string(value.rack.as_deref());
    to.string(&value.client_id);
    to.string(&value.client_host);
    P::write_member(value, to);
}

fn read_member<P: ModernSchema>(from: &mut FieldReader<'_>) -> Result<MemberValue<P>, FieldError> {
    let mut value = MemberValue {
        instance_id: if P::IS_EXCLUSIVE {
            from.nullable_string()?
        } else {
            None
        },
        rack: from.nullable_string()?,
        client_id: from.string()?,
        client_host: from.string()?,
        ..MemberValue::default()
    };
    P::read_member(&mut value, from)?;
    Ok(value)
}

fn read_target<P: ModernSchema>(
    from: &mut FieldReader<'_>,
) -> Result<BTreeSet<P::Unit>, FieldError> {
    let units = P::read_units(0, from)?;
    from.skip_tags()?;
    Ok(units.into_keys().collect())
}

fn write_current<P: ModernSchema>(value: &CurrentAssignment<P::Unit>, to: &mut FieldWriter) {
    to.i32(value.epoch);
    to.i32(value.previous_epoch);
    to.i8(match value.state {
        MemberState::Stable => P::STABLE_STATE,
        MemberState::Unrevoked => P::STABLE_STATE + 1,
        MemberState::Unreleased => P::STABLE_STATE + 2,
        MemberState::Unknown => UNKNOWN_STATE,
    });
    let revoking = P::IS_EXCLUSIVE.then_some(&value.revoking);
    for units in std::iter::once(&value.assigned).chain(revoking) {
        let units = units.iter().map(|(unit, epoch)| (unit, Some(*epoch)));
        P::write_units(&units.collect::<Vec<_>>(), to);
    }
    to.tags(&[]);
}

fn read_current<P: ModernSchema>(
    from: &mut FieldReader<'_>,
) -> Result<CurrentAssignment<P::Unit>, FieldError> {
    let epoch = from.i32()?;
    let value = CurrentAssignment {
        epoch,
        previous_epoch: from.i32()?,
        state: match from.i8()?.wrapping_sub(P::STABLE_STATE) {
            0 => MemberState::Stable,
            1 => MemberState::Unrevoked,
            2 => MemberState::Unreleased,
            _ => MemberState::Unknown,
        },
        assigned: P::read_units(epoch.max(0), from)?,
        revoking: if P::IS_EXCLUSIVE {
            P::read_units(epoch.max(0), from)?
        } else {
            BTreeMap::new()
        },
    };
    from.skip_tags()?;
    Ok(value)
}

/// Writes an array with an element for each topic or subtopology: its key, its partition numbers,
/// and in tag 0 their assignment epochs.
pub(super) fn write_by_key<K: PartialEq>(
    sorted: &[(&(K, i32), Option<i32>)],
    to: &mut FieldWriter,
    write_key: impl Fn(&mut FieldWriter, &K),
) {
    let by_key = sorted.chunk_by(|(one, _), (next, _)| one.0 == next.0);
    to.array(&by_key.collect::<Vec<_>>(), |to, units| {
        write_key(to, &units[0].0.0);
        to.array(units, |to, ((_, number), _)| to.i32(*number));
        let epochs: Vec<i32> = units.iter().filter_map(|(_, epoch)| *epoch).collect();
        if epochs.is_empty() {
            to.tags(&[])
        } else {
            to.tags(&[(0, tag_bytes(|to| to.array(&epochs, |to, it| to.i32(*it))))])
        }
    });
}

/// Reads what [`write_by_key`] writes.
pub(super) fn read_by_key<K: Clone + Ord>(
    default_epoch: i32,
    from: &mut FieldReader<'_>,
    read_key: impl Fn(&mut FieldReader<'_>) -> Result<K, FieldError>,
) -> Result<BTreeMap<(K, i32), i32>, FieldError> {
    let mut units = BTreeMap::new();
    from.array(3, |from| {
        let key = read_key(from)?;
        let numbers = from.array(4, FieldReader::i32)?;
        let mut epochs = None;
        from.tags(|tag, from| {
            if tag == 0 {
                epochs = from.nullable_array(4, FieldReader::i32)?;
            }
            Ok(())
        })?;
        let epochs = epochs.filter(|epochs| epochs.len() == numbers.len());
        for (at, number) in numbers.into_iter().enumerate() {
            let epoch = epochs.as_ref().map_or(default_epoch, |epochs| epochs[at]);
            units.insert((key.clone(), number), epoch);
        }
        Ok(())
    })?;
    Ok(units)
}

pub(super) fn write_strings<'a>(
    strings: impl IntoIterator<Item = &'a String>,
    to: &mut FieldWriter,
) {
    let strings: Vec<_> = strings.into_iter().collect();
    to.array(&strings, |to, string| to.string(string));
}

pub(super) fn read_strings<C: FromIterator<String>>(
    from: &mut FieldReader<'_>,
) -> Result<C, FieldError> {
    Ok(from.array(1, FieldReader::string)?.into_iter().collect())
}
