//! Registering, fencing and unregistering brokers, and advancing their generations.

use std::collections::BTreeSet;

use ottla_protocol::error::ErrorCode;
use ottla_protocol::generation::GenerationHistory;
use ottla_protocol::types::NodeId;
use ottla_protocol::{BrokerEpoch, Offset};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::MetadataError;
use crate::image::{BrokerRegistration, MetadataImage};
use crate::record::{
    BrokerEndpoint, BrokerRegistrationChangeRecord, FeatureRange, MetadataRecord,
    RegisterBrokerRecord, UnregisterBrokerRecord, VoterPolicy,
};

/// Registers a broker. The same incarnation may register again with other details and keeps its
/// epoch; a new incarnation gets a new epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterBroker {
    /// The id of the cluster that the broker belongs to.
    pub cluster_id: String,
    pub broker: NodeId,
    /// Identifies this start of the process.
    pub incarnation_id: Uuid,
    /// The advertised listeners.
    pub endpoints: Vec<BrokerEndpoint>,
    /// The feature levels that it supports.
    pub features: Vec<FeatureRange>,
    pub rack: Option<String>,
    pub directories: Vec<Uuid>,
    /// How often a broker was started on the first log directory, including this start.
    #[serde(default, rename = "starts")]
    pub start_count: u64,
    /// The newest record level that it reads.
    #[serde(default)]
    pub record_level: i16,
    /// Whether it was started with all its directories in `cordoned.log.dirs`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_statically_cordoned: bool,
    /// How many log directories it has beside the registered one, which stands for all.
    #[serde(default)]
    pub other_log_dirs: u16,
    /// Its `ottla.replicas.max`; 0 if it is unknown.
    #[serde(default)]
    pub replicas_max: u32,
    /// The generations of the first log directory, with the proposal that the registration commits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generations: Option<GenerationHistory>,
}

/// Commits the generation that a running broker proposes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvanceGeneration {
    pub broker: NodeId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
    pub generations: GenerationHistory,
}

/// Fences or unfences a broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceBroker {
    pub broker: NodeId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
    pub fenced: bool,
}

/// Removes the registration of a broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnregisterBroker {
    pub broker: NodeId,
}

/// Kafka reserves the directory ids below this for special values.
const RESERVED_DIRECTORY_IDS: u128 = 100;

