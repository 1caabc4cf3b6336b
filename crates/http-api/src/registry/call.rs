//! A request to the registry: its parameters, its sender's rights, and the way to the controller.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{FromRequestParts, Query, RawPathParams, Request};
use ottla_broker_state::audit::{Activity, AuditedResource, ResourceOutcome};
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::schemas::{SubjectOperation, SubjectRights};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::{AlterRegistry, RegistryChange, RegistryOutcome};
use ottla_metadata::registry::{
    DEFAULT_CONTEXT, RegistryError, RegistryErrorCode, RegistryState, SubjectName, SubjectVersion,
};
use ottla_protocol::ErrorCode;
use ottla_schema::count_json_elements;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep};

use super::space;
use crate::body::RequestBody;
use crate::routes::Admission;

/// That one broker has waiting at the controller, whose queue is for topics and brokers too.
pub(crate) const CHANGES_AT_ONCE_MAX: usize = 64;
/// For how long a change is tried again: an election takes about a second.
const CHANGE_TIME_MAX: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Of a request, or of a line of an import. The text of a schema is one element.
const JSON_ELEMENTS_MAX: usize = 50_000;
/// How much of what a client has sent is repeated in a message.
const SHOWN_CHARACTERS_MAX: usize = 200;

pub(super) struct RegistryCall {
    admission: Admission,
    api: &'static str,
    path: Vec<(String, String)>,
    query: Vec<(String, String)>,
    /// That of the path, which begins with a dot.
    pub(super) context: String,
    body: RequestBody,
    deadline: Instant,
}

impl RegistryCall {
    pub(super) async fn read(
        request: Request,
        api: &'static str,
    ) -> Result<RegistryCall, RegistryError> {
        let (mut head, body) = request.into_parts();
        let admission: Admission = head.extensions.remove().expect("all requests were let in");
        let not_text =
            || RegistryError::new(RegistryErrorCode::BadRequest, "The URL is not valid UTF-8.");
        let path = RawPathParams::from_request_parts(&mut head, &()).await;
        let path = path.map_err(|_| not_text())?;
        let path: Vec<_> = path
            .iter()
            .map(|(a, b)| (a.to_owned(), b.to_owned()))
            .collect();
        let Query(query): Query<Vec<(String, String)>> =
            Query::try_from_uri(&head.uri).map_err(|_| not_text())?;
        if query
            .iter()
            .any(|(name, value)| name == "findTags" && !value.is_empty())
        {
            let message = "The parameter findTags is not supported.";
            return Err(RegistryError::new(
                RegistryErrorCode::Unprocessable,
                message,
            ));
        }
        let context = match path.iter().find(|(name, _)| name == "context") {
            Some((_, context)) => context_name(context)?,
            None => DEFAULT_CONTEXT.to_owned(),
        };
        Ok(RegistryCall {
            body: admission.services.body_memory.read(body).await?,
            deadline: Instant::now() + CHANGE_TIME_MAX,
            admission,
            api,
            path,
            query,
            context,
        })
    }

    /// A request about a subject that another path makes for its caller.
    pub(super) fn about(
        admission: Admission,
        api: &'static str,
        subject: &SubjectName,
        json: String,
    ) -> RegistryCall {
        let mut body = RequestBody::default();
        body.bytes = json.into_bytes();
        RegistryCall {
            admission,
            api,
            path: vec![("subject".to_owned(), subject.to_string())],
            query: Vec::new(),
            context: DEFAULT_CONTEXT.to_owned(),
            body,
            deadline: Instant::now() + CHANGE_TIME_MAX,
        }
    }

    pub(super) fn broker(&self) -> &BrokerContext {
        &self.admission.services.broker
    }

    pub(super) fn image(&self) -> Arc<MetadataImage> {
        self.broker().metadata_cache.current()
    }

    pub(super) fn segment(&self, name: &str) -> Option<&str> {
        let found = self.path.iter().find(|(own, _)| own == name);
        found.map(|(_, value)| &**value)
    }

