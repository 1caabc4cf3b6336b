//! A schema that a client has sent, read and brought into the form in which it would be stored. May block.

use ottla_broker_state::limits::PROTOBUF_PARSING_BYTES_MAX;
use ottla_broker_state::schemas::{SchemaService, SubjectOperation};
use ottla_metadata::image::Configs;
use ottla_metadata::registry::{
    RegistryError, RegistryErrorCode, RegistryMode, RegistryState, SchemaReference, StoredSchema,
    SubjectName,
};
use ottla_schema::{InvalidSchema, Schema, SchemaType, vet_schema_json};

use super::call::{RegistryCall, shown};
use super::config::{METADATA, NORMALIZE, RULES, flag};
use super::contract::{
    ContractMetadata, ContractRules, SchemaFields, VERSION_PROPERTY, stored_json,
};

pub(super) struct SubmittedSchema {
    pub(super) stored: StoredSchema,
    /// An import may have stored a text that cannot be parsed, and its producers still look it up.
    pub(super) parsed: Result<Schema, InvalidSchema>,
    /// Why it can be looked up and imported, but not be a new version.
    pub(super) flaw: Option<InvalidSchema>,
    /// The subject's effective settings.
    pub(super) settings: Configs,
    pub(super) is_normalized: bool,
    /// Whether the client has sent metadata, and rules. If not, a version with any is the same schema for it.
    pub(super) has_contract: (bool, bool),
    pub(super) id: Option<i32>,
    pub(super) version: Option<i32>,
    /// The number that the client has sent in [`VERSION_PROPERTY`].
    pub(super) version_in_metadata: Option<i32>,
    /// The id of each reference.
    pub(super) referenced_ids: Vec<i32>,
}

impl SubmittedSchema {
    pub(super) fn read(
        call: &RegistryCall,
        registry: &RegistryState,
        subject: &SubjectName,
    ) -> Result<SubmittedSchema, RegistryError> {
        let mut fields: SchemaFields = call.json()?;
        fields.reject_tag_changes()?;
        let settings = registry.effective_settings(subject);
        let latest = registry
            .latest(subject)
            .map(|it| &**registry.schema_of(subject, it));
        let has_contract = (fields.metadata.is_some(), fields.rule_set.is_some());
        let is_import = registry.mode(subject) == RegistryMode::Import;
        // Clients write 0 or -1 for none.
        let id = fields.id.filter(|id| *id > 0 || (*id == 0 && is_import));
        let version = fields.version.filter(|version| *version > 0);
        if fields
            .schema
            .as_ref()
            .is_none_or(|text| text.trim().is_empty())
        {
            let latest = latest.filter(|_| has_contract != (false, false));
            let latest = latest.ok_or_else(|| {
                RegistryError::invalid_schema("the 'schema' field is missing or empty")
            })?;
            fields.schema = Some(latest.text.clone());
            fields.schema_type = Some(latest.schema_type.clone());
            fields.references.clone_from(&latest.references);
        }
        fields
            .rule_set
            .as_ref()
            .map_or(Ok(()), ContractRules::check)?;
        let version_in_metadata = fields
            .metadata
            .as_ref()
            .and_then(|it| it.properties.get(VERSION_PROPERTY)?.parse().ok());
        if !is_import {
            complete_contract(&mut fields, latest, &settings);
            let properties = &mut fields.metadata.get_or_insert_default().properties;
            if version.is_some() || properties.contains_key(VERSION_PROPERTY) {
                let last = registry
                    .versions(subject)
                    .next_back()
                    .map_or(0, |it| it.version);
                properties.insert(
                    VERSION_PROPERTY.to_owned(),
                    last.saturating_add(1).to_string(),
                );
            }
        }
        let is_normalized = call.flag(NORMALIZE) || flag(&settings, NORMALIZE) == Some(true);
        let is_stored_normalized = is_normalized && !is_import;
        if is_stored_normalized {
            fields.references.sort();
            fields.references.dedup();
        }
        let references = fields.references.iter_mut();
        let referenced_ids = references.map(|it| resolve(call, registry, subject, it));
        let referenced_ids = referenced_ids.collect::<Result<_, _>>()?;
        let as_sent = fields.clone().into_stored();
        check_type(&as_sent)?;
        check_size(call, &as_sent)?;
        let is_json = as_sent.schema_type != SchemaType::Protobuf.name();
        let vetted = if is_json {
            vet_schema_json(&as_sent.text).map_err(InvalidSchema)
        } else {
            Ok(())
        };
        let memory_bytes_max = call.broker().config.memory.fit(PROTOBUF_PARSING_BYTES_MAX);
        let (parsed, flaw) = match vetted.and_then(|()| {
            SchemaService::parse_new(registry, subject.context(), &as_sent, memory_bytes_max)
        }) {
            Ok((parsed, flaw)) => (Ok(parsed), flaw),
            Err(why) => (Err(why), None),
        };
        if let Ok(parsed) = &parsed {
            fields.schema = Some(if is_stored_normalized {
                parsed.normalized_text()
            } else {
                parsed.text()
            });
        }
        let stored = fields.into_stored();
        check_size(call, &stored)?;
        Ok(SubmittedSchema {
            stored,
            parsed,
            flaw,
            settings,
            is_normalized,
            has_contract,
            id,
            version,
            version_in_metadata,
            referenced_ids,
        })
    }

