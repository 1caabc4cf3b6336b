//! A read-only Iceberg REST catalog for the tables of captures. A user sees a table if they may read its topic.
//!
//! It hands out no credentials, so an engine reads the files with its own.

use axum::body::Body;
use axum::extract::{Query, RawPathParams};
use axum::routing::{MethodFilter, any, on};
use axum::{Extension, Router};
use bytes::Bytes;
use hyper::{Method, Response, StatusCode};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_protocol::extensions::job_definition::{JobDefinition, job_source};
use ottla_protocol::extensions::jobs::ID_PREFIX;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::reply::response;
use crate::routes::Admission;

const NAMESPACE: &str = "ottla";
const JSON: &str = "application/json";
const PATHS: [(&str, CatalogResource); 5] = [
    ("/iceberg/v1/config", CatalogResource::Config),
    ("/iceberg/v1/namespaces", CatalogResource::Namespaces),
    (
        "/iceberg/v1/namespaces/{namespace}",
        CatalogResource::Namespace,
    ),
    (
        "/iceberg/v1/namespaces/{namespace}/tables",
        CatalogResource::Tables,
    ),
    (
        "/iceberg/v1/namespaces/{namespace}/tables/{table}",
        CatalogResource::Table,
    ),
];

#[derive(Clone, Copy)]
enum CatalogResource {
    Config,
    Namespaces,
    Namespace,
    Tables,
    Table,
}

#[derive(Deserialize)]
struct ListQuery {
    parent: Option<String>,
}

#[cfg(test)]
pub(crate) fn routes() -> impl Iterator<Item = (MethodFilter, String)> {
    PATHS.iter().map(|it| (MethodFilter::GET, it.0.to_owned()))
}

pub(crate) fn router() -> Router {
    let read_only = async || {
        error(
            StatusCode::FORBIDDEN,
            "ForbiddenException",
            "This catalog is read-only",
        )
    };
    let unknown = async || {
        error(
            StatusCode::NOT_FOUND,
            "NotFoundException",
            "This catalog has no such path",
        )
    };
    let router = Router::new().route("/iceberg/{*rest}", any(unknown));
    PATHS.into_iter().fold(router, |router, (path, resource)| {
        let serving = async move |method: Method, Extension(admission), names, Query(query)| {
            let response = serve(admission, resource, names, query).await;
            if method != Method::HEAD
                || !resource.can_exist()
                || response.status() != StatusCode::OK
            {
                return response;
            }
            let mut exists = Response::new(Body::empty());
            *exists.status_mut() = StatusCode::NO_CONTENT;
            exists
        };
        router.route(path, on(MethodFilter::GET, serving).fallback(read_only))
    })
}

impl CatalogResource {
    /// Whether a client can ask with HEAD if it exists.
    fn can_exist(self) -> bool {
        matches!(self, CatalogResource::Namespace | CatalogResource::Table)
    }
}

fn error(status: StatusCode, kind: &str, message: &str) -> Response<Body> {
    let mut response = response(
        JSON,
        json!({"error": {"message": message, "type": kind, "code": status.as_u16()}}).to_string(),
    );
    *response.status_mut() = status;
    response
}

async fn serve(
    admission: Admission,
    resource: CatalogResource,
    names: RawPathParams,
    query: ListQuery,
) -> Response<Body> {
    let name = |wanted| names.iter().find(|it| it.0 == wanted).map(|it| it.1);
    let parent = query.parent.as_deref().filter(|it| !it.is_empty());
    if name("namespace")
        .or(parent)
        .is_some_and(|it| it != NAMESPACE)
    {
        return error(
            StatusCode::NOT_FOUND,
            "NoSuchNamespaceException",
            "The only namespace is ottla",
        );
    }
    let body = match resource {
        CatalogResource::Config => {
            let endpoints = PATHS[1..].iter().flat_map(|(path, resource)| {
                let methods = ["GET"]
                    .into_iter()
                    .chain(resource.can_exist().then_some("HEAD"));
                methods.map(|it| path.replace("/iceberg/v1", &format!("{it} /v1/{{prefix}}")))
            });
            json!({"defaults": {}, "overrides": {}, "endpoints": Value::from_iter(endpoints)})
        }
        CatalogResource::Namespaces => {
            json!({"namespaces": Vec::from_iter(parent.is_none().then_some([NAMESPACE]))})
        }
        CatalogResource::Namespace => json!({"namespace": [NAMESPACE], "properties": {}}),
        CatalogResource::Tables => {
            let identifiers = visible_tables(&admission)
                .into_iter()
                .map(|it| json!({"namespace": [NAMESPACE], "name": it}));
            json!({"identifiers": Value::from_iter(identifiers)})
        }
        CatalogResource::Table => return load(&admission, name("table").unwrap_or_default()).await,
    };
    response(JSON, body.to_string())
}

/// Tables in an outside catalog are left out.
fn visible_tables(admission: &Admission) -> Vec<String> {
    let (broker, peer) = (&admission.services.broker, &admission.caller.peer);
    let may_read = |topic| {
        broker.security.authorizer.is_trial()
            || broker
                .security
                .authorizer
                .allows(peer, Operation::Read, AclResource::Topic(topic))
    };
    let image = broker.metadata_cache.current();
    let visible = image.defined_jobs().filter(|(_, configs)| {
        matches!(JobDefinition::parse(configs), Ok(Some(JobDefinition::Capture(it))) if !it.has_catalog) && job_source(configs).is_some_and(may_read)
    });
    visible
        .filter_map(|it| Some(it.0.strip_prefix(ID_PREFIX)?.to_owned()))
        .collect()
}

async fn load(admission: &Admission, name: &str) -> Response<Body> {
    let loaded = match admission.services.broker.statuses.jobs.table_loader.get() {
        Some(load) if visible_tables(admission).iter().any(|it| it == name) => {
            load(name.to_owned()).await
        }
        _ => Ok(None),
    };
    match loaded {
        Ok(Some((location, metadata))) => {
            let head = format!(
                r#"{{"metadata-location":{},"config":{{}},"metadata":"#,
                json!(location)
            );
            response(
                JSON,
                Bytes::from([head.as_bytes(), &metadata, b"}"].concat()),
            )
        }
        Ok(None) => error(
            StatusCode::NOT_FOUND,
            "NoSuchTableException",
            "The table does not exist",
        ),
        Err(reason) => error(
            StatusCode::SERVICE_UNAVAILABLE,
            "ServiceUnavailableException",
            &reason,
        ),
    }
}
