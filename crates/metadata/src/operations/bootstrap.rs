//! Bootstrapping a cluster: sets its id, its feature levels and its first user, once. A copy of a cluster gets its new id
//! in the same way.

use ottla_protocol::Offset;
use ottla_protocol::error::ErrorCode;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::cluster_secret::secret_record;
use super::recovery::records_of_copy;
use super::{MetadataError, ScramUpsertion};
use crate::acl::{
    ANY_NAME, AclEntry, AclHost, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType,
};
use crate::image::MetadataImage;
use crate::record::{
    AccessControlEntryRecord, ClusterRecord, ClusterSecret, FeatureLevelRecord, MetadataRecord,
};

/// Sets the id of a new cluster. Repeating it with the same id changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapCluster {
    /// The cluster id, which the log directories already have.
    pub cluster_id: String,
    /// The initial feature levels.
    pub features: Vec<(String, i16)>,
    /// The user that a new cluster begins with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<FoundingUser>,
    /// The id that the log directory had before `ottla recover copy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copied_from: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundingUser {
    /// The user's password for each mechanism.
    pub credentials: Vec<ScramUpsertion>,
    /// Random bytes: the cluster's secret.
    pub secret: ClusterSecret,
}

impl BootstrapCluster {
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        next_offset: Offset,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        match image.cluster_id() {
            Some(known) if known == self.cluster_id => Ok(Vec::new()),
            Some(known) if Some(known) == self.copied_from.as_deref() => {
                Ok(records_of_copy(image, self.cluster_id, next_offset))
            }
            Some(known) => Err(MetadataError::new(
                ErrorCode::InconsistentClusterId,
                format!(
                    "cluster ID mismatch: this cluster has ID {known}, but the request has ID {}",
                    self.cluster_id
                ),
            )),
            None => {
                let cluster_id = Some(self.cluster_id);
                let cluster = MetadataRecord::Cluster(ClusterRecord {
                    cluster_id,
                    next_group_id: None,
                });
                let features = self.features.into_iter().map(|(name, level)| {
                    MetadataRecord::FeatureLevel(FeatureLevelRecord { name, level })
                });
                let mut records: Vec<_> = std::iter::once(cluster).chain(features).collect();
                if let Some(user) = self.user {
                    records.extend(secret_record(image, user.secret));
                    let name = user.credentials.first().map(|one| one.user.clone());
                    records.extend(name.into_iter().flat_map(administrator_acls));
                    for credential in user.credentials {
                        records.push(credential.decide()?);
                    }
                }
                Ok(records)
            }
        }
    }
}

/// Whether an ACL is one of those that a new cluster's first user begins with.
pub fn is_founding_acl(id: Uuid) -> bool {
    (1..=ResourceType::ALL.len() as u128).contains(&id.as_u128())
}

/// Allows a user everything, so that a cluster with an authorizer has somebody who can create the other ACLs.
fn administrator_acls(user: String) -> impl Iterator<Item = MetadataRecord> {
    let acls = ResourceType::ALL.iter().zip(1..);
    acls.map(move |(&resource_type, id)| {
        let resource_name = match resource_type {
            ResourceType::Cluster => CLUSTER_NAME,
            _ => ANY_NAME,
        };
        let acl = AclEntry {
            resource_type,
            pattern_type: PatternType::Literal,
            resource_name: resource_name.to_owned(),
            principal: format!("User:{user}"),
            host: AclHost::new("*"),
            operation: Operation::All,
            permission: Permission::Allow,
        };
        // There are no other ACLs yet.
        let id = Uuid::from_u128(id);
        MetadataRecord::AccessControlEntry(AccessControlEntryRecord { id, acl })
    })
}

#[cfg(test)]
mod tests {
    use ottla_statemachine::RunnerLimits;
    use ottla_statemachine::harness::StateMachineHarness;

    use super::*;
    use crate::image::ScramCredential;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::testing::*;

    #[test]
    fn a_cluster_is_bootstrapped_once_and_repeating_it_changes_nothing() {
        let mut harness: MetadataHarness = StateMachineHarness::new(
            MetadataImage::default(),
            RunnerLimits::default(),
            Clone::clone,
        );
        let found = |id: &str| {
            let features = vec![("metadata.version".into(), 33)];
            MetadataInput::BootstrapCluster(BootstrapCluster {
                cluster_id: id.into(),
                features,
                user: None,
                copied_from: None,
            })
        };
        assert_eq!(
            harness.execute(found(CLUSTER)),
            MetadataReply::BootstrapCluster(Ok(()))
        );
        assert_eq!(harness.state().cluster_id(), Some(CLUSTER));
        assert_eq!(harness.state().feature_level("metadata.version"), 33);
        let before = harness.records().len();
        assert_eq!(
            harness.execute(found(CLUSTER)),
            MetadataReply::BootstrapCluster(Ok(()))
        );
        let MetadataReply::BootstrapCluster(other) = harness.execute(found("other")) else {
            panic!()
        };
        assert_error_code(other, ErrorCode::InconsistentClusterId);
        assert_eq!(harness.records().len(), before);
    }

    #[test]
    fn a_new_cluster_has_its_first_user_from_its_first_batch_on() {
        let mut harness: MetadataHarness = StateMachineHarness::new(
            MetadataImage::default(),
            RunnerLimits::default(),
            Clone::clone,
        );
        let found = |user: &str| {
            let credential = ScramCredential {
                salt: vec![1],
                stored_key: vec![2],
                server_key: vec![3],
                iterations: 4096,
            };
            let credentials = [1, 2].map(|mechanism| ScramUpsertion {
                user: user.into(),
                mechanism,
                credential: credential.clone(),
            });
            MetadataInput::BootstrapCluster(BootstrapCluster {
                cluster_id: CLUSTER.into(),
                features: Vec::new(),
                user: Some(FoundingUser {
                    credentials: credentials.into(),
                    secret: ClusterSecret([5; 32]),
                }),
                copied_from: None,
            })
        };
        for user in ["admin", "late"] {
            let reply = harness.execute(found(user));
            assert_eq!(reply, MetadataReply::BootstrapCluster(Ok(())));
        }
        let users: Vec<_> = harness.state().scram_users().collect();
        assert!(
            matches!(users[..], [("admin", user)] if user.len() == 2),
            "{users:?}"
        );
        assert_eq!(
            harness.state().cluster_secret(),
            Some(&ClusterSecret([5; 32]))
        );
        let acls = harness.state().acls().map(|(_, acl)| &acl.principal);
        assert_eq!(acls.collect::<Vec<_>>(), ["User:admin"; 6]);
    }
}