    pub(super) fn valid(&self) -> Result<&Schema, RegistryError> {
        self.parsed.as_ref().map_err(RegistryError::invalid_schema)
    }
}

/// What is not sent is that of the latest version; the subject's settings are put below it and over it.
fn complete_contract(fields: &mut SchemaFields, latest: Option<&StoredSchema>, settings: &Configs) {
    let [default, over] = METADATA.map(|name| stored_json::<ContractMetadata>(settings.get(name)));
    let inherited = || stored_json(latest.and_then(|it| it.metadata.as_ref()));
    let own = fields.metadata.take().unwrap_or_else(inherited);
    fields.metadata = Some(default.merged(own).merged(over));
    let [default, over] = RULES.map(|name| stored_json::<ContractRules>(settings.get(name)));
    let inherited = || stored_json(latest.and_then(|it| it.rule_set.as_ref()));
    let own = fields.rule_set.take().unwrap_or_else(inherited);
    fields.rule_set = Some(default.merged(own).merged(over));
}

/// Returns the id of the version that is referred to; -1 becomes the latest one.
fn resolve(
    call: &RegistryCall,
    registry: &RegistryState,
    from: &SubjectName,
    reference: &mut SchemaReference,
) -> Result<i32, RegistryError> {
    let subject = reference.subject_from(from.context());
    let found = match reference.version {
        -1 => registry.latest(&subject),
        number => registry
            .version(&subject, number)
            .filter(|it| !it.is_deleted),
    };
    let found = found.filter(|_| {
        call.rights()
            .is_authorized(SubjectOperation::Read, &subject)
    });
    let found = found.ok_or_else(|| {
        let version = reference.version;
        RegistryError::invalid_schema(format!(
            "No schema reference found for subject \"{subject}\" and version {version}"
        ))
    })?;
    reference.version = found.version;
    Ok(found.id)
}

fn check_type(schema: &StoredSchema) -> Result<(), RegistryError> {
    match SchemaType::from_name(&schema.schema_type) {
        Some(_) => Ok(()),
        None => Err(RegistryError::invalid_schema(format!(
            "schemaType must be AVRO, JSON or PROTOBUF, not {}",
            shown(&schema.schema_type)
        ))),
    }
}

pub(super) fn check_size(call: &RegistryCall, schema: &StoredSchema) -> Result<(), RegistryError> {
    let (size_bytes, limit) = (
        schema.size_bytes(),
        call.broker().config.http.schema_bytes_max,
    );
    if size_bytes > limit {
        let message =
            format!("The schema size ({size_bytes} bytes) exceeds ottla.schema.bytes.max={limit}.");
        return Err(RegistryError::new(
            RegistryErrorCode::SchemaTooLarge,
            message,
        ));
    }
    Ok(())
}
