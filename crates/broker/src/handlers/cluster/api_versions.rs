//! ApiVersions: the supported APIs, versions and features. It is a client's first request.
//!
//! Unsupported versions of it never get here: the network layer answers them. From version 5 on,
//! clients send the ids of the cluster and broker that they expect; if these do not match, the
//! client is told to rebootstrap.

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::MetadataImage;
use ottla_network::server::{HandlerReply, ResponseAction};
use ottla_protocol::ErrorCode;
use ottla_protocol::api::SERVED;
use ottla_protocol::messages::api_versions_response::{
    self, ApiVersion, FinalizedFeatureKey, SupportedFeatureKey,
};
use ottla_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse, StrBytes};
use ottla_protocol::request::Request;

use crate::features::SUPPORTED_FEATURES;

/// First version with the client's software name.
const FIRST_WITH_SOFTWARE: i16 = 3;
/// First version that can express a feature whose minimum level is 0.
const FIRST_WITH_LEVEL_ZERO: i16 = 4;
/// First version with the cluster and broker that the client expects.
const FIRST_WITH_DESTINATION: i16 = 5;

pub(crate) fn handle(call: RequestContext<'_>, request: ApiVersionsRequest) -> Reply {
    let image = call.metadata_image();
    let response = match check(call, &image, &request) {
        Ok(()) => {
            if call.version() >= FIRST_WITH_SOFTWARE {
                call.peer.software.set(
                    &request.client_software_name,
                    &request.client_software_version,
                );
            }
            served(call, &image)
        }
        Err(code) => {
            api_versions_response::ApiVersionsResponse::default().with_error_code(code.code())
        }
    };
    Access::open(Open::ToEverybody).now(ApiVersionsResponse(response))
}

/// For the listener of a standby. A Java client bootstraps again only if it is told to, or if all brokers fail at the same
/// moment. It can be told to if it names the broker that it expects (KIP-1242).
pub(crate) fn turn_away(request: &Request) -> HandlerReply {
    match request {
        Request::ApiVersions(request) if request.cluster_id.is_some() => {
            HandlerReply::now(ApiVersionsResponse(
                api_versions_response::ApiVersionsResponse::default()
                    .with_error_code(ErrorCode::RebootstrapRequired.code()),
            ))
        }
        _ => HandlerReply::Now(ResponseAction::CloseConnection),
    }
}

fn check(
    call: RequestContext<'_>,
    image: &MetadataImage,
    request: &ApiVersionsRequest,
) -> Result<(), ErrorCode> {
    let version = call.version();
    let (cluster, node) = (request.cluster_id.as_deref(), request.node_id);
    if version >= FIRST_WITH_DESTINATION && cluster.is_some() != (node != -1) {
        return Err(ErrorCode::InvalidRequest);
    }
    let names = [
        &request.client_software_name,
        &request.client_software_version,
    ];
    if version >= FIRST_WITH_SOFTWARE && !names.into_iter().all(|name| is_software_name(name)) {
        return Err(ErrorCode::InvalidRequest);
    }
    let is_other_broker = cluster.is_some_and(|cluster| image.cluster_id() != Some(cluster))
        || (node != -1 && node != call.broker.node_id.0);
    if version >= FIRST_WITH_DESTINATION && is_other_broker {
        return Err(ErrorCode::RebootstrapRequired);
    }
    Ok(())
}

/// Letters, digits, dots and dashes; the first and the last character must be a letter or digit.
fn is_software_name(name: &str) -> bool {
    let within = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'.' || byte == b'-';
    let ends = [name.bytes().next(), name.bytes().next_back()];
    name.bytes().all(within)
        && ends
            .into_iter()
            .all(|end| end.is_some_and(|byte| byte.is_ascii_alphanumeric()))
}

fn served(
    call: RequestContext<'_>,
    image: &MetadataImage,
) -> api_versions_response::ApiVersionsResponse {
    let apis = SERVED.iter().map(|api| {
        ApiVersion::default()
            .with_api_key(api.key.code())
            .with_min_version(api.advertised_min)
            .with_max_version(api.max)
    });
    let response =
        api_versions_response::ApiVersionsResponse::default().with_api_keys(apis.collect());
    if call.version() < FIRST_WITH_SOFTWARE {
        return response;
    }
    // Older clients cannot parse a minimum level of 0.
    let shown = SUPPORTED_FEATURES
        .iter()
        .filter(|feature| feature.min > 0 || call.version() >= FIRST_WITH_LEVEL_ZERO);
    let supported = shown.map(|feature| {
        SupportedFeatureKey::default()
            .with_name(StrBytes::from_static_str(feature.name))
            .with_min_version(feature.min)
            .with_max_version(feature.max)
    });
    let finalized = image
        .features()
        .filter(|&(_, level)| level != 0)
        .map(|(name, level)| {
            FinalizedFeatureKey::default()
                .with_name(StrBytes::from_string(name.to_owned()))
                .with_min_version_level(level)
                .with_max_version_level(level)
        });
    response
        .with_supported_features(supported.collect())
        .with_finalized_features(finalized.collect())
        .with_finalized_features_epoch(call.broker.metadata_cache.end_offset().0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn software_names_are_validated_as_in_kafka() {
        for good in ["a", "librdkafka", "apache-kafka-java", "4.4.0", "v1.2-rc.1"] {
            assert!(is_software_name(good), "{good}");
        }
        for bad in ["", "-a", "a-", ".", "a b", "a_b", "ä"] {
            assert!(!is_software_name(bad), "{bad}");
        }
    }
}
