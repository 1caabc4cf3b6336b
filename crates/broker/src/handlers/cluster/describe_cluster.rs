//! DescribeCluster: the brokers and the controller, and on request the connections and the traffic of this broker, the ages of
//! unread records, or the schemas.

use std::sync::Arc;

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::schemas::export_for_link;
use ottla_protocol::extensions::connection_report::CONNECTION_REPORT_TAG;
use ottla_protocol::extensions::lag::{AGES_PER_REQUEST_MAX, LAG_AGE_TAG, UnreadOffset};
use ottla_protocol::extensions::links::SCHEMAS_TAG;
use ottla_protocol::extensions::traffic_report::TRAFFIC_REPORT_TAG;
use ottla_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use ottla_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse, StrBytes};
use ottla_protocol::{ErrorCode, Offset};

use super::cluster_view;
use crate::partition_traffic;

/// Endpoint types.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

pub(crate) fn handle(call: RequestContext<'_>, request: DescribeClusterRequest) -> Reply {
    // Version 0 has no endpoint type; it means brokers.
    if request.endpoint_type != BROKERS {
        return Access::open(Open::ToEverybody).now(wrong_endpoints(call, request.endpoint_type));
    }
    let image = call.metadata_image();
    let brokers = cluster_view::brokers(call, &image, request.include_fenced_brokers);
    let controller = cluster_view::controller(call, &brokers);
    let cluster_id = image.cluster_id().unwrap_or_default().to_owned();
    let brokers = brokers.into_iter().map(|broker| {
        DescribeClusterBroker::default()
            .with_broker_id(broker.id)
            .with_host(broker.host)
            .with_port(broker.port)
            .with_rack(broker.rack)
            .with_is_fenced(broker.is_fenced)
    });
    let mut response = DescribeClusterResponse::default()
        .with_cluster_id(StrBytes::from_string(cluster_id))
        .with_controller_id(controller)
        .with_brokers(brokers.collect());
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations =
            if call.may(Operation::Describe, AclResource::Cluster) {
                call.allowed_operations(AclResource::Cluster)
            } else {
                0
            };
    }
    for tag in [CONNECTION_REPORT_TAG, TRAFFIC_REPORT_TAG] {
        if !request.unknown_tagged_fields.contains_key(&tag) {
            continue;
        }
        if !call.is_authorized(Operation::Describe, AclResource::Cluster) {
            response.error_code = ErrorCode::ClusterAuthorizationFailed.code();
            break;
        }
        let report = match tag {
            TRAFFIC_REPORT_TAG => serde_json::to_vec(&partition_traffic::report(call.broker)),
            _ => serde_json::to_vec(&call.broker.metrics.connections.report()),
        };
        let report = report.expect("a report is made of texts and numbers");
        response.unknown_tagged_fields.insert(tag, report.into());
    }
    if let Some(json) = request.unknown_tagged_fields.get(&LAG_AGE_TAG) {
        return with_ages(call, response, json);
    }
    let Some(known) = request.unknown_tagged_fields.get(&SCHEMAS_TAG) else {
        return Access::open(Open::ToEverybody).now(response);
    };
    let known = serde_json::from_slice(known).ok();
    let exporting = export_for_link(Arc::clone(call.broker), Arc::clone(call.peer), known);
    // The export checks the permissions on the subjects.
    Access::open(Open::ToEverybody).later(async move {
        match Box::pin(exporting).await {
            Ok(json) => response.with_unknown_tagged_field(SCHEMAS_TAG, json.into()),
            Err(code) => response.with_error_code(code.code()),
        }
    })
}

/// An offset of a topic that the client may not read gets no age.
fn with_ages(call: RequestContext<'_>, response: DescribeClusterResponse, json: &[u8]) -> Reply {
    let access = Access::open(Open::ToEverybody);
    let asked = serde_json::from_slice::<Vec<UnreadOffset>>(json).ok();
    let Some(asked) = asked.filter(|it| it.len() <= AGES_PER_REQUEST_MAX) else {
        return access.now(response.with_error_code(ErrorCode::InvalidRequest.code()));
    };
    let image = call.metadata_image();
    let unread = Vec::from_iter(asked.iter().map(|it| {
        let topic = image
            .topic(&it.topic)
            .filter(|_| it.offset >= Offset::ZERO)?;
        let may_read = call.may(Operation::Read, AclResource::Topic(&topic.name));
        may_read.then_some(((topic.id, it.partition), it.offset))
    }));
    let meter = Arc::clone(&call.broker.groups.lag_meter);
    access.later(async move {
        let ages = serde_json::to_vec(&Box::pin(meter.ages(unread)).await);
        response.with_unknown_tagged_field(LAG_AGE_TAG, ages.expect("they are numbers").into())
    })
}

fn wrong_endpoints(call: RequestContext<'_>, asked: i8) -> DescribeClusterResponse {
    let (code, message) = match asked {
        CONTROLLERS => (
            ErrorCode::MismatchedEndpointType,
            "the request is for a controller endpoint, but was sent to a broker endpoint: use \
             bootstrap.servers instead of bootstrap.controllers"
                .to_owned(),
        ),
        other => (
            ErrorCode::UnsupportedEndpointType,
            format!("unsupported endpoint type {other}"),
        ),
    };
    let code = if call.version() == 0 {
        ErrorCode::InvalidRequest
    } else {
        code
    };
    DescribeClusterResponse::default()
        .with_error_code(code.code())
        .with_error_message(Some(StrBytes::from_string(message)))
}
