//! `RegisterBrokerRecord` (0), version 3; version 4, which only adds a tagged field, is read too.
//!
//! | field | type | tag |
//! |---|---|---|
//! | BrokerId | int32 | |
//! | IsMigratingZkBroker | bool, false | |
//! | IncarnationId | uuid | |
//! | BrokerEpoch | int64 | |
//! | EndPoints | array of: Name string, Host string, Port uint16, SecurityProtocol int16 | |
//! | Features | array of: Name string, MinSupportedVersion int16, MaxSupportedVersion int16 | |
//! | Rack | nullable string | |
//! | Fenced | bool | |
//! | InControlledShutdown | bool | |
//! | LogDirs | array of uuid | 0 |
//! | vote | int8: 1 always, -1 never, absent as needed | 10000 |
//! | starts | int64, 0 if absent | 10001 |
//! | record level | int16, 0 if absent | 10002 |
//! | statically cordoned | bool, false if absent | 10003 |
//! | number of further log directories | uint16, 0 if absent | 10004 |
//! | generation | two uint64, the number and the ID; absent if unknown | 10005 |
//! | maximum number of replicas | int32, 0 if absent | 10006 |

use ottla_protocol::BrokerEpoch;
use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter, tag_bytes};
use ottla_protocol::generation::Generation;
use ottla_protocol::types::NodeId;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::MetadataDecodeError;
use super::frame::schema;

/// A broker registration; replaces an earlier one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterBrokerRecord {
    pub broker_id: NodeId,
    /// Identifies this start of the process.
    pub incarnation_id: Uuid,
    /// The broker epoch: the offset of the registration record of this incarnation.
    pub broker_epoch: BrokerEpoch,
    /// The advertised listeners.
    pub endpoints: Vec<BrokerEndpoint>,
    /// The feature levels that it supports.
    pub features: Vec<FeatureRange>,
    pub rack: Option<String>,
    /// Whether it is fenced: it must not lead partitions or get replicas.
    pub fenced: bool,
    /// Whether it is shutting down.
    pub in_controlled_shutdown: bool,
    pub log_dirs: Vec<Uuid>,
    /// Whether it is to be a voter of the metadata partition.
    pub voter_policy: VoterPolicy,
    /// How often a broker was started on its log directory, including this start; 0 if unknown.
    pub start_count: u64,
    /// The newest record level that it reads; see [`super::level`].
    pub record_level: i16,
    /// Whether it was started with all its directories in `cordoned.log.dirs`.
    pub is_statically_cordoned: bool,
    /// How many log directories it has beside the registered one, which stands for all.
    pub other_log_dirs: u16,
    /// Its `ottla.replicas.max`; 0 if it is unknown.
    pub replicas_max: u32,
    /// The generation of its first log directory, unless the broker or the controller was too old to have one.
    pub generation: Option<Generation>,
}

/// Whether a broker votes on the metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum VoterPolicy {
    /// Not set manually: the controller decides.
    #[default]
    AsNeeded,
    /// Manually made a voter.
    Always,
    /// Manually removed from the voters.
    Never,
}

/// An advertised listener.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerEndpoint {
    pub name: String,
    pub host: String,
    pub port: u16,
    /// Kafka's code: 0 plaintext, 1 TLS, 2 SASL, 3 SASL over TLS.
    pub security_protocol: i16,
}

/// The levels of a feature that a broker supports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeatureRange {
    pub name: String,
    pub min: i16,
    pub max: i16,
}

schema!(RegisterBrokerRecord, key 0, reads 3..=4, writes 3);

const LOG_DIRS_TAG: u32 = 0;
pub(super) const VOTE_TAG: u32 = 10_000;
const STARTS_TAG: u32 = 10_001;
const RECORD_LEVEL_TAG: u32 = 10_002;
const CORDONED_TAG: u32 = 10_003;
const OTHER_LOG_DIRS_TAG: u32 = 10_004;
pub(super) const GENERATION_TAG: u32 = 10_005;
const REPLICAS_MAX_TAG: u32 = 10_006;