    /// Those that are not empty.
    pub(super) fn queries(&self, name: &str) -> impl Iterator<Item = &str> {
        let named = self
            .query
            .iter()
            .filter(move |(own, value)| own == name && !value.is_empty());
        named.map(|(_, value)| &**value)
    }

    pub(super) fn query(&self, name: &'static str) -> Option<&str> {
        self.queries(name).next()
    }

    /// Also if its value is empty.
    pub(super) fn has_query(&self, name: &str) -> bool {
        self.query.iter().any(|(own, _)| own == name)
    }

    /// Python's client writes `True`.
    pub(super) fn flag(&self, name: &'static str) -> bool {
        self.query(name)
            .is_some_and(|it| it.eq_ignore_ascii_case("true"))
    }

    /// What `offset` and `limit` select; negative ones do not count.
    pub(super) fn page<T>(&self, items: impl Iterator<Item = T>) -> Result<Vec<T>, RegistryError> {
        let number = |name| match self.query(name).map(str::parse::<i64>) {
            None => Ok(None),
            Some(Ok(number)) => Ok(usize::try_from(number).ok()),
            Some(Err(_)) => Err(RegistryError::new(
                RegistryErrorCode::BadRequest,
                format!("The parameter '{name}' must be an integer."),
            )),
        };
        let items = items.skip(number("offset")?.unwrap_or(0));
        Ok(items.take(number("limit")?.unwrap_or(usize::MAX)).collect())
    }

    /// Whether a version is listed, by `deleted` and `deletedOnly`.
    pub(super) fn lists(&self, is_deleted: bool) -> bool {
        if self.flag("deletedOnly") {
            is_deleted
        } else {
            !is_deleted || self.flag("deleted")
        }
    }

