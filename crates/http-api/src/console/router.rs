//! The way of a request to the console, and its paths. Changes need a sign-in, except on the machine of an open cluster.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::routing::{MethodFilter, on};
use futures::FutureExt;
use futures::future::BoxFuture;
use hyper::header::{CONTENT_SECURITY_POLICY, HeaderValue, REFERRER_POLICY};
use hyper::{Method, Response, StatusCode};
use ottla_network::http_port::HttpConnection;
use tokio::time::timeout;
use tower_service::Service;

use super::dead_letters::{handling, letters};
use super::error::{PageError, PageResult};
use super::pages::{
    acls, cluster, group, groups, jobs, links, quotas, schema_versions, schemas, settings, tenants,
    topic, topics, users,
};
use super::visit::PageRequest;
use super::{actions, assets, charts, messages, paths, session, single_sign_on};
use crate::routes::{Admission, HttpServices};

const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
/// Until a response begins.
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(20);

type PageHandler = for<'a> fn(&'a PageRequest) -> BoxFuture<'a, PageResult>;

macro_rules! page {
    ($function:path) => {
        |visit| $function(visit).boxed()
    };
}

const GET: MethodFilter = MethodFilter::GET;
const POST: MethodFilter = MethodFilter::POST;

#[rustfmt::skip]
const PATHS: &[(MethodFilter, &str, PageHandler)] = &[
    (GET, "/ui", page!(cluster::overview)),
    (GET, "/ui/brokers/{broker}", page!(settings::of_broker)),
    (GET, "/ui/topics", page!(topics::list)),
    (GET, "/ui/topics/{topic}", page!(topic::partitions)),
    (GET, "/ui/topics/{topic}/groups", page!(groups::of_topic)),
    (GET, "/ui/topics/{topic}/settings", page!(settings::of_topic)),
    (GET, "/ui/topics/{topic}/messages", page!(messages::page::show)),
    (GET, "/ui/topics/{topic}/key", page!(messages::find_key::show)),
    (GET, "/ui/topics/{topic}/export", page!(messages::export::download)),
    (GET.or(POST), "/ui/topics/{topic}/produce", page!(messages::produce::serve)),
    (GET, "/ui/topics/{topic}/charts", page!(charts::page::of_topic)),
    (GET, "/ui/groups", page!(groups::list)),
    (GET, "/ui/groups/{group}", page!(group::offsets)),
    (GET, "/ui/groups/{group}/members", page!(group::members)),
    (GET, "/ui/groups/{group}/settings", page!(settings::of_group)),
    (GET, "/ui/groups/{group}/charts", page!(charts::page::of_group)),
    (GET, "/ui/jobs", page!(jobs::list)),
    (GET, "/ui/jobs/{job}", page!(jobs::partitions)),
    (GET, "/ui/links", page!(links::list)),
    (GET, "/ui/links/{link}", page!(links::mirrors)),
    (GET, "/ui/tenants", page!(tenants::list)),
    (GET, "/ui/tenants/{tenant}", page!(tenants::detail)),
    (GET, "/ui/dead-letters", page!(letters::of_all_groups)),
    (GET, "/ui/dead-letters/{group}", page!(letters::of_group)),
    (GET.or(POST), "/ui/dead-letters/{group}/redrive", page!(handling::redrive)),
    (GET.or(POST), "/ui/dead-letters/{group}/discard", page!(handling::discard)),
    (GET, "/ui/charts", page!(charts::page::of_cluster)),
    (GET, "/ui/schemas", page!(schemas::list)),
    (GET, "/ui/schemas/{subject}", page!(schemas::subject)),
    (GET, "/ui/schemas/{subject}/compare", page!(schema_versions::compare)),
    (GET.or(POST), paths::REGISTER_SCHEMA, page!(schema_versions::register)),
    (GET, "/ui/users", page!(users::list)),
    (GET, "/ui/quotas", page!(quotas::list)),
    (GET, "/ui/acls", page!(acls::list)),
    (GET, "/ui/roles", page!(acls::roles)),
    (GET, paths::TOO_LONG, page!(too_long)),
    (GET, "/ui/actions/{action}", page!(actions::serve)),
    (POST, "/ui/actions/{action}", page!(actions::serve)),
    (GET, "/ui/actions/{action}/{name}", page!(actions::serve)),
    (POST, "/ui/actions/{action}/{name}", page!(actions::serve)),
];