impl RegisterBrokerRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        let endpoints = self
            .endpoints
            .iter()
            .map(|one| 20 + one.name.len() + one.host.len());
        let features = self.features.iter().map(|one| 16 + one.name.len());
        150 + endpoints.sum::<usize>()
            + features.sum::<usize>()
            + self.rack.as_ref().map_or(0, String::len)
            + 16 * self.log_dirs.len()
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.i32(self.broker_id.0);
        to.bool(false);
        to.uuid(self.incarnation_id);
        to.i64(self.broker_epoch.0);
        to.array(&self.endpoints, |to, endpoint| endpoint.write(to));
        to.array(&self.features, |to, feature| feature.write(to));
        to.nullable_string(self.rack.as_deref());
        to.bool(self.fenced);
        to.bool(self.in_controlled_shutdown);
        let mut tags = Vec::new();
        if !self.log_dirs.is_empty() {
            let log_dirs = tag_bytes(|to| to.array(&self.log_dirs, |to, id| to.uuid(*id)));
            tags.push((LOG_DIRS_TAG, log_dirs));
        }
        if self.voter_policy != VoterPolicy::AsNeeded {
            tags.push((VOTE_TAG, tag_bytes(|to| to.i8(self.voter_policy.code()))));
        }
        if self.start_count != 0 {
            // The field is signed; the count never gets that high.
            let starts = i64::try_from(self.start_count).unwrap_or(i64::MAX);
            tags.push((STARTS_TAG, tag_bytes(|to| to.i64(starts))));
        }
        if self.record_level != 0 {
            tags.push((RECORD_LEVEL_TAG, tag_bytes(|to| to.i16(self.record_level))));
        }
        if self.is_statically_cordoned {
            tags.push((CORDONED_TAG, tag_bytes(|to| to.bool(true))));
        }
        if self.other_log_dirs != 0 {
            tags.push((
                OTHER_LOG_DIRS_TAG,
                tag_bytes(|to| to.u16(self.other_log_dirs)),
            ));
        }
        tags.extend(self.generation.map(generation_tag));
        if self.replicas_max != 0 {
            let count = self.replicas_max.cast_signed();
            tags.push((REPLICAS_MAX_TAG, tag_bytes(|to| to.i32(count))));
        }
        to.tags(&tags);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        let broker_id = NodeId(from.i32()?);
        let _is_migrating_zk_broker = from.bool()?;
        let mut record = Self {
            broker_id,
            incarnation_id: from.uuid()?,
            broker_epoch: BrokerEpoch(from.i64()?),
            endpoints: from.array(7, BrokerEndpoint::read)?,
            features: from.array(6, FeatureRange::read)?,
            rack: from.nullable_string()?,
            fenced: from.bool()?,
            in_controlled_shutdown: from.bool()?,
            log_dirs: Vec::new(),
            voter_policy: VoterPolicy::AsNeeded,
            start_count: 0,
            record_level: 0,
            is_statically_cordoned: false,
            other_log_dirs: 0,
            replicas_max: 0,
            generation: None,
        };
        from.tags(|tag, from| {
            match tag {
                LOG_DIRS_TAG => record.log_dirs = from.array(16, |from| from.uuid())?,
                VOTE_TAG => record.voter_policy = VoterPolicy::from_code(from.i8()?),
                STARTS_TAG => record.start_count = u64::try_from(from.i64()?).unwrap_or(0),
                RECORD_LEVEL_TAG => record.record_level = from.i16()?,
                CORDONED_TAG => record.is_statically_cordoned = from.bool()?,
                OTHER_LOG_DIRS_TAG => record.other_log_dirs = from.u16()?,
                GENERATION_TAG => record.generation = Some(read_generation(from)?),
                REPLICAS_MAX_TAG => record.replicas_max = from.i32()?.cast_unsigned(),
                _ => {}
            }
            Ok(())
        })?;
        Ok(record)
    }
}

pub(super) fn generation_tag(generation: Generation) -> (u32, Vec<u8>) {
    let bytes = tag_bytes(|to| {
        to.u64(generation.number);
        to.u64(generation.id);
    });
    (GENERATION_TAG, bytes)
}

pub(super) fn read_generation(from: &mut FieldReader<'_>) -> Result<Generation, FieldError> {
    Ok(Generation {
        number: from.u64()?,
        id: from.u64()?,
    })
}

impl VoterPolicy {
    pub(super) fn code(self) -> i8 {
        match self {
            VoterPolicy::AsNeeded => 0,
            VoterPolicy::Always => 1,
            VoterPolicy::Never => -1,
        }
    }

    pub(super) fn from_code(code: i8) -> VoterPolicy {
        match code {
            0 => VoterPolicy::AsNeeded,
            1.. => VoterPolicy::Always,
            _ => VoterPolicy::Never,
        }
    }
}

impl BrokerEndpoint {
    fn write(&self, to: &mut FieldWriter) {
        to.string(&self.name);
        to.string(&self.host);
        to.u16(self.port);
        to.i16(self.security_protocol);
        to.tags(&[]);
    }

    fn read(from: &mut FieldReader<'_>) -> Result<Self, FieldError> {
        let endpoint = Self {
            name: from.string()?,
            host: from.string()?,
            port: from.u16()?,
            security_protocol: from.i16()?,
        };
        from.skip_tags()?;
        Ok(endpoint)
    }
}

impl FeatureRange {
    fn write(&self, to: &mut FieldWriter) {
        to.string(&self.name);
        to.i16(self.min);
        to.i16(self.max);
        to.tags(&[]);
    }

    fn read(from: &mut FieldReader<'_>) -> Result<Self, FieldError> {
        let range = Self {
            name: from.string()?,
            min: from.i16()?,
            max: from.i16()?,
        };
        from.skip_tags()?;
        Ok(range)
    }
}
