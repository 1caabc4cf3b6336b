//! CreateAcls and DeleteAcls. As in Kafka, an ACL that is there already is created with success and writes nothing.

use std::collections::BTreeSet;

use ottla_protocol::error::ErrorCode;
use ottla_protocol::extensions::tenants::TenantLimit;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::MetadataError;
use super::cluster_secret::in_one_batch;
use super::partition_plan::too_large;
use crate::acl::{AclEntry, AclFilter};
use crate::image::MetadataImage;
use crate::record::{
    AccessControlEntryRecord, ClusterSecret, MetadataRecord, RemoveAccessControlEntryRecord,
};
use crate::tenant::{TenantBudget, TenantScope};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateAcls {
    /// Each with a random id.
    pub acls: Vec<(Uuid, AclEntry)>,
    /// Random bytes: the cluster's secret, if it has none yet.
    pub secret: ClusterSecret,
}

/// Deletes what fits any of the filters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteAcls {
    pub filters: Vec<AclFilter>,
    /// For the admin of tenants, the filters match only what it may manage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<TenantScope>,
}

impl CreateAcls {
    /// The records, and the outcome of each ACL. `fits` returns whether the records fit in one batch.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (Vec<MetadataRecord>, Vec<Result<(), MetadataError>>) {
        let mut records = Vec::new();
        let mut new = BTreeSet::new();
        let mut budget = TenantBudget::new(image, TenantLimit::Acls);
        let mut outcomes = Vec::new();
        for (id, acl) in self.acls {
            let is_new = image.acl_id(&acl).is_none() && !new.contains(&acl);
            let mut outcome = check(&acl);
            if outcome.is_ok() && is_new {
                outcome = budget.take(acl.resource_type, &acl.resource_name, 1);
            }
            if outcome.is_ok() && is_new {
                new.insert(acl.clone());
                let record = AccessControlEntryRecord { id, acl };
                records.push(MetadataRecord::AccessControlEntry(record));
            }
            outcomes.push(outcome);
        }
        let batch = in_one_batch(records, image, self.secret, fits);
        let records = batch.unwrap_or_else(|rejected| {
            outcomes.fill(Err(rejected));
            Vec::new()
        });
        (records, outcomes)
    }
}

impl DeleteAcls {
    /// The records, and what each filter deletes.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (
        Vec<MetadataRecord>,
        Result<Vec<Vec<AclEntry>>, MetadataError>,
    ) {
        let mut deleted = BTreeSet::new();
        let mut outcomes = Vec::new();
        let managed = self.scope.as_ref().map(|it| it.in_image(image));
        let is_managed = |acl| managed.as_ref().is_none_or(|it| it.check_acl(acl).is_ok());
        for filter in self.filters {
            let fitting: Vec<_> = image
                .acls()
                .filter(|(_, acl)| filter.fits(acl) && is_managed(*acl))
                .collect();
            deleted.extend(fitting.iter().map(|(id, _)| *id));
            outcomes.push(fitting.into_iter().map(|(_, acl)| acl.clone()).collect());
        }
        let remove =
            |id| MetadataRecord::RemoveAccessControlEntry(RemoveAccessControlEntryRecord { id });
        let records: Vec<_> = deleted.into_iter().map(remove).collect();
        if fits(&records) {
            (records, Ok(outcomes))
        } else {
            (
                Vec::new(),
                Err(too_large(
                    "the filters match too many ACLs to delete in one request: use narrower filters",
                )),
            )
        }
    }
}

/// The messages are Kafka's.
fn check(acl: &AclEntry) -> Result<(), MetadataError> {
    let invalid = |message: String| Err(MetadataError::new(ErrorCode::InvalidRequest, message));
    if acl.resource_name.is_empty() {
        return invalid("Resource name should not be empty".to_owned());
    }
    if !acl.principal.contains(':') {
        return invalid(format!(
            "Could not parse principal from `{}` (no colon is present separating the principal type from the principal name)",
            acl.principal
        ));
    }
    if acl.host.is_bad_network() {
        return invalid(format!(
            "Invalid host {}: not a valid network in CIDR notation",
            acl.host
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