impl RegisterBroker {
    /// The record and the broker epoch. For a new incarnation that is `next_offset`, the offset of
    /// the record.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        next_offset: Offset,
    ) -> Result<(MetadataRecord, BrokerEpoch), MetadataError> {
        self.check_cluster(image)?;
        self.check_features(image)?;
        self.check_record_level(image)?;
        self.check_directories(image)?;
        let same = |known: &&BrokerRegistration| known.incarnation_id == self.incarnation_id;
        let known = image.broker(self.broker).map(|known| &**known);
        self.check_number(known)?;
        let updated = known.filter(same);
        self.check_generation(image, known.filter(|known| !same(known)))?;
        let proposal = self.generations.and_then(|it| it.proposal());
        let broker_epoch = updated.map_or(BrokerEpoch(next_offset.0), |known| known.epoch);
        let record = RegisterBrokerRecord {
            broker_id: self.broker,
            incarnation_id: self.incarnation_id,
            broker_epoch,
            endpoints: self.endpoints,
            features: self.features,
            rack: self.rack,
            fenced: updated.is_some_and(|known| known.fenced),
            in_controlled_shutdown: updated.is_some_and(|known| known.in_controlled_shutdown),
            log_dirs: self.directories,
            voter_policy: known.map_or(VoterPolicy::AsNeeded, |known| known.voter_policy),
            start_count: self.start_count,
            record_level: self.record_level,
            is_statically_cordoned: self.is_statically_cordoned,
            other_log_dirs: self.other_log_dirs,
            replicas_max: self.replicas_max,
            // The process may have advanced since it first sent this request.
            generation: updated.and_then(|known| known.generation).or(proposal),
        };
        Ok((MetadataRecord::RegisterBroker(record), broker_epoch))
    }

    fn check_cluster(&self, image: &MetadataImage) -> Result<(), MetadataError> {
        match image.cluster_id() {
            Some(known) if known == self.cluster_id => Ok(()),
            Some(known) => Err(MetadataError::new(
                ErrorCode::InconsistentClusterId,
                format!(
                    "cluster ID mismatch: the cluster has ID {known}, but the broker has cluster ID {}",
                    self.cluster_id
                ),
            )),
            None => Err(MetadataError::new(
                ErrorCode::InconsistentClusterId,
                "the broker cannot register yet, because the new cluster is still being initialized",
            )),
        }
    }

    /// An unfenced broker keeps its id: one that registers with another log directory is either a
    /// different broker or the same one with an empty disk, which cannot be told apart until it is
    /// fenced.
    fn check_number(&self, known: Option<&BrokerRegistration>) -> Result<(), MetadataError> {
        let is_other = |known: &&BrokerRegistration| {
            !known.fenced
                && known.incarnation_id != self.incarnation_id
                && known.directories != self.directories
        };
        match known.filter(is_other) {
            None => Ok(()),
            Some(known) => Err(MetadataError::new(
                ErrorCode::DuplicateBrokerRegistration,
                format!(
                    "broker ID {} is already in use by a broker with a different log directory: give each \
                     broker a unique node.id",
                    known.id
                ),
            )),
        }
    }

    /// Rejects an old copy of the log directory that an earlier process registered. The only broker of a cluster has
    /// no other replicas to disagree with.
    fn check_generation(
        &self,
        image: &MetadataImage,
        earlier: Option<&BrokerRegistration>,
    ) -> Result<(), MetadataError> {
        let earlier = earlier.filter(|known| {
            known.directories == self.directories
                && !image.is_from_original(known)
                && image.brokers().nth(1).is_some()
        });
        match earlier.zip(self.generations.as_ref()) {
            Some((known, generations)) => check_is_current(known, generations),
            None => Ok(()),
        }
    }

    fn check_features(&self, image: &MetadataImage) -> Result<(), MetadataError> {
        for (name, level) in image.features() {
            let range = self.features.iter().find(|range| range.name == name);
            let (min, max) = range.map_or((0, 0), |range| (range.min, range.max));
            if !(min..=max).contains(&level) {
                return Err(MetadataError::new(
                    ErrorCode::UnsupportedVersion,
                    format!(
                        "broker {} supports only versions {min} to {max} of feature {name}, but \
                         the cluster uses version {level}",
                        self.broker
                    ),
                ));
            }
        }
        Ok(())
    }

    fn check_record_level(&self, image: &MetadataImage) -> Result<(), MetadataError> {
        if self.record_level < image.record_level() {
            return Err(MetadataError::new(
                ErrorCode::UnsupportedVersion,
                format!(
                    "broker {} runs a release that is too old for the metadata of this cluster: upgrade it",
                    self.broker
                ),
            ));
        }
        Ok(())
    }

    fn check_directories(&self, image: &MetadataImage) -> Result<(), MetadataError> {
        let invalid = |message| Err(MetadataError::new(ErrorCode::InvalidRegistration, message));
        if self.directories.is_empty() {
            return invalid("a broker needs at least one log directory".to_owned());
        }
        let mut seen = BTreeSet::new();
        for id in &self.directories {
            if id.as_u128() < RESERVED_DIRECTORY_IDS {
                return invalid(format!("the log directory ID {id} is reserved"));
            }
            if image.revoked_directories().contains(id) {
                return invalid(format!(
                    "the log directory with ID {id} was declared lost with `ottla recover majority`: start \
                     the broker with an empty directory"
                ));
            }
            if !seen.insert(*id) {
                return invalid(format!("the log directory ID {id} occurs more than once"));
            }
            let others = image.brokers().filter(|other| other.id != self.broker);
            if let Some(other) = others
                .into_iter()
                .find(|other| other.directories.contains(id))
            {
                return invalid(format!(
                    "the log directory with ID {id} already belongs to broker {}",
                    other.id
                ));
            }
        }
        Ok(())
    }
}

impl AdvanceGeneration {
    /// The record, unless the proposal has been committed before.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
    ) -> Result<Option<MetadataRecord>, MetadataError> {
        let broker = check_epoch(image, self.broker, self.broker_epoch)?;
        check_is_current(broker, &self.generations)?;
        let proposal = self.generations.proposal();
        let proposal = proposal.filter(|it| broker.generation != Some(*it));
        Ok(proposal.map(|generation| {
            MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChangeRecord {
                generation: Some(generation),
                ..BrokerRegistrationChangeRecord::unchanged(self.broker, self.broker_epoch)
            })
        }))
    }
}

fn check_is_current(
    known: &BrokerRegistration,
    generations: &GenerationHistory,
) -> Result<(), MetadataError> {
    if known.generation.is_none_or(|it| generations.includes(it)) {
        return Ok(());
    }
    let message = format!(
        "the log directory of broker {} is out of date, because an older copy was restored. Start the broker \
         with an empty directory, or run `ottla recover copy` to use the copy in a separate cluster",
        known.id
    );
    Err(MetadataError::new(ErrorCode::StaleBrokerEpoch, message))
}

