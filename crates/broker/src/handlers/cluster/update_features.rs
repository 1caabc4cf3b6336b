//! UpdateFeatures: changes the finalized levels of features.

use std::time::Duration;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_metadata::operations::{FeatureUpdate, MetadataError, UpdateFeatures};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::update_features_request::FeatureUpdateKey;
use ottla_protocol::messages::update_features_response::UpdatableFeatureResult;
use ottla_protocol::messages::{StrBytes, UpdateFeaturesRequest, UpdateFeaturesResponse};
use tokio::time::timeout;

/// First version without a result for each feature.
const FIRST_WITHOUT_RESULTS: i16 = 2;
/// Kafka's codes of upgrade types (`FeatureUpdate.UpgradeType`).
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

pub(crate) fn handle(call: RequestContext<'_>, request: UpdateFeaturesRequest) -> Reply {
    let version = call.version();
    let (access, allowed) = call.authorize(Operation::Alter, AclResource::Cluster);
    if !allowed {
        let code = ErrorCode::ClusterAuthorizationFailed;
        return access.now(rejection(MetadataError::from_code(code)));
    }
    let names: Vec<StrBytes> = request
        .feature_updates
        .iter()
        .map(|update| update.feature.clone())
        .collect();
    let features = request.feature_updates.iter();
    let features = features.map(|one| (one.feature.to_string(), update(one)));
    let time_limit = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let metadata = call.broker.metadata.for_request_within(time_limit);
    let changed = metadata.update_features(UpdateFeatures {
        features: features.collect(),
        validate_only: request.validate_only,
    });
    access.later(async move {
        match timeout(time_limit, changed).await {
            Ok(Ok(Ok(()))) if version < FIRST_WITHOUT_RESULTS => {
                let results = names
                    .into_iter()
                    .map(|name| UpdatableFeatureResult::default().with_feature(name));
                done().with_results(results.collect())
            }
            Ok(Ok(Ok(()))) => done(),
            Ok(Ok(Err(rejected))) => rejection(rejected),
            Ok(Err(code)) => rejection(MetadataError::from_code(code)),
            Err(_elapsed) => rejection(MetadataError::from_code(ErrorCode::RequestTimedOut)),
        }
    })
}

fn update(one: &FeatureUpdateKey) -> FeatureUpdate {
    // Version 0 has no type, and no controller of Kafka reads its `AllowDowngrade`: it is decoded as `UPGRADE`.
    let downgrades = match one.upgrade_type {
        UPGRADE => Some(false),
        SAFE_DOWNGRADE | UNSAFE_DOWNGRADE => Some(true),
        _ => None,
    };
    FeatureUpdate {
        level: one.max_version_level,
        downgrades,
    }
}

fn done() -> UpdateFeaturesResponse {
    UpdateFeaturesResponse::default().with_error_message(None)
}

fn rejection(rejected: MetadataError) -> UpdateFeaturesResponse {
    UpdateFeaturesResponse::default()
        .with_error_code(rejected.code.code())
        .with_error_message(Some(StrBytes::from_string(rejected.message)))
}
