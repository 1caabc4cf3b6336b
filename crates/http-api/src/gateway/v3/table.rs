//! The paths of version 3.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::routing::{MethodFilter, on};
use futures::FutureExt;

use super::resource::cluster_id;
use super::{cluster, configs, groups, stream, topics};
use crate::gateway::call::GatewayCall;
use crate::gateway::error::{GatewayErrorCode, GatewayResult};
use crate::gateway::table::{GatewayHandler, by, serve};
use crate::registry::shown;

const GET: MethodFilter = MethodFilter::GET;
const POST: MethodFilter = MethodFilter::POST;
const PUT: MethodFilter = MethodFilter::PUT;
const PATCH: MethodFilter = MethodFilter::PATCH;
const DELETE: MethodFilter = MethodFilter::DELETE;

const CLUSTER: &str = "/v3/clusters/{cluster}";
/// This path reads its body while it responds.
const RECORDS: &str = "/v3/clusters/{cluster}/topics/{topic}/records";

/// Below [`CLUSTER`].
#[rustfmt::skip]
const PATHS: &[(MethodFilter, &str, GatewayHandler)] = &[
    (GET, "", by!(cluster::get)),
    (GET, "/brokers", by!(cluster::brokers)),
    (GET, "/brokers/{broker}", by!(cluster::broker)),
    (GET, "/topics", by!(topics::list)),
    (POST, "/topics", by!(topics::create)),
    (GET, "/topics/{topic}", by!(topics::get)),
    (PATCH, "/topics/{topic}", by!(topics::add_partitions)),
    (DELETE, "/topics/{topic}", by!(topics::delete)),
    (GET, "/topics/{topic}/partitions", by!(topics::partitions)),
    (GET, "/topics/{topic}/partitions/{partition}", by!(topics::partition)),
    (GET, "/consumer-groups", by!(groups::list)),
    (GET, "/consumer-groups/{group}", by!(groups::get)),
    (GET, "/consumer-groups/{group}/consumers", by!(groups::consumers)),
    (GET, "/consumer-groups/{group}/lag-summary", by!(groups::lag_summary)),
    (GET, "/consumer-groups/{group}/lags", by!(groups::lags)),
    (GET, "/consumer-groups/{group}/lags/{topic}/partitions/{partition}", by!(groups::lag)),
];

const CONFIG_LISTS: [&str; 3] = [
    "/topics/{topic}/configs",
    "/brokers/{broker}/configs",
    "/broker-configs",
];

/// After each of [`CONFIG_LISTS`].
const PATHS_OF_CONFIGS: &[(MethodFilter, &str, GatewayHandler)] = &[
    (GET, "", by!(configs::list)),
    (POST, ":alter", by!(configs::alter)),
    (GET, "/{config}", by!(configs::get)),
    (PUT, "/{config}", by!(configs::set)),
    (DELETE, "/{config}", by!(configs::reset)),
];

fn paths() -> impl Iterator<Item = (MethodFilter, String, GatewayHandler)> {
    let own = PATHS.iter().map(|it| ("", it));
    let of_configs = CONFIG_LISTS
        .into_iter()
        .flat_map(|list| PATHS_OF_CONFIGS.iter().map(move |it| (list, it)));
    let all = own
        .chain(of_configs)
        .map(|(list, it)| (it.0, [CLUSTER, list, it.1].concat(), it.2));
    let list: GatewayHandler = by!(cluster::list);
    all.chain([(GET, "/v3/clusters".to_owned(), list)])
}

#[cfg(test)]
pub(in crate::gateway) fn routes() -> impl Iterator<Item = (MethodFilter, String)> {
    paths()
        .map(|it| (it.0, it.1))
        .chain([(POST, RECORDS.to_owned())])
}

pub(in crate::gateway) fn router() -> Router {
    let producing = |mut request: Request| {
        let body = std::mem::take(request.body_mut());
        serve(request, &[], |call| {
            in_cluster(call, |call| stream::produce(call, body))
        })
    };
    paths().fold(
        Router::new().route(RECORDS, on(POST, producing)),
        |router, (method, path, handler)| {
            let serving =
                move |request: Request| serve(request, &[], move |call| in_cluster(call, handler));
            router.route(&path, on(method, serving))
        },
    )
}

/// Checks the ID of the cluster, and gives errors the codes of this version.
async fn in_cluster<F: Future<Output = GatewayResult>>(
    call: Arc<GatewayCall>,
    handler: impl FnOnce(Arc<GatewayCall>) -> F,
) -> GatewayResult {
    let named = call.segment("cluster");
    if !named.is_empty() && named != cluster_id(&call) {
        let message = format!(
            "Cluster {} cannot be found. GET /v3/clusters returns the ID of this cluster.",
            shown(named)
        );
        return Err(GatewayErrorCode::NotFound.because(message));
    }
    handler(call)
        .await
        .map_err(super::resource::with_code_of_version_3)
}