impl FenceBroker {
    /// The record, if the state changes.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
    ) -> Result<Option<MetadataRecord>, MetadataError> {
        let broker = check_epoch(image, self.broker, self.broker_epoch)?;
        if broker.fenced == self.fenced {
            return Ok(None);
        }
        Ok(Some(MetadataRecord::BrokerRegistrationChange(
            BrokerRegistrationChangeRecord {
                fenced: Some(self.fenced),
                ..BrokerRegistrationChangeRecord::unchanged(self.broker, self.broker_epoch)
            },
        )))
    }
}

impl UnregisterBroker {
    pub(crate) fn decide(self, image: &MetadataImage) -> Result<MetadataRecord, MetadataError> {
        let broker = registered(image, self.broker)?;
        let record = UnregisterBrokerRecord {
            broker_id: broker.id,
            broker_epoch: broker.epoch,
        };
        Ok(MetadataRecord::UnregisterBroker(record))
    }
}

/// The broker, if `epoch` is that of its current registration.
pub(super) fn check_epoch(
    image: &MetadataImage,
    id: NodeId,
    epoch: BrokerEpoch,
) -> Result<&BrokerRegistration, MetadataError> {
    let broker = registered(image, id)?;
    if broker.epoch != epoch {
        return Err(MetadataError::new(
            ErrorCode::StaleBrokerEpoch,
            format!(
                "the request is from an outdated registration of broker {id}: the current broker epoch is \
                 {}, but the request has epoch {epoch}",
                broker.epoch
            ),
        ));
    }
    Ok(broker)
}

pub(super) fn registered(
    image: &MetadataImage,
    id: NodeId,
) -> Result<&BrokerRegistration, MetadataError> {
    image.broker(id).map(|broker| &**broker).ok_or_else(|| {
        MetadataError::new(
            ErrorCode::BrokerIdNotRegistered,
            format!("broker {id} is not registered"),
        )
    })
}

#[cfg(test)]
mod tests {
    use ottla_protocol::TopicId;
    use ottla_protocol::extensions::partition_counts::GROWN_AT;
    use ottla_statemachine::harness::StateMachineHarness;

    use super::*;
    use crate::image::ResourceType;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::operations::BootstrapCluster;
    use crate::record::{ConfigRecord, RECORD_LEVEL_MIN, TopicRecord};
    use crate::testing::*;

