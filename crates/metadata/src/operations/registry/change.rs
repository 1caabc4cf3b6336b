//! The input for all changes of the registry. A change is made completely or not at all.

use ottla_protocol::extensions::links::LinkSettings;
use ottla_protocol::extensions::tenants::TenantLimit;
use serde::{Deserialize, Serialize};

use super::{AlterRegistrySettings, DeleteVersions, ImportSchemas, RegisterSchema};
use crate::image::MetadataImage;
use crate::operations::links::skip_schema_ids;
use crate::record::{MetadataRecord, SchemaContextRecord};
use crate::registry::{
    DEFAULT_CONTEXT, RegistryError, RegistryErrorCode, RegistryState, SubjectName, SubjectVersion,
};
use crate::tenant::schema_bytes;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterRegistry {
    pub change: RegistryChange,
    /// `ottla.schemas.bytes.max` of the broker that was asked.
    pub size_bytes_max: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegistryChange {
    /// Changes nothing. Afterwards, the requesting broker's image has all that was registered before.
    // Released brokers send and expect this name.
    #[serde(rename = "Nothing")]
    ReadBarrier,
    Register(Box<RegisterSchema>),
    Delete(DeleteVersions),
    Settings(AlterRegistrySettings),
    DeleteContext(String),
    Import(ImportSchemas),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegistryOutcome {
    Done,
    /// The subject is not what the schema was compared with any more.
    Outdated,
    Registered(SubjectVersion),
    Deleted(Vec<i32>),
    /// How many versions and settings were not there yet.
    Imported(usize),
}

/// The records of a change so far, and the state after them.
pub(super) struct RegistryDraft {
    pub(super) state: RegistryState,
    pub(super) records: Vec<MetadataRecord>,
}

impl AlterRegistry {
    /// `fits` returns whether records fit in one batch.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Result<(Vec<MetadataRecord>, RegistryOutcome), RegistryError> {
        let mut draft = RegistryDraft {
            state: image.registry().clone(),
            records: Vec::new(),
        };
        let is_dry_run = matches!(&self.change, RegistryChange::Import(it) if it.is_dry_run);
        let is_import = matches!(&self.change, RegistryChange::Import(_));
        let outcome = match self.change {
            RegistryChange::ReadBarrier => RegistryOutcome::Done,
            RegistryChange::Register(register) => register.decide(&mut draft)?,
            RegistryChange::Delete(delete) => delete.decide(&mut draft)?,
            RegistryChange::Settings(settings) => settings.decide(&mut draft)?,
            RegistryChange::DeleteContext(context) => delete_context(context, &mut draft)?,
            RegistryChange::Import(import) => import.decide(&mut draft)?,
        };
        if draft.records.is_empty() {
            return Ok((draft.records, outcome));
        }
        let is_copying = |(name, link): &(&str, LinkSettings)| {
            !is_import && concerns_copied_subject(image, (*name, link), &draft.records)
        };
        if let Some((link, _)) = image.links().find(is_copying) {
            let message = format!(
                "This subject is read-only while link {link} copies the schemas of another cluster: change it there."
            );
            return Err(RegistryError::new(RegistryErrorCode::NotPermitted, message));
        }
        // An import can raise the last ID to one of the source's block.
        for (_, link) in image.links().filter(|it| is_import && !it.1.is_primary) {
            for record in skip_schema_ids(image, &draft.state, &link) {
                draft.append(record);
            }
        }
        let size_bytes = draft.state.size_bytes();
        if size_bytes > self.size_bytes_max && size_bytes > image.registry().size_bytes() {
            let message = format!(
                "The registry is full: delete subjects permanently, or raise ottla.schemas.bytes.max={}.",
                self.size_bytes_max
            );
            return Err(RegistryError::new(
                RegistryErrorCode::SchemaTooLarge,
                message,
            ));
        }
        check_tenants(image, &draft.state)?;
        if !fits(&draft.records) {
            let message = "The schema registry request is too large to store: split it into smaller \
                 requests.";
            return Err(RegistryError::new(
                RegistryErrorCode::SchemaTooLarge,
                message,
            ));
        }
        if is_dry_run {
            draft.records.clear();
        }
        Ok((draft.records, outcome))
    }
}

impl RegistryDraft {
    pub(super) fn append(&mut self, record: MetadataRecord) {
        self.state.apply(&record);
        self.records.push(record);
    }

    pub(super) fn check_writable(&self, scope: &SubjectName) -> Result<(), RegistryError> {
        let mode = self.state.mode(scope);
        if mode.is_read_only() {
            Err(RegistryError::not_permitted(format!(
                "Subject {scope} is in read-only mode ({}): use PUT /mode to change the mode.",
                mode.name()
            )))
        } else {
            Ok(())
        }
    }
}

fn concerns_copied_subject(
    image: &MetadataImage,
    link: (&str, &LinkSettings),
    records: &[MetadataRecord],
) -> bool {
    records.iter().any(|record| match record {
        MetadataRecord::SubjectVersion(it) => image.is_subject_copied(link, &it.subject),
        MetadataRecord::RegistrySetting(it) => image.is_subject_copied(link, &it.scope),
        // A schema is added with its version.
        _ => false,
    })
}

/// An error if a change makes the subjects of a tenant larger than its limit.
fn check_tenants(image: &MetadataImage, next: &RegistryState) -> Result<(), RegistryError> {
    let tenants = image.tenants();
    if tenants.is_empty() {
        return Ok(());
    }
    let before = schema_bytes(tenants, image.registry());
    for (name, after) in schema_bytes(tenants, next) {
        let before = before.get(name).copied().unwrap_or(0);
        if let Some(Err(error)) = tenants
            .get(name)
            .map(|it| it.check_use(TenantLimit::SchemaBytes, before, after))
        {
            let message = format!("The {}.", error.message);
            return Err(RegistryError::new(
                RegistryErrorCode::SchemaTooLarge,
                message,
            ));
        }
    }
    Ok(())
}

fn delete_context(
    context: String,
    draft: &mut RegistryDraft,
) -> Result<RegistryOutcome, RegistryError> {
    if context == DEFAULT_CONTEXT {
        let message = "The default context cannot be deleted.";
        return Err(RegistryError::not_permitted(message));
    }
    let scope = SubjectName::of_context(&context);
    draft.check_writable(&scope)?;
    if draft.state.subjects().any(|it| it.context() == context) {
        let message =
            format!("The context {scope} still has subjects: delete them permanently first.");
        return Err(RegistryError::new(
            RegistryErrorCode::ContextNotEmpty,
            message,
        ));
    }
    if draft.state.contexts().any(|it| it == context) {
        draft.append(MetadataRecord::SchemaContext(SchemaContextRecord {
            last_id: draft.state.last_id(&context),
            context,
            is_deleted: true,
        }));
    }
    Ok(RegistryOutcome::Done)
}
