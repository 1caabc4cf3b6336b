//! The cluster's secret: written once, by the first operation that may.

use serde::{Deserialize, Serialize};

use super::MetadataError;
use super::partition_plan::too_large;
use crate::image::MetadataImage;
use crate::record::{ClusterSecret, ClusterSecretRecord, MetadataRecord};

/// Gives the cluster its secret, unless it has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateClusterSecret {
    /// Random bytes.
    pub secret: ClusterSecret,
}

impl CreateClusterSecret {
    pub(crate) fn decide(self, image: &MetadataImage) -> Option<MetadataRecord> {
        secret_record(image, self.secret)
    }
}

/// The record, if the cluster has no secret yet. It comes before the first user, token, ACL or quota.
pub(super) fn secret_record(
    image: &MetadataImage,
    secret: ClusterSecret,
) -> Option<MetadataRecord> {
    let is_missing = image.cluster_secret().is_none();
    is_missing.then_some(MetadataRecord::ClusterSecret(ClusterSecretRecord {
        secret,
    }))
}

/// The records of a request, after the cluster's secret if it has none yet. `fits` returns whether they fit in one batch.
pub(super) fn in_one_batch(
    records: Vec<MetadataRecord>,
    image: &MetadataImage,
    secret: ClusterSecret,
    fits: impl Fn(&[MetadataRecord]) -> bool,
) -> Result<Vec<MetadataRecord>, MetadataError> {
    if records.is_empty() {
        return Ok(records);
    }
    let secret = secret_record(image, secret);
    let records: Vec<MetadataRecord> = secret.into_iter().chain(records).collect();
    if fits(&records) {
        Ok(records)
    } else {
        Err(too_large(
            "the request is too large: split it into smaller ones",
        ))
    }
}
