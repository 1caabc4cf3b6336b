//! AlterUserScramCredentials (KIP-554): sets and deletes the passwords of users.
//!
//! Each user is changed or rejected alone, and can occur only once in a request, as in Kafka. The
//! controller never gets a password: the broker that has the request derives the keys.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::error::ErrorCode;
use ottla_protocol::extensions::tenants::TenantLimit;
use serde::{Deserialize, Serialize};

use super::MetadataError;
use super::cluster_secret::in_one_batch;
use crate::image::{MetadataImage, ScramCredential};
use crate::record::{
    ClusterSecret, MetadataRecord, RemoveDelegationTokenRecord, RemoveUserScramCredentialRecord,
    UserScramCredentialRecord,
};
use crate::tenant::TenantBudget;

/// Kafka's codes of SCRAM-SHA-256 and SCRAM-SHA-512.
const MECHANISMS: std::ops::RangeInclusive<i8> = 1..=2;
/// Kafka's limits.
const ITERATIONS_MIN: i32 = 4096;
const ITERATIONS_MAX: i32 = 16_384;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterScramUsers {
    pub deletions: Vec<ScramDeletion>,
    pub upsertions: Vec<ScramUpsertion>,
    /// Random bytes: the cluster's secret, if it has none yet.
    pub secret: ClusterSecret,
}

/// Deletes a user's password for one mechanism.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramDeletion {
    pub user: String,
    /// Kafka's code.
    pub mechanism: i8,
}

/// Sets a user's password for one mechanism.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramUpsertion {
    pub user: String,
    /// Kafka's code.
    pub mechanism: i8,
    /// Without keys if none can be derived, as for an unknown mechanism; it is rejected then.
    pub credential: ScramCredential,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramUserOutcome {
    pub user: String,
    pub result: Result<(), MetadataError>,
}

impl AlterScramUsers {
    /// The records, and the outcome for each user, ordered by name. `fits` returns whether the
    /// records fit in one batch.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (Vec<MetadataRecord>, Vec<ScramUserOutcome>) {
        let mut users: BTreeMap<String, Result<MetadataRecord, MetadataError>> = BTreeMap::new();
        let mut change = |user: String, decided: Result<MetadataRecord, MetadataError>| {
            match users.entry(user) {
                Entry::Vacant(first) => _ = first.insert(decided),
                // The first error of a user stays.
                Entry::Occupied(mut earlier) if earlier.get().is_ok() => {
                    *earlier.get_mut() = Err(MetadataError::new(
                        ErrorCode::DuplicateResource,
                        "A user credential cannot be altered twice in the same request",
                    ));
                }
                Entry::Occupied(_) => {}
            }
        };
        for deletion in self.deletions {
            change(deletion.user.clone(), deletion.decide(image));
        }
        for upsertion in self.upsertions {
            change(upsertion.user.clone(), upsertion.decide());
        }
        let (mut records, mut outcomes) = (Vec::new(), Vec::new());
        let mut budget = TenantBudget::new(image, TenantLimit::Users);
        for (user, mut decided) in users {
            if decided.is_ok() && image.scram_user(&user).is_none() {
                decided = budget.take_for_user(&user).and(decided);
            }
            let result = decided.map(|record| records.push(record));
            outcomes.push(ScramUserOutcome { user, result });
        }
        records.extend(tokens_of_deleted_users(image, &records));
        let batch = in_one_batch(records, image, self.secret, fits);
        let records = batch.unwrap_or_else(|rejected| {
            let all = outcomes.iter_mut();
            all.for_each(|outcome| outcome.result = Err(rejected.clone()));
            Vec::new()
        });
        (records, outcomes)
    }
}

/// Removes the delegation tokens that a user owns or has requested, if these records delete the user's last password.
fn tokens_of_deleted_users(
    image: &MetadataImage,
    records: &[MetadataRecord],
) -> Vec<MetadataRecord> {
    let deleted = records.iter().filter_map(|record| match record {
        MetadataRecord::RemoveUserScramCredential(removal) => Some(&*removal.name),
        _ => None,
    });
    let is_last = |name: &&str| image.scram_user(name).is_some_and(|it| it.len() == 1);
    let deleted: BTreeSet<String> = deleted
        .filter(is_last)
        .map(|name| format!("User:{name}"))
        .collect();
    let tokens = image.delegation_tokens();
    let revoked =
        tokens.filter(|(_, it)| deleted.contains(&it.owner) || deleted.contains(&it.requester));
    let removal = |id: &str| {
        MetadataRecord::RemoveDelegationToken(RemoveDelegationTokenRecord { id: id.to_owned() })
    };
    revoked.map(|(id, _)| removal(id)).collect()
}

impl ScramDeletion {
    fn decide(self, image: &MetadataImage) -> Result<MetadataRecord, MetadataError> {
        check_user_and_mechanism(&self.user, self.mechanism)?;
        if image.scram_credential(&self.user, self.mechanism).is_none() {
            return Err(MetadataError::new(
                ErrorCode::ResourceNotFound,
                "Attempt to delete a user credential that does not exist",
            ));
        }
        Ok(MetadataRecord::RemoveUserScramCredential(
            RemoveUserScramCredentialRecord {
                name: self.user,
                mechanism: self.mechanism,
            },
        ))
    }
}

impl ScramUpsertion {
    pub(super) fn decide(self) -> Result<MetadataRecord, MetadataError> {
        check_user_and_mechanism(&self.user, self.mechanism)?;
        if self.credential.iterations < ITERATIONS_MIN {
            return Err(unacceptable("Too few iterations"));
        }
        if self.credential.iterations > ITERATIONS_MAX {
            return Err(unacceptable("Too many iterations"));
        }
        if self.credential.stored_key.is_empty() || self.credential.server_key.is_empty() {
            return Err(unacceptable("The salted password must not be empty"));
        }
        Ok(MetadataRecord::UserScramCredential(
            UserScramCredentialRecord {
                name: self.user,
                mechanism: self.mechanism,
                credential: self.credential,
            },
        ))
    }
}

// The messages are Kafka's.

fn check_user_and_mechanism(user: &str, mechanism: i8) -> Result<(), MetadataError> {
    if user.is_empty() {
        return Err(unacceptable("Username must not be empty"));
    }
    if !MECHANISMS.contains(&mechanism) {
        return Err(MetadataError::new(
            ErrorCode::UnsupportedSaslMechanism,
            "Unknown SCRAM mechanism",
        ));
    }
    Ok(())
}

fn unacceptable(message: &str) -> MetadataError {
    MetadataError::new(ErrorCode::UnacceptableCredential, message)
}

#[cfg(test)]
mod tests;
