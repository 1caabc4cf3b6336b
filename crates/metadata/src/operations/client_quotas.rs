//! AlterClientQuotas (KIP-546): sets and removes quotas. Each entity is changed or rejected alone. The messages are Kafka's.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ottla_protocol::error::ErrorCode;
use ottla_protocol::extensions::tenants::TenantLimit;
use serde::{Deserialize, Serialize};

use super::MetadataError;
use super::cluster_secret::in_one_batch;
use crate::image::MetadataImage;
use crate::quota::{EntityType, QuotaEntity, QuotaKey, QuotaRate};
use crate::record::{ClientQuotaRecord, ClusterSecret, MetadataRecord};
use crate::tenant::TenantBudget;

/// The parts of an entity as in the request: a type and a name each, `None` for the default.
pub type RequestedEntity = BTreeMap<String, Option<String>>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterClientQuotas {
    pub alterations: Vec<QuotaAlteration>,
    pub validate_only: bool,
    /// Random bytes: the cluster's secret, if it has none yet.
    pub secret: ClusterSecret,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaAlteration {
    pub entity: RequestedEntity,
    /// The new rate by key; `None` removes the quota.
    pub changes: Vec<(String, Option<QuotaRate>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaOutcome {
    pub entity: RequestedEntity,
    pub result: Result<(), MetadataError>,
}

impl AlterClientQuotas {
    /// The records, and the outcome for each entity. `fits` returns whether the records fit in one
    /// batch.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (Vec<MetadataRecord>, Vec<QuotaOutcome>) {
        let mut records = Vec::new();
        let mut outcomes: Vec<QuotaOutcome> = Vec::new();
        let mut budget = TenantBudget::new(image, TenantLimit::Quotas);
        let mut seen = BTreeSet::new();
        for QuotaAlteration { entity, changes } in self.alterations {
            if !seen.insert(entity.clone()) {
                let first = outcomes.iter_mut().find(|one| one.entity == entity);
                let first = first.expect("it was seen");
                first.result = Err(invalid("Ignoring duplicate entity"));
                continue;
            }
            let decided = alter(image, &mut budget, &entity, changes);
            let result = decided.map(|changed| records.extend(changed));
            outcomes.push(QuotaOutcome { entity, result });
        }
        let batch = in_one_batch(records, image, self.secret, fits);
        let mut records = batch.unwrap_or_else(|rejected| {
            let all = outcomes.iter_mut();
            all.for_each(|outcome| outcome.result = Err(rejected.clone()));
            Vec::new()
        });
        if self.validate_only {
            records.clear();
        }
        (records, outcomes)
    }
}

fn alter(
    image: &MetadataImage,
    budget: &mut TenantBudget<'_>,
    requested: &RequestedEntity,
    changes: Vec<(String, Option<QuotaRate>)>,
) -> Result<Vec<MetadataRecord>, MetadataError> {
    let entity = check_entity(requested)?;
    let current = image.client_quotas().quotas(&entity);
    let mut changed = BTreeSet::new();
    let mut records = Vec::new();
    for (name, rate) in changes {
        if !changed.insert(name.clone()) {
            return Err(invalid(format!("Duplicate quota key {name}")));
        }
        let key = match rate {
            Some(rate) => check_rate(&entity, &name, rate)?,
            None => match QuotaKey::from_name(&name) {
                Some(key) => key,
                // There is nothing to remove.
                None => continue,
            },
        };
        if current.and_then(|quotas| quotas.get(&key)) != rate.as_ref() {
            records.push(MetadataRecord::ClientQuota(ClientQuotaRecord {
                entity: entity.clone(),
                key,
                rate,
            }));
        }
    }
    let is_new = current.is_none_or(|it| it.is_empty()) && !records.is_empty();
    if let Some(user) = entity.user().filter(|_| is_new) {
        budget.take_for_user(user)?;
    }
    Ok(records)
}

fn check_entity(requested: &RequestedEntity) -> Result<QuotaEntity, MetadataError> {
    let mut parts = Vec::new();
    for (kind, name) in requested {
        let known = EntityType::from_name(kind)
            .ok_or_else(|| invalid(format!("Unhandled client quota entity type: {kind}")))?;
        if name.as_deref() == Some("") {
            return Err(invalid(format!("Empty {kind} not supported")));
        }
        parts.push((known, name.clone()));
    }
    if parts.is_empty() {
        return Err(invalid("Invalid empty client quota entity"));
    }
    if let Some((_, Some(address))) = parts.iter().find(|(kind, _)| *kind == EntityType::Ip)
        && parts.len() == 1
    {
        // Kafka also takes host names, and looks them up on each broker.
        let address: IpAddr = address
            .parse()
            .map_err(|_| invalid(format!("{address} is not a valid IP address")))?;
        let canonical = address.to_canonical().to_string();
        parts = vec![(EntityType::Ip, Some(canonical))];
    }
    QuotaEntity::from_parts(parts).ok_or_else(|| {
        invalid(
            "Invalid quota entity combination, IP entity should not be combined with User or ClientId",
        )
    })
}

fn check_rate(
    entity: &QuotaEntity,
    name: &str,
    QuotaRate(rate): QuotaRate,
) -> Result<QuotaKey, MetadataError> {
    let is_address = matches!(entity, QuotaEntity::Address(_));
    let key = QuotaKey::from_name(name).filter(|key| key.is_for_addresses() == is_address);
    let key = key.ok_or_else(|| invalid(format!("Invalid configuration key {name}")))?;
    if rate.is_nan() || rate <= 0.0 {
        return Err(invalid(format!("Quota {name} must be greater than 0")));
    }
    let (max, kind) = match key {
        QuotaKey::ProducerByteRate | QuotaKey::ConsumerByteRate => (i64::MAX as f64, "a LONG"),
        QuotaKey::ConnectionCreationRate => (f64::from(i32::MAX), "an INT"),
        QuotaKey::RequestPercentage | QuotaKey::ControllerMutationRate => return Ok(key),
    };
    if rate > max {
        return Err(invalid(format!(
            "Proposed value for {name} is too large for {kind}."
        )));
    }
    if rate.fract() > 1e-6 {
        Err(invalid(format!("{name} cannot be a fractional value.")))
    } else {
        Ok(key)
    }
}

fn invalid(message: impl Into<String>) -> MetadataError {
    MetadataError::new(ErrorCode::InvalidRequest, message)
}

#[cfg(test)]
mod tests;
