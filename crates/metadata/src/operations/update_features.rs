//! UpdateFeatures (KIP-584, KIP-778): changes finalized feature levels, all requested ones or none.
//!
//! Every registered broker must support a new level. The levels of the metadata log and of its
//! quorum cannot be changed: nothing in this broker depends on them.

use std::collections::BTreeMap;

use ottla_protocol::error::ErrorCode;
use serde::{Deserialize, Serialize};

use super::MetadataError;
use crate::image::MetadataImage;
use crate::record::{FeatureLevelRecord, MetadataRecord};

/// Features whose level can be changed.
const CHANGEABLE: &[&str] = &[
    "group.version",
    SHARE_VERSION,
    "streams.version",
    "transaction.version",
];
/// This level can only be raised, because it keeps out brokers that cannot read the stored state of share groups.
const SHARE_VERSION: &str = "share.version";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UpdateFeatures {
    pub features: BTreeMap<String, FeatureUpdate>,
    /// Validates without writing anything.
    pub validate_only: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeatureUpdate {
    /// The new level; 0 disables the feature.
    pub level: i16,
    /// Whether this is a downgrade; otherwise it is an upgrade. `None` if the requested upgrade
    /// type is unknown.
    pub downgrades: Option<bool>,
}

impl UpdateFeatures {
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        let mut records = Vec::new();
        for (name, update) in self.features {
            let current = image.feature_level(&name);
            if let Err(reason) = check(image, &name, current, update) {
                let level = update.level;
                let message = format!(
                    "The update failed for all features since the following feature had an error: Invalid update version {level} for feature {name}. {reason}"
                );
                return Err(MetadataError::new(ErrorCode::InvalidUpdateVersion, message));
            }
            if update.level != current {
                records.push(MetadataRecord::FeatureLevel(FeatureLevelRecord {
                    name,
                    level: update.level,
                }));
            }
        }
        if self.validate_only {
            Ok(Vec::new())
        } else {
            Ok(records)
        }
    }
}

fn check(
    image: &MetadataImage,
    name: &str,
    current: i16,
    update: FeatureUpdate,
) -> Result<(), String> {
    let FeatureUpdate { level, downgrades } = update;
    let Some(downgrades) = downgrades else {
        return Err("The upgrade type is unknown.".to_owned());
    };
    if level < 0 {
        return Err("A feature level cannot be less than 0.".to_owned());
    }
    for broker in image.brokers() {
        let range = broker.features.iter().find(|range| range.name == name);
        let id = broker.id;
        match range {
            None => return Err(format!("Broker {id} does not support this feature.")),
            Some(range) if level != 0 && !(range.min..=range.max).contains(&level) => {
                let (min, max) = (range.min, range.max);
                return Err(format!("Broker {id} supports versions {min} to {max}."));
            }
            Some(_) => {}
        }
    }
    if level == current {
        return Ok(());
    }
    if !CHANGEABLE.contains(&name) {
        return Err(format!(
            "The feature level cannot be changed from {current}, because this feature has no effect in \
             Ottla."
        ));
    }
    if name == SHARE_VERSION && level < current {
        return Err(format!(
            "The feature cannot be downgraded from level {current}."
        ));
    }
    match (level > current, downgrades) {
        (true, true) => Err("Cannot downgrade to a newer version.".to_owned()),
        (false, false) => Err(
            "To lower the version, set the upgrade type to safe or unsafe downgrade.".to_owned(),
        ),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::operations::RegisterBroker;
    use crate::record::FeatureRange;
    use crate::testing::*;

    const NAME: &str = "transaction.version";

    fn cluster_with_feature() -> MetadataHarness {
        let mut harness = cluster(0);
        for id in 1..=2 {
            harness.execute(MetadataInput::RegisterBroker(RegisterBroker {
                features: ranges(id),
                ..registration(id)
            }));
        }
        harness
    }

    /// The second broker supports fewer levels.
    fn ranges(id: i32) -> Vec<FeatureRange> {
        let range = |name: &str, max| FeatureRange {
            name: name.to_owned(),
            min: 0,
            max,
        };
        let max = if id == 1 { 2 } else { 1 };
        vec![
            range(NAME, max),
            range("kraft.version", 1),
            range(SHARE_VERSION, 2),
        ]
    }

    fn update(harness: &mut MetadataHarness, name: &str, level: i16, downgrades: bool) -> bool {
        let update = FeatureUpdate {
            level,
            downgrades: Some(downgrades),
        };
        ask(harness, name, update, false)
    }

    fn ask(
        harness: &mut MetadataHarness,
        name: &str,
        update: FeatureUpdate,
        validate_only: bool,
    ) -> bool {
        let update = UpdateFeatures {
            features: [(name.to_owned(), update)].into(),
            validate_only,
        };
        match harness.execute(MetadataInput::UpdateFeatures(update)) {
            MetadataReply::UpdateFeatures(Ok(())) => true,
            MetadataReply::UpdateFeatures(Err(rejected)) => {
                assert_eq!(rejected.code, ErrorCode::InvalidUpdateVersion);
                false
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_level_changes_within_what_all_brokers_support() {
        let mut harness = cluster_with_feature();
        assert!(
            !update(&mut harness, NAME, 2, false),
            "one broker is too old"
        );
        assert!(update(&mut harness, NAME, 1, false));
        assert_eq!(harness.state().feature_level(NAME), 1);
        assert!(update(&mut harness, NAME, 1, false), "it is so already");
        assert!(!update(&mut harness, NAME, 0, false), "not by an upgrade");
        assert!(update(&mut harness, NAME, 0, true));
        assert_eq!(harness.state().feature_level(NAME), 0);
        assert!(!update(&mut harness, NAME, 1, true), "not by a downgrade");
        assert!(!update(&mut harness, NAME, -1, true));
    }

    #[test]
    fn unknown_and_unused_features_cannot_be_changed() {
        let mut harness = cluster_with_feature();
        assert!(!update(&mut harness, "unknown.version", 1, false));
        assert!(!update(&mut harness, "kraft.version", 1, false));
        assert!(update(&mut harness, "kraft.version", 0, false));
        let unknown_type = FeatureUpdate {
            level: 1,
            downgrades: None,
        };
        assert!(!ask(&mut harness, NAME, unknown_type, false));
    }

    #[test]
    fn an_upgraded_cluster_can_enable_share_groups_but_not_disable_them() {
        let mut harness = cluster_with_feature();
        assert!(update(&mut harness, SHARE_VERSION, 2, false));
        assert!(!update(&mut harness, SHARE_VERSION, 0, true));
        assert_eq!(harness.state().feature_level(SHARE_VERSION), 2);
    }

    #[test]
    fn validating_changes_nothing() {
        let mut harness = cluster_with_feature();
        let records = harness.records().len();
        let to_one = FeatureUpdate {
            level: 1,
            downgrades: Some(false),
        };
        assert!(ask(&mut harness, NAME, to_one, true));
        assert_eq!(
            (harness.records().len(), harness.state().feature_level(NAME)),
            (records, 0)
        );
    }
}