    pub(super) fn body(&self) -> &[u8] {
        let bytes = &self.body.bytes;
        bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)
    }

    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T, RegistryError> {
        check_elements(self.body())?;
        serde_json::from_slice(self.body()).map_err(|error| {
            let code = if error.is_data() || self.body().is_empty() {
                RegistryErrorCode::Unprocessable
            } else {
                RegistryErrorCode::BadRequest
            };
            let why = shown(&error.to_string());
            RegistryError::new(code, format!("Invalid JSON request body: {why}"))
        })
    }

    /// The subject of the path as it is written; without one its context.
    pub(super) fn scope(&self) -> SubjectName {
        SubjectName::parse(self.segment("subject").unwrap_or_default(), &self.context)
    }

    /// The subject of the path, or the one that it is an alias of.
    pub(super) fn subject(&self, registry: &RegistryState) -> SubjectName {
        registry.resolve_alias(self.scope())
    }

    /// The subject of the path. One that the client may not read looks as if it did not exist.
    pub(super) fn readable_subject(
        &self,
        registry: &RegistryState,
    ) -> Result<SubjectName, RegistryError> {
        self.if_readable(registry, self.subject(registry))
    }

    fn if_readable(
        &self,
        registry: &RegistryState,
        subject: SubjectName,
    ) -> Result<SubjectName, RegistryError> {
        let is_readable = self
            .rights()
            .is_authorized(SubjectOperation::Read, &subject);
        let mut versions = registry.versions(&subject);
        let sees_deleted = ["deleted", "deletedOnly", "deletedAsNegative"]
            .into_iter()
            .any(|it| self.flag(it));
        if is_readable && versions.any(|it| sees_deleted || !it.is_deleted) {
            Ok(subject)
        } else {
            Err(RegistryError::subject_not_found(&self.scope()))
        }
    }

    /// The number of the path's version; `None` for the latest.
    pub(super) fn version_number(&self) -> Result<Option<i32>, RegistryError> {
        let text = self.segment("version").unwrap_or_default().trim();
        match text.parse() {
            Ok(number @ 1..) => Ok(Some(number)),
            Ok(-1) => Ok(None),
            _ if text.eq_ignore_ascii_case("latest") => Ok(None),
            _ => Err(RegistryError::new(
                RegistryErrorCode::InvalidVersion,
                format!(
                    "The specified version '{}' is not a valid version id. Allowed values are between [1, 2^31-1] and the string \"latest\"",
                    shown(text)
                ),
            )),
        }
    }

    /// Subject and version of the path.
    pub(super) fn readable_version(
        &self,
        registry: &RegistryState,
    ) -> Result<(SubjectName, SubjectVersion), RegistryError> {
        self.version_in(registry, self.subject(registry))
    }

    /// The same, but a subject that names no context is also looked for in the other contexts.
    pub(super) fn version_in_any_context(
        &self,
        registry: &RegistryState,
    ) -> Result<(SubjectName, SubjectVersion), RegistryError> {
        let subject = self.subject(registry);
        self.readable_version(registry).or_else(|error| {
            let contexts = registry
                .contexts()
                .filter(|_| subject.context() == DEFAULT_CONTEXT);
            let mut others = contexts.map(|it| SubjectName::parse(subject.name(), it));
            others
                .find_map(|it| self.version_in(registry, it).ok())
                .ok_or(error)
        })
    }

    fn version_in(
        &self,
        registry: &RegistryState,
        subject: SubjectName,
    ) -> Result<(SubjectName, SubjectVersion), RegistryError> {
        let number = self.version_number()?;
        let subject = self.if_readable(registry, subject)?;
        let is_seen = |it: &SubjectVersion| !it.is_deleted || self.flag("deleted");
        let found = match number {
            Some(number) => registry.version(&subject, number).filter(is_seen),
            None => registry
                .latest(&subject)
                .or(registry.versions(&subject).rfind(is_seen)),
        };
        let found = found.ok_or_else(|| RegistryError::version_not_found(number.unwrap_or(-1)))?;
        Ok((subject, found))
    }

    pub(super) fn rights(&self) -> SubjectRights<'_> {
        SubjectRights {
            broker: self.broker(),
            peer: &self.admission.caller.peer,
            api: self.api,
        }
    }

    pub(super) fn authorize(
        &self,
        operation: SubjectOperation,
        subject: &SubjectName,
    ) -> Result<(), RegistryError> {
        if self.rights().is_authorized(operation, subject) {
            Ok(())
        } else {
            Err(self.denied(
                operation.in_acls()[0],
                &format!("the topic 'subject:{subject}'"),
            ))
        }
    }

    pub(super) fn authorize_in_cluster(&self, operation: Operation) -> Result<(), RegistryError> {
        if self.rights().is_authorized_in_cluster(operation) {
            Ok(())
        } else {
            Err(self.denied(operation, "the cluster"))
        }
    }

    /// For changes of a whole context, or of the whole registry.
    pub(super) fn authorize_context(&self, context: &SubjectName) -> Result<(), RegistryError> {
        if self.rights().administers(context) {
            self.authorize(SubjectOperation::Configure, context)
        } else {
            self.authorize_in_cluster(Operation::AlterConfigs)
        }
    }

    fn denied(&self, operation: Operation, resource: &str) -> RegistryError {
        let caller = &self.admission.caller;
        let code = match caller.method {
            Some(_) => RegistryErrorCode::Denied,
            None => RegistryErrorCode::Unauthenticated,
        };
        let (principal, operation) = (&caller.peer.principal, operation.name());
        let message =
            format!("Permission denied: {principal} needs an ACL for {operation} on {resource}.");
        RegistryError::new(code, message)
    }

    /// Does what may take long on a thread that may block, with the current image.
    pub(super) async fn on_thread<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&RegistryCall, &RegistryState) -> Result<T, RegistryError> + Send + 'static,
    ) -> Result<T, RegistryError> {
        let call = Arc::clone(self);
        let done = self
            .broker()
            .schemas
            .run(move || work(&call, call.image().registry()));
        let stopped = || {
            Err(RegistryError::new(
                RegistryErrorCode::Store,
                "The broker is stopping.",
            ))
        };
        done.await.unwrap_or_else(stopped)
    }

    /// Has the controller decide. If it does not answer, the change may or may not have been made.
    pub(super) async fn change(
        &self,
        change: RegistryChange,
        activity: Activity,
        scope: &SubjectName,
    ) -> Result<RegistryOutcome, RegistryError> {
        let broker = self.broker();
        let share = space::size_bytes_max_for(&self.admission).await;
        let _turn = self.admission.services.changes.acquire().await;
        let alter = AlterRegistry {
            change,
            size_bytes_max: share.unwrap_or(broker.config.http.registry_bytes_max),
        };
        // A task, so that a client cannot keep its change out of the audit log by going away.
        let (admission, api, scope) = (self.admission.clone(), self.api, scope.clone());
        let deciding = tokio::spawn(async move {
            let broker = &admission.services.broker;
            let outcome = broker.metadata.alter_registry(alter).await;
            let outcome = outcome.unwrap_or_else(|_| Err(no_controller()));
            if broker.security.audit.is_enabled() && outcome != Ok(RegistryOutcome::Outdated) {
                let mut resource = AuditedResource::new("subject", scope);
                if outcome == Err(no_controller()) {
                    resource.outcome = Some(ResourceOutcome::of(ErrorCode::RequestTimedOut));
                }
                let code = outcome
                    .as_ref()
                    .err()
                    .map(|it| it.code.number().to_string());
                let errors: Vec<_> = code.as_deref().into_iter().collect();
                broker.security.audit.changed(
                    &admission.caller.peer,
                    api,
                    activity,
                    &[resource],
                    &errors,
                );
            }
            outcome
        });
        match deciding.await.unwrap_or_else(|_| Err(no_controller())) {
            Err(error) if error.code == RegistryErrorCode::SchemaTooLarge && share.is_some() => {
                Err(space::share_exceeded())
            }
            outcome => outcome,
        }
    }

    /// The same for a change that can be repeated without harm, which it is while there is no controller.
    pub(super) async fn change_patiently(
        &self,
        change: RegistryChange,
        scope: &SubjectName,
    ) -> Result<RegistryOutcome, RegistryError> {
        loop {
            match self.change(change.clone(), Activity::Update, scope).await {
                Err(error) if error == no_controller() => self.pause().await?,
                outcome => return outcome,
            }
        }
    }

    /// Before another attempt.
    ///
    /// # Errors
    /// The time is up.
    pub(super) async fn pause(&self) -> Result<(), RegistryError> {
        self.check_time(no_controller)?;
        sleep(RETRY_PAUSE).await;
        Ok(())
    }

    pub(super) fn check_time(
        &self,
        error: impl FnOnce() -> RegistryError,
    ) -> Result<(), RegistryError> {
        (Instant::now() < self.deadline)
            .then_some(())
            .ok_or_else(error)
    }
}