static ROUTER: LazyLock<Router> = LazyLock::new(|| {
    let router = PATHS
        .iter()
        .fold(Router::new(), |router, &(method, path, handler)| {
            router.route(path, on(method, move |request| serve(request, handler)))
        });
    router
        .method_not_allowed_fallback(|request| serve(request, page!(wrong_method)))
        .fallback(|request| serve(request, page!(no_such_page)))
});

#[cfg(test)]
pub(crate) fn routes() -> impl Iterator<Item = (MethodFilter, String)> {
    PATHS.iter().map(|it| (it.0, it.1.to_owned()))
}

pub(crate) fn serves(path: &str) -> bool {
    path == "/ui" || path.starts_with("/ui/")
}

/// The request has passed the guard against other sites.
pub(crate) async fn respond(
    services: Arc<HttpServices>,
    mut request: Request,
    connection: &HttpConnection,
) -> Response<Body> {
    let path = request.uri().path();
    let mut response = if let Some(name) = path.strip_prefix(assets::DIRECTORY) {
        assets::respond(name)
    } else if path == session::SIGN_IN {
        session::sign_in(&services, request, connection).await
    } else if path == session::SIGN_OUT && request.method() == Method::POST {
        session::sign_out(&services, request.headers(), connection)
    } else if single_sign_on::PATHS.contains(&path) && request.method() == Method::GET {
        Box::pin(single_sign_on::respond(
            &services,
            &request.into_parts().0,
            connection,
        ))
        .await
    } else if let Some(caller) = session::identify(&services, request.headers(), connection).await {
        let caller = Arc::new(caller);
        request.extensions_mut().insert(Admission {
            services,
            caller,
            connection: connection.clone(),
        });
        let Ok(response) = ROUTER.clone().call(request).await;
        response
    } else if request.method() == Method::POST {
        let (head, body) = request.into_parts();
        session::ask_to_send_again(&services, &head.uri, body).await
    } else {
        session::ask_to_sign_in(request.uri())
    };
    let headers = response.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    response
}

async fn serve(request: Request, handler: PageHandler) -> Response<Body> {
    let (head, body) = request.into_parts();
    let mut visit = PageRequest::new(head).await;
    let answering = async {
        if visit.is_change() {
            if !visit.may_make_changes() {
                return Ok(session::ask_to_send_again(
                    &visit.admission.services,
                    &visit.head.uri,
                    body,
                )
                .await);
            }
            visit.read_form(body).await?;
        }
        handler(&visit).await
    };
    let response = timeout(RESPONSE_TIME_MAX, answering).await;
    let response = response.unwrap_or_else(|_| {
        let message = if visit.is_change() {
            "The request timed out. The change may or may not have been applied."
        } else {
            "The request timed out. Check the Cluster page for brokers that are down."
        };
        Err(PageError::new(StatusCode::GATEWAY_TIMEOUT, message))
    });
    response.unwrap_or_else(|error| error.page(&visit))
}

async fn no_such_page(_: &PageRequest) -> PageResult {
    Err(PageError::no_such_page())
}

async fn too_long(_: &PageRequest) -> PageResult {
    let message = "This name or value is too long for a link. Use the ottla command line instead.";
    Err(PageError::new(StatusCode::URI_TOO_LONG, message))
}

async fn wrong_method(_: &PageRequest) -> PageResult {
    let message = "This page does not support this HTTP method.";
    Err(PageError::new(StatusCode::METHOD_NOT_ALLOWED, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_console_serves_only_the_paths_below_its_own() {
        for (path, expected) in [
            ("/ui", true),
            ("/ui/", true),
            ("/ui/topics", true),
            ("/uid", false),
            ("/topics/ui", false),
            ("/", false),
        ] {
            assert_eq!(serves(path), expected, "{path}");
        }
        for (_, path, _) in PATHS {
            assert!(serves(path), "{path}");
        }
    }
}
