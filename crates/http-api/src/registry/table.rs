//! The paths of the registry, and how each is served. All are also below `/contexts/{context}`.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::routing::{MethodFilter, on};
use futures::FutureExt;
use futures::future::BoxFuture;
use ottla_metadata::registry::{RegistryErrorCode, RegistryState};
use tokio::time::timeout;

use super::call::{RegistryCall, no_controller};
use super::{compatibility, contexts, lookup, register, schemas, settings, subjects, transfer};
use crate::reply::{Answer, rejection};

/// How long a read waits for the controller. After that it is answered from what this broker knows.
const CATCH_UP_MAX: Duration = Duration::from_millis(250);

type Reader = fn(&RegistryCall, &RegistryState) -> Answer;

#[derive(Clone, Copy)]
enum Served {
    /// What is found cannot have changed, so the controller is only asked if nothing is.
    ById(Reader),
    /// Sees all changes that were confirmed before, by any broker.
    Read(Reader),
    /// The same, and it reads schemas.
    Parsing(Reader),
    Change(fn(Arc<RegistryCall>) -> BoxFuture<'static, Answer>),
}

macro_rules! change {
    ($function:path) => {
        Served::Change(|call| $function(call).boxed())
    };
}

const GET: MethodFilter = MethodFilter::GET;
const POST: MethodFilter = MethodFilter::POST;
const PUT: MethodFilter = MethodFilter::PUT;
const DELETE: MethodFilter = MethodFilter::DELETE;

/// With the names in the audit log.
#[rustfmt::skip]
const PATHS: &[(MethodFilter, &str, &str, Served)] = &[
    (GET, "/subjects", "ListSubjects", Served::Read(subjects::list)),
    (POST, "/subjects/{subject}", "LookUpSchema", Served::Parsing(lookup::look_up)),
    (DELETE, "/subjects/{subject}", "DeleteSubject", change!(subjects::delete)),
    (GET, "/subjects/{subject}/metadata", "GetSchema", Served::Read(subjects::by_metadata)),
    (GET, "/subjects/{subject}/versions", "ListVersions", Served::Read(subjects::versions)),
    (POST, "/subjects/{subject}/versions", "RegisterSchema", change!(register::register)),
    (GET, "/subjects/{subject}/versions/{version}", "GetSchema", Served::Read(subjects::version)),
    (DELETE, "/subjects/{subject}/versions/{version}", "DeleteVersion", change!(subjects::delete)),
    (GET, "/subjects/{subject}/versions/{version}/schema", "GetSchema", Served::Read(subjects::text)),
    (GET, "/subjects/{subject}/versions/{version}/referencedby", "GetSchema", Served::Read(subjects::referrers)),
    (GET, "/schemas", "ListSchemas", Served::Read(schemas::list)),
    (GET, "/schemas/types", "ListTypes", Served::ById(schemas::types)),
    (GET, "/schemas/ids/{id}", "GetSchema", Served::ById(schemas::by_id)),
    (GET, "/schemas/ids/{id}/schema", "GetSchema", Served::ById(schemas::text)),
    (GET, "/schemas/ids/{id}/subjects", "GetSchema", Served::Read(schemas::subjects)),
    (GET, "/schemas/ids/{id}/versions", "GetSchema", Served::Read(schemas::versions)),
    (GET, "/schemas/guids/{guid}", "GetSchema", Served::ById(schemas::by_guid)),
    (GET, "/schemas/guids/{guid}/ids", "GetSchema", Served::Read(schemas::ids)),
    (POST, "/compatibility/subjects/{subject}/versions", "TestCompatibility", Served::Parsing(compatibility::test)),
    (POST, "/compatibility/subjects/{subject}/versions/{version}", "TestCompatibility", Served::Parsing(compatibility::test)),
    (GET, "/config", "GetConfig", Served::Read(settings::config)),
    (PUT, "/config", "SetConfig", change!(settings::set_config)),
    (DELETE, "/config", "DeleteConfig", change!(settings::delete_config)),
    (GET, "/config/{subject}", "GetConfig", Served::Read(settings::config)),
    (PUT, "/config/{subject}", "SetConfig", change!(settings::set_config)),
    (DELETE, "/config/{subject}", "DeleteConfig", change!(settings::delete_config)),
    (GET, "/mode", "GetMode", Served::Read(settings::mode)),
    (PUT, "/mode", "SetMode", change!(settings::set_mode)),
    (DELETE, "/mode", "DeleteMode", change!(settings::delete_mode)),
    (GET, "/mode/{subject}", "GetMode", Served::Read(settings::mode)),
    (PUT, "/mode/{subject}", "SetMode", change!(settings::set_mode)),
    (DELETE, "/mode/{subject}", "DeleteMode", change!(settings::delete_mode)),
    (GET, "/associations/{*resource}", "ListAssociations", Served::ById(contexts::associations)),
    (GET, "/contexts", "ListContexts", Served::Read(contexts::list)),
    (GET, "/v1/metadata/deployment", "GetDeployment", Served::ById(contexts::deployment)),
    (GET, "/v1/metadata/id", "GetClusterId", Served::ById(contexts::cluster_id)),
    (GET, "/v1/metadata/version", "GetVersion", Served::ById(contexts::version)),
];

#[rustfmt::skip]
const PATHS_OF_ALL_CONTEXTS: &[(MethodFilter, &str, &str, Served)] = &[
    (DELETE, "/contexts/{context}", "DeleteContext", change!(contexts::delete)),
    (GET, "/_schemas", "ExportSchemas", Served::Read(transfer::export)),
    (POST, "/_schemas", "ImportSchemas", change!(transfer::import)),
];

#[cfg(test)]
pub(crate) fn routes() -> impl Iterator<Item = (MethodFilter, String)> {
    PATHS
        .iter()
        .chain(PATHS_OF_ALL_CONTEXTS)
        .map(|it| (it.0, it.1.to_owned()))
}

pub(crate) fn router() -> Router {
    let own = PATHS.iter().chain(PATHS_OF_ALL_CONTEXTS).map(|it| ("", it));
    let in_context = PATHS.iter().map(|it| ("/contexts/{context}", it));
    own.chain(in_context).fold(
        Router::new(),
        |router, (prefix, &(method, path, api, served))| {
            let handler = move |request: Request| async move {
                let response = serve(request, api, served).await;
                response.unwrap_or_else(|error| rejection(&error))
            };
            router.route(&[prefix, path].concat(), on(method, handler))
        },
    )
}

async fn serve(request: Request, api: &'static str, served: Served) -> Answer {
    let call = Arc::new(RegistryCall::read(request, api).await?);
    let mut is_current = false;
    if !matches!(served, Served::ById(_)) {
        let caught_up = timeout(CATCH_UP_MAX, call.broker().catch_up_with_registry());
        is_current = caught_up.await == Ok(true);
    }
    let (reader, parses) = match served {
        Served::Change(change) => return change(call).await,
        Served::Parsing(reader) => (reader, true),
        Served::ById(reader) | Served::Read(reader) => (reader, call.query("format").is_some()),
    };
    loop {
        let response = if parses {
            call.on_thread(reader).await
        } else {
            reader(&call, call.image().registry())
        };
        // Clients give up on what is not found, so that has to be certain.
        if is_current || !is_missing(&response) {
            return response;
        }
        is_current = call.broker().catch_up_with_registry().await;
        if !is_current {
            return Err(no_controller());
        }
    }
}

fn is_missing(response: &Answer) -> bool {
    use RegistryErrorCode::{SchemaNotFound, SubjectNotFound, VersionNotFound};
    let code = response.as_ref().err().map(|error| error.code);
    matches!(
        code,
        Some(SubjectNotFound | VersionNotFound | SchemaNotFound)
    )
}