/// Rejects JSON that would take many times its size in memory.
pub(super) fn check_elements(json: &[u8]) -> Result<(), RegistryError> {
    if json.len() > JSON_ELEMENTS_MAX && count_json_elements(json) > JSON_ELEMENTS_MAX {
        let message =
            format!("The request exceeds the limit of {JSON_ELEMENTS_MAX} JSON elements.");
        return Err(RegistryError::new(
            RegistryErrorCode::Unprocessable,
            message,
        ));
    }
    Ok(())
}

pub(super) fn no_controller() -> RegistryError {
    let message = "The controller did not respond. Any requested change may or may not have been \
         applied. Try again.";
    RegistryError::new(RegistryErrorCode::Timeout, message)
}

/// The beginning of what a client has sent.
pub(crate) fn shown(text: &str) -> String {
    text.chars().take(SHOWN_CHARACTERS_MAX).collect()
}

/// From `test`, `.test` or `:.test:`.
fn context_name(text: &str) -> Result<String, RegistryError> {
    let name = text.trim_matches(':');
    if name.contains(':') {
        let message = "A context name cannot contain a colon.";
        return Err(RegistryError::new(
            RegistryErrorCode::InvalidSubject,
            message,
        ));
    }
    Ok(format!(".{}", name.strip_prefix('.').unwrap_or(name)))
}