    fn register(
        harness: &mut MetadataHarness,
        broker: RegisterBroker,
    ) -> Result<BrokerEpoch, MetadataError> {
        match harness.execute(MetadataInput::RegisterBroker(broker)) {
            MetadataReply::RegisterBroker(result) => result,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_low_record_level_is_rejected_in_a_request_and_raised_in_a_stored_registration() {
        let mut image = cluster(1).state().clone();
        let old = RegisterBroker {
            record_level: RECORD_LEVEL_MIN - 1,
            ..registration(2)
        };
        assert_error_code(old.decide(&image, Offset(9)), ErrorCode::UnsupportedVersion);
        let decided = registration(2).decide(&image, Offset(9));
        let Ok((MetadataRecord::RegisterBroker(mut stored), _)) = decided else {
            panic!("{decided:?}")
        };
        stored.record_level = 0;
        image.apply(&MetadataRecord::RegisterBroker(stored));
        assert!(image.broker_below(RECORD_LEVEL_MIN).is_none());
        assert!(image.broker_below(RECORD_LEVEL_MIN + 1).is_some());
    }

    #[test]
    fn the_previous_release_can_return_until_the_metadata_needs_the_new_one() {
        let mut image = cluster(1).state().clone();
        let previous = RegisterBroker {
            record_level: RECORD_LEVEL_MIN,
            ..registration(2)
        };
        previous.clone().decide(&image, Offset(9)).unwrap();
        let topic_id = TopicId(Uuid::from_u128(7));
        let name = "grown".to_owned();
        image.apply(&MetadataRecord::Topic(TopicRecord { name, topic_id }));
        image.apply(&MetadataRecord::Config(ConfigRecord {
            resource_type: ResourceType::Topic.code(),
            resource_name: "grown".to_owned(),
            name: GROWN_AT.to_owned(),
            value: Some("1".to_owned()),
        }));
        let rejected = previous.decide(&image, Offset(11));
        assert_error_code(rejected, ErrorCode::UnsupportedVersion);
        registration(2).decide(&image, Offset(11)).unwrap();
    }

    #[test]
    fn a_new_incarnation_gets_a_new_epoch_and_the_same_one_keeps_its_own() {
        let mut harness = cluster(1);
        let first = harness.state().broker(NodeId(1)).unwrap().epoch;
        let moved = RegisterBroker {
            rack: Some("r2".into()),
            ..registration(1)
        };
        assert_eq!(register(&mut harness, moved), Ok(first));
        assert_eq!(
            harness.state().broker(NodeId(1)).unwrap().rack.as_deref(),
            Some("r2")
        );
        let restarted = RegisterBroker {
            incarnation_id: Uuid::from_u128(0xeeee),
            ..registration(1)
        };
        let second = register(&mut harness, restarted).unwrap();
        assert!(second > first);
        assert_eq!(harness.state().broker(NodeId(1)).unwrap().epoch, second);
        assert_eq!(harness.state().brokers().count(), 1);
    }

    #[test]
    fn a_registration_must_match_the_cluster() {
        let mut harness = cluster(2);
        let fresh = || registration(3);
        for (broker, code) in [
            (
                RegisterBroker {
                    cluster_id: "other".into(),
                    ..fresh()
                },
                ErrorCode::InconsistentClusterId,
            ),
            (
                RegisterBroker {
                    directories: vec![],
                    ..fresh()
                },
                ErrorCode::InvalidRegistration,
            ),
            (
                RegisterBroker {
                    directories: vec![Uuid::from_u128(99)],
                    ..fresh()
                },
                ErrorCode::InvalidRegistration,
            ),
            (
                RegisterBroker {
                    directories: vec![directory(3), directory(3)],
                    ..fresh()
                },
                ErrorCode::InvalidRegistration,
            ),
            (
                RegisterBroker {
                    directories: vec![directory(1)],
                    ..fresh()
                },
                ErrorCode::InvalidRegistration,
            ),
        ] {
            assert_error_code(register(&mut harness, broker), code);
        }
        assert!(register(&mut harness, fresh()).is_ok());
    }

    #[test]
    fn a_broker_must_support_the_clusters_feature_levels() {
        let persist = Clone::clone;
        let mut harness: MetadataHarness =
            StateMachineHarness::new(MetadataImage::default(), Default::default(), persist);
        assert_error_code(
            register(&mut harness, registration(1)),
            ErrorCode::InconsistentClusterId,
        );
        let features = vec![("metadata.version".into(), 33)];
        harness.execute(MetadataInput::BootstrapCluster(BootstrapCluster {
            cluster_id: CLUSTER.into(),
            features,
            user: None,
            copied_from: None,
        }));
        let supporting = |min, max| RegisterBroker {
            features: vec![FeatureRange {
                name: "metadata.version".into(),
                min,
                max,
            }],
            ..registration(1)
        };
        for unsupported in [registration(1), supporting(7, 32), supporting(34, 35)] {
            assert_error_code(
                register(&mut harness, unsupported),
                ErrorCode::UnsupportedVersion,
            );
        }
        assert!(register(&mut harness, supporting(7, 33)).is_ok());
    }

    #[test]
    fn fencing_changes_the_registration_it_names_and_no_other() {
        let mut harness = cluster(1);
        let (broker, broker_epoch) = (NodeId(1), harness.state().broker(NodeId(1)).unwrap().epoch);
        let mut fence = |broker_epoch, fenced| {
            let input = MetadataInput::FenceBroker(FenceBroker {
                broker,
                broker_epoch,
                fenced,
            });
            let MetadataReply::FenceBroker(result) = harness.execute(input) else {
                panic!()
            };
            (
                result,
                harness.state().broker(broker).unwrap().is_active(),
                harness.records().len(),
            )
        };
        let (stale, active, records) = fence(BrokerEpoch(broker_epoch.0 + 1), true);
        assert_error_code(stale, ErrorCode::StaleBrokerEpoch);
        assert!(active);
        assert_eq!(fence(broker_epoch, true), (Ok(()), false, records + 1));
        assert_eq!(fence(broker_epoch, true), (Ok(()), false, records + 1));
        assert_eq!(fence(broker_epoch, false), (Ok(()), true, records + 2));
    }

    #[test]
    fn a_fenced_broker_that_updates_its_registration_stays_fenced() {
        let mut harness = cluster(1);
        let (broker, broker_epoch) = (NodeId(1), harness.state().broker(NodeId(1)).unwrap().epoch);
        harness.execute(MetadataInput::FenceBroker(FenceBroker {
            broker,
            broker_epoch,
            fenced: true,
        }));
        register(&mut harness, registration(1)).unwrap();
        assert!(harness.state().broker(broker).unwrap().fenced);
    }

    #[test]
    fn an_unregistered_broker_is_removed() {
        let mut harness = cluster(1);
        let unregister = || MetadataInput::UnregisterBroker(UnregisterBroker { broker: NodeId(1) });
        assert_eq!(
            harness.execute(unregister()),
            MetadataReply::UnregisterBroker(Ok(()))
        );
        assert!(harness.state().broker(NodeId(1)).is_none());
        let MetadataReply::UnregisterBroker(again) = harness.execute(unregister()) else {
            panic!()
        };
        assert_error_code(again, ErrorCode::BrokerIdNotRegistered);
    }
}
