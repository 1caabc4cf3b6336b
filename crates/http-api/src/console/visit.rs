//! A request for a page: its parameters, and its sender with their rights.

use std::sync::{Arc, OnceLock};

use axum::body::Body;
use axum::extract::{FromRequestParts, RawPathParams};
use http_body_util::Limited;
use hyper::header::HOST;
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::schemas::SubjectRights;
use ottla_client::Client;
use ottla_config::HttpAccessSetting;
use ottla_http_client::is_loopback;
use ottla_metadata::image::MetadataImage;

use super::error::PageError;
use super::paths;
use crate::routes::{Admission, HttpServices};

/// It holds a record or a schema of 1 MiB, whose bytes the browser may send as three each.
const FORM_BYTES_MAX: usize = 4 << 20;
/// For a visitor who may not make changes.
pub(super) const SMALL_FORM_BYTES_MAX: usize = 64 << 10;

pub(super) struct PageRequest {
    pub(super) admission: Admission,
    pub(super) head: Parts,
    /// One for the whole page.
    pub(super) image: Arc<MetadataImage>,
    pub(super) query: FormFields,
    /// The body of a POST.
    pub(super) form: FormFields,
    segments: Vec<(String, String)>,
    client: OnceLock<Client>,
}

/// Of a query, or of a form that was sent.
#[derive(Default)]
pub(super) struct FormFields(pub(super) Vec<(String, String)>);

impl PageRequest {
    pub(super) async fn new(mut head: Parts) -> PageRequest {
        let admission: Admission = head.extensions.remove().expect("all requests were let in");
        let segments = RawPathParams::from_request_parts(&mut head, &()).await;
        let segments = segments.iter().flatten();
        let segments = segments.map(|(name, it)| (name.to_owned(), paths::name_in(it).to_owned()));
        PageRequest {
            image: admission.services.broker.metadata_cache.current(),
            query: FormFields::parse(head.uri.query().unwrap_or_default().as_bytes()),
            form: FormFields::default(),
            segments: segments.collect(),
            client: OnceLock::new(),
            admission,
            head,
        }
    }

    pub(super) async fn read_form(&mut self, body: Body) -> Result<(), PageError> {
        self.form = FormFields::read(&self.admission.services, body, FORM_BYTES_MAX).await?;
        Ok(())
    }

    pub(super) fn broker(&self) -> &BrokerContext {
        &self.admission.services.broker
    }

    /// Its requests are those of the visitor.
    pub(super) fn client(&self) -> &Client {
        self.client.get_or_init(|| self.admission.client())
    }

    /// What stands for `{name}` in the path.
    pub(super) fn segment(&self, name: &str) -> Result<&str, PageError> {
        let found = self.segments.iter().find(|(own, _)| own == name);
        found
            .map(|(_, it)| &**it)
            .ok_or_else(PageError::no_such_page)
    }

    pub(super) fn is_change(&self) -> bool {
        !matches!(self.head.method, Method::GET | Method::HEAD)
    }

    pub(super) fn is_signed_in(&self) -> bool {
        self.admission.caller.method.is_some()
    }

    pub(super) fn is_user(&self, name: &str) -> bool {
        self.is_signed_in() && self.admission.caller.peer.principal.name == name
    }

    /// Without a sign-in, only a browser on the machine of a cluster that has neither users nor ACLs can make changes. Such a
    /// visitor has no cookie to vouch for a request, so the browser must have named its origin, which the guard has checked.
    pub(super) fn may_make_changes(&self) -> bool {
        let (
            Admission {
                services,
                connection,
                ..
            },
            headers,
        ) = (&self.admission, &self.head.headers);
        let has_any = |names: [&str; 2]| names.into_iter().any(|it| headers.contains_key(it));
        // A container's published port makes a browser on its host look remote. Any program can send such headers, but with
        // `auto` it gets here only if the Kafka listeners are open to it too.
        let is_here = (connection.is_local()
            || services.broker.config.http.access == HttpAccessSetting::Auto)
            && self.names_loopback()
            && !has_any(["forwarded", "x-forwarded-for"]);
        let is_open =
            !services.sign_in.has_users() && !services.broker.security.authorizer.is_enabled();
        self.is_signed_in()
            || (is_here && is_open && (!self.is_change() || has_any(["sec-fetch-site", "origin"])))
    }

    /// Whether the browser's address bar has a name such as localhost.
    pub(super) fn names_loopback(&self) -> bool {
        let host = self
            .head
            .headers
            .get(HOST)
            .and_then(|it| it.to_str().ok()?.parse().ok());
        host.as_ref().is_some_and(is_loopback)
    }

    /// For lists and buttons. A rejection is not audited, since nothing was asked for.
    pub(super) fn may(&self, operation: Operation, resource: AclResource<'_>) -> bool {
        let authorizer = &self.broker().security.authorizer;
        authorizer.is_trial() || authorizer.allows(&self.admission.caller.peer, operation, resource)
    }

    /// Whether the visitor has this permission on the cluster, or is the admin of a tenant.
    pub(super) fn may_administer(&self, operation: Operation) -> bool {
        self.may(operation, AclResource::Cluster) || !self.tenant_scope().is_empty()
    }

    pub(super) fn tenant_scope(&self) -> ottla_metadata::tenant::TenantScope {
        self.broker()
            .security
            .authorizer
            .tenant_scope(&self.admission.caller.peer)
    }

    pub(super) fn subject_rights(&self) -> SubjectRights<'_> {
        SubjectRights {
            broker: self.broker(),
            peer: &self.admission.caller.peer,
            api: "Console",
        }
    }

    /// This page with other values in its query. An empty value removes the parameter.
    pub(super) fn link_with(&self, changes: &[(&str, &str)]) -> String {
        let is_kept = |name: &str| name != paths::DONE && changes.iter().all(|it| it.0 != name);
        let kept = self.query.0.iter().filter(|(name, _)| is_kept(name));
        let changed = changes.iter().copied().filter(|it| !it.1.is_empty());
        let all: Vec<_> = kept
            .map(|(name, it)| (&**name, &**it))
            .chain(changed)
            .collect();
        paths::with_query(self.head.uri.path(), &all)
    }
}

impl FormFields {
    pub(super) fn parse(text: &[u8]) -> FormFields {
        FormFields(form_urlencoded::parse(text).into_owned().collect())
    }

    pub(super) async fn read(
        services: &HttpServices,
        body: Body,
        bytes_max: usize,
    ) -> Result<FormFields, PageError> {
        let body = Body::new(Limited::new(body, bytes_max));
        let read = services.body_memory.read(body).await.map_err(|_| {
            let message =
                format!("The form data was not fully received, or exceeds {bytes_max} bytes. Nothing was changed.");
            PageError::new(StatusCode::BAD_REQUEST, message)
        })?;
        Ok(FormFields::parse(&read.bytes))
    }

    /// Empty if there is none.
    pub(super) fn get(&self, name: &str) -> &str {
        let found = self.0.iter().find(|(own, _)| own == name);
        found.map_or("", |(_, value)| value)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        !self.get(name).is_empty()
    }
}
