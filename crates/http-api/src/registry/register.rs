//! `POST /subjects/{subject}/versions`. If the subject changes between the comparison and the controller's decision, or the
//! controller does not answer, all begins again: a schema that has got in meanwhile is found then.

use std::sync::Arc;

use ottla_broker_state::audit::Activity;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::operations::{RegisterSchema, RegistryChange, RegistryOutcome};
use ottla_metadata::registry::{
    RegistryError, RegistryErrorCode, RegistryMode, RegistryState, SchemaKey, SubjectName,
    SubjectVersion,
};
use ottla_schema::SchemaType;

use super::call::{RegistryCall, no_controller};
use super::compatibility::{incompatibilities, valid_as_new};
use super::lookup::find_version;
use super::submitted::SubmittedSchema;
use super::view::SchemaView;
use crate::reply::{Answer, json};
use crate::routes::Admission;

enum Registration {
    Exists(SchemaView),
    New(Box<RegisterSchema>),
}

pub(super) async fn register(call: Arc<RegistryCall>) -> Answer {
    json(&registered(call).await?)
}

/// Registers a schema without references, as that request of the same caller would.
pub(crate) async fn register_text(
    admission: Admission,
    subject: &SubjectName,
    schema_type: SchemaType,
    text: &str,
) -> Result<SchemaKey, RegistryError> {
    let body = serde_json::json!({"schemaType": schema_type.name(), "schema": text});
    let call = RegistryCall::about(admission, "RegisterSchema", subject, body.to_string());
    let view = registered(Arc::new(call)).await?;
    let (subject, version) = view.version.expect("what is registered has a version");
    Ok(SchemaKey::new(subject.context(), version.id))
}

async fn registered(call: Arc<RegistryCall>) -> Result<SchemaView, RegistryError> {
    loop {
        let register = match call.on_thread(prepare).await? {
            Registration::Exists(view) => return Ok(view),
            Registration::New(register) => register,
        };
        let (subject, schema) = (register.subject.clone(), Arc::new(register.schema.clone()));
        let change = RegistryChange::Register(register);
        match call.change(change, Activity::Create, &subject).await {
            Ok(RegistryOutcome::Registered(version)) if call.query("format").is_none() => {
                let mut view = SchemaView::new(&schema);
                view.version = Some((subject, version));
                return Ok(view);
            }
            Ok(_) => call.check_time(|| {
                let message = format!(
                    "Registration timed out because of concurrent changes to \
                     subject '{subject}'. Try again."
                );
                RegistryError::new(RegistryErrorCode::Timeout, message)
            })?,
            Err(error) if error == no_controller() => call.pause().await?,
            Err(error) => return Err(error),
        }
    }
}

fn prepare(call: &RegistryCall, registry: &RegistryState) -> Result<Registration, RegistryError> {
    let subject = call.subject(registry);
    call.authorize(SubjectOperation::Register, &subject)?;
    subject.check()?;
    let submitted = SubmittedSchema::read(call, registry, &subject)?;
    let existing = |version| {
        let view = SchemaView::of_version(registry, &subject, version);
        view.formatted(call, registry, subject.context())
            .map(Registration::Exists)
    };
    if let Some(version) = find_version(call, registry, &subject, &submitted, false) {
        return existing(version);
    }
    submitted.valid()?;
    // All subjects of a context share its IDs.
    if registry.mode(&subject) == RegistryMode::Import {
        call.authorize_in_cluster(Operation::AlterConfigs)?;
    }
    // The other modes import without comparing, or reject anyway.
    let is_compared = registry.mode(&subject) == RegistryMode::ReadWrite;
    if is_compared && call.flag("force") {
        // This has the effect of the compatibility level NONE, so it needs the permission to set that.
        call.authorize(SubjectOperation::Configure, &subject)?;
        valid_as_new(&submitted)?;
    } else if is_compared {
        let versions: Vec<_> = registry.live_versions(&subject).collect();
        let messages = incompatibilities(call, registry, &subject, &submitted, &versions)?;
        if !messages.is_empty() {
            let message = format!(
                "Schema being registered is incompatible with an earlier schema for subject \"{subject}\", details: [{}]",
                messages.join(", ")
            );
            return Err(RegistryError::new(RegistryErrorCode::Incompatible, message));
        }
        if let Some(version) = version_for_keys(call, registry, &subject, &submitted)? {
            return existing(version);
        }
    }
    Ok(Registration::New(Box::new(RegisterSchema {
        compared_with: registry.latest(&subject),
        subject,
        schema: submitted.stored,
        id: submitted.id,
        version: submitted.version,
        settings: submitted.settings,
        referenced_ids: submitted.referenced_ids,
    })))
}

/// The ID of a schema is a part of each key, so a new one would make each entity of a topic with expected offsets a new one,
/// usually in another partition. Such a subject keeps its latest version, and a serializer gets the ID of that.
fn version_for_keys(
    call: &RegistryCall,
    registry: &RegistryState,
    subject: &SubjectName,
    submitted: &SubmittedSchema,
) -> Result<Option<SubjectVersion>, RegistryError> {
    let image = call.broker().metadata_cache.current();
    let topic = subject
        .as_str()
        .strip_suffix("-key")
        .and_then(|it| image.topic(it));
    let topic = topic.filter(|it| it.has_expected_offsets());
    let Some((topic, latest)) = topic.zip(registry.live_versions(subject).last()) else {
        return Ok(None);
    };
    let stored = registry.schema_of(subject, latest);
    let earlier = call
        .broker()
        .schemas
        .parse_stored(registry, subject.context(), stored);
    if earlier.is_ok_and(|earlier| {
        submitted
            .parsed
            .as_ref()
            .is_ok_and(|it| it.can_use_id_of(&earlier))
    }) {
        return Ok(Some(latest));
    }
    let message = format!(
        "Topic {} has expected offsets, and a new version of subject \"{subject}\" would make each of its keys a new key. \
         Keep the schema of the keys unchanged, and add Protobuf messages only at the end of their file. If the topic has no \
         records, delete the subject first.",
        topic.name
    );
    Err(RegistryError::new(RegistryErrorCode::Incompatible, message))
}
