//! The paths of the gateway.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::routing::{MethodFilter, on};
use futures::FutureExt;
use futures::future::BoxFuture;
use hyper::{Method, Response, StatusCode};
use ottla_metadata::registry::{RegistryError, RegistryErrorCode};

use super::call::GatewayCall;
use super::consumers::{paths as consumers, poll};
use super::error::{GatewayError, GatewayErrorCode, GatewayResult};
use super::{lookup, produce, records, topics, v3};
use crate::reply::rejection;
use crate::routes::Admission;

pub(super) type GatewayHandler = fn(Arc<GatewayCall>) -> BoxFuture<'static, GatewayResult>;

macro_rules! by {
    ($function:path) => {
        |call| $function(call).boxed()
    };
}
pub(super) use by;

const GET: MethodFilter = MethodFilter::GET;
const POST: MethodFilter = MethodFilter::POST;
const DELETE: MethodFilter = MethodFilter::DELETE;

const INSTANCE: &str = "/consumers/{group}/instances/{instance}";

/// With the parameters of the query.
#[rustfmt::skip]
const PATHS: &[(MethodFilter, &str, &[&str], GatewayHandler)] = &[
    (GET, "/brokers", &[], by!(topics::brokers)),
    (GET, "/topics", &[], by!(topics::list)),
    (GET, "/topics/{topic}", &[], by!(topics::topic)),
    (POST, "/topics/{topic}", &[], by!(produce::produce)),
    (GET, "/topics/{topic}/lookup", lookup::PARAMETERS, by!(lookup::look_up)),
    (GET, "/topics/{topic}/partitions", &[], by!(topics::partitions)),
    (GET, "/topics/{topic}/partitions/{partition}", &[], by!(topics::partition)),
    (POST, "/topics/{topic}/partitions/{partition}", &[], by!(produce::produce)),
    (GET, "/topics/{topic}/partitions/{partition}/offsets", &[], by!(topics::offsets)),
    (GET, "/topics/{topic}/partitions/{partition}/records", &["offset", "timeout", "max_bytes", "isolation.level"], by!(records::read)),
    (POST, "/consumers/{group}", &[], by!(consumers::create)),
];

/// Below [`INSTANCE`].
#[rustfmt::skip]
const PATHS_OF_INSTANCE: &[(MethodFilter, &str, &[&str], GatewayHandler)] = &[
    (DELETE, "", &[], by!(consumers::delete)),
    (GET, "/subscription", &[], by!(consumers::subscription)),
    (POST, "/subscription", &[], by!(consumers::subscribe)),
    (DELETE, "/subscription", &[], by!(consumers::unsubscribe)),
    (GET, "/assignments", &[], by!(consumers::assignments)),
    (POST, "/assignments", &[], by!(consumers::assign)),
    (POST, "/positions", &[], by!(consumers::seek)),
    (POST, "/positions/beginning", &[], by!(consumers::seek_to_beginning)),
    (POST, "/positions/end", &[], by!(consumers::seek_to_end)),
    (GET, "/offsets", &[], by!(consumers::committed)),
    (POST, "/offsets", &["async"], by!(consumers::commit)),
    (GET, "/records", &["timeout", "max_bytes"], by!(poll::poll)),
];

#[cfg(test)]
pub(crate) fn routes() -> impl Iterator<Item = (MethodFilter, String)> {
    let of_instance = PATHS_OF_INSTANCE
        .iter()
        .map(|it| (it.0, [INSTANCE, it.1].concat()));
    PATHS
        .iter()
        .map(|it| (it.0, it.1.to_owned()))
        .chain(of_instance)
        .chain(v3::routes())
}

pub(crate) fn router() -> Router {
    let own = PATHS.iter().map(|it| ("", it));
    let of_instance = PATHS_OF_INSTANCE.iter().map(|it| (INSTANCE, it));
    own.chain(of_instance).fold(
        v3::router(),
        |router, (prefix, &(method, path, parameters, handler))| {
            let serving = move |request: Request| serve(request, parameters, handler);
            router.route(&[prefix, path].concat(), on(method, serving))
        },
    )
}

pub(super) async fn serve<F: Future<Output = GatewayResult>>(
    mut request: Request,
    parameters: &'static [&'static str],
    handler: impl FnOnce(Arc<GatewayCall>) -> F,
) -> Response<Body> {
    // axum would serve it as GET and drop the body, with a consumer's records.
    if request.method() == Method::HEAD {
        let mut response = Response::default();
        *response.status_mut() = StatusCode::METHOD_NOT_ALLOWED;
        return response;
    }
    let admission = request.extensions_mut().remove::<Admission>();
    let admission = admission.expect("all requests were let in");
    let is_anonymous = admission.caller.method.is_none();
    let answer = match GatewayCall::read(request, admission, parameters).await {
        Ok(call) => handler(Arc::new(call)).await,
        Err(error) => Err(error),
    };
    answer.unwrap_or_else(|error| error_response(error, is_anonymous))
}

fn error_response(error: GatewayError, is_anonymous: bool) -> Response<Body> {
    match error.code {
        // Some clients send their password only when they are asked for it.
        GatewayErrorCode::Denied if is_anonymous => rejection(&RegistryError::new(
            RegistryErrorCode::Unauthenticated,
            error.message,
        )),
        _ => error.into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_anonymous_client_that_is_denied_is_asked_to_authenticate() {
        for (code, is_anonymous, status) in [
            (GatewayErrorCode::Denied, true, 401),
            (GatewayErrorCode::Denied, false, 403),
            (GatewayErrorCode::TopicNotFound, true, 404),
        ] {
            let response = error_response(code.because(""), is_anonymous);
            assert_eq!(response.status().as_u16(), status, "{code:?}");
        }
    }
}
