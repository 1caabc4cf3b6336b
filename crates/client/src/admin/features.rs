//! The features of a cluster (KIP-584): what its brokers do only once all of them can.

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::update_features_request::FeatureUpdateKey;
use ottla_protocol::messages::{ApiVersionsRequest, UpdateFeaturesRequest};

use super::Admin;
use crate::error::ClientError;
use crate::wire::str_bytes;

const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ClusterFeature {
    pub name: String,
    /// The finalized level; 0 is off.
    pub level: i16,
    /// The lowest and highest level that the broker supports that was asked.
    pub supported: (i16, i16),
}

impl Admin<'_> {
    /// The features that some broker supports, sorted by name.
    pub async fn describe_features(&self) -> Result<Vec<ClusterFeature>, ClientError> {
        let build = |_| ApiVersionsRequest {
            client_software_name: str_bytes(env!("CARGO_PKG_NAME")),
            client_software_version: str_bytes(env!("CARGO_PKG_VERSION")),
            ..ApiVersionsRequest::default()
        };
        let response = self
            .client
            .retry(|_| self.client.send_to_any_node(build))
            .await?;
        check("the cluster's features", response.error_code, None)?;
        let features = response.supported_features.iter().map(|feature| {
            let finalized = response
                .finalized_features
                .iter()
                .find(|it| it.name == feature.name);
            ClusterFeature {
                name: feature.name.to_string(),
                level: finalized.map_or(0, |it| it.max_version_level),
                supported: (feature.min_version, feature.max_version),
            }
        });
        let mut features: Vec<_> = features.collect();
        features.sort_by(|one, next| one.name.cmp(&next.name));
        Ok(features)
    }

    /// Finalizes a level, which every registered broker has to support; `validate_only` only checks that.
    pub async fn set_feature(
        &self,
        name: &str,
        level: i16,
        is_downgrade: bool,
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let build = |_| {
            let update = FeatureUpdateKey::default()
                .with_feature(str_bytes(name))
                .with_max_version_level(level)
                .with_upgrade_type(if is_downgrade {
                    SAFE_DOWNGRADE
                } else {
                    UPGRADE
                });
            UpdateFeaturesRequest::default()
                .with_timeout_ms(self.broker_timeout_ms())
                .with_validate_only(validate_only)
                .with_feature_updates(vec![update])
        };
        let subject = &format!("feature {name}");
        let attempt = |_| async move {
            let response = self.client.send_to_controller(build).await?;
            check(
                subject,
                response.error_code,
                response.error_message.as_deref(),
            )?;
            let mut results = response.results.iter();
            results.try_for_each(|it| check(subject, it.error_code, it.error_message.as_deref()))
        };
        self.client.retry(attempt).await
    }
}

fn check(subject: &str, error_code: i16, detail: Option<&str>) -> Result<(), ClientError> {
    match ErrorCode::from_code(error_code) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::rejected(subject, code, detail)),
    }
}
