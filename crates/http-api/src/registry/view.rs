//! A schema in responses.

use std::sync::Arc;

use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::registry::{
    RegistryError, RegistryState, SchemaReference, StoredSchema, SubjectName, SubjectVersion,
};
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::Value;

use super::call::RegistryCall;
use super::contract::stored_json;

pub(super) struct SchemaView {
    /// If it was asked for by its id or GUID, this is one of the versions that have it.
    pub(super) version: Option<(SubjectName, SubjectVersion)>,
    pub(super) schema: Arc<StoredSchema>,
    /// In the place of its text.
    formatted: Option<String>,
    /// In the place of its references.
    qualified_references: Option<Vec<SchemaReference>>,
    pub(super) shows_id: bool,
    pub(super) aliases: Option<Vec<SubjectName>>,
    pub(super) max_id: Option<i32>,
}

impl SchemaView {
    pub(super) fn new(schema: &Arc<StoredSchema>) -> SchemaView {
        SchemaView {
            version: None,
            schema: Arc::clone(schema),
            formatted: None,
            qualified_references: None,
            shows_id: true,
            aliases: None,
            max_id: None,
        }
    }

    pub(super) fn of_version(
        registry: &RegistryState,
        subject: &SubjectName,
        version: SubjectVersion,
    ) -> SchemaView {
        SchemaView {
            version: Some((subject.clone(), version)),
            ..SchemaView::new(registry.schema_of(subject, version))
        }
    }

    /// In the `referenceFormat` and the `format` that the request asks for, if its language has that. May block with a `format`.
    pub(super) fn formatted(
        mut self,
        call: &RegistryCall,
        registry: &RegistryState,
        context: &str,
    ) -> Result<SchemaView, RegistryError> {
        if call.query("referenceFormat") == Some("qualified") {
            let qualified = |it: &SchemaReference| SchemaReference {
                subject: it.subject_from(context).to_string(),
                ..it.clone()
            };
            self.qualified_references =
                Some(self.schema.references.iter().map(qualified).collect());
        }
        if let Some(format) = call.query("format") {
            // This format includes the text of the references.
            if format.eq_ignore_ascii_case("resolved")
                && let Some(subject) =
                    call.rights()
                        .unreadable_reference(registry, context, &self.schema)
            {
                call.authorize(SubjectOperation::Read, &subject)?;
            }
            let parsed = call
                .broker()
                .schemas
                .parse_stored(registry, context, &self.schema);
            let parsed = parsed.map_err(RegistryError::invalid_schema)?;
            self.formatted = parsed.formatted_text(&format.to_ascii_lowercase());
        }
        Ok(self)
    }

    pub(super) fn text(&self) -> &str {
        self.formatted.as_ref().unwrap_or(&self.schema.text)
    }
}

impl Serialize for SchemaView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (mut map, schema) = (serializer.serialize_map(None)?, &self.schema);
        if let Some((subject, version)) = &self.version {
            map.serialize_entry("subject", subject.as_str())?;
            map.serialize_entry("version", &version.version)?;
            if self.shows_id {
                map.serialize_entry("id", &version.id)?;
            }
        }
        map.serialize_entry("guid", &schema.guid)?;
        map.serialize_entry("schemaType", &schema.schema_type)?;
        if !schema.references.is_empty() {
            map.serialize_entry(
                "references",
                self.qualified_references
                    .as_ref()
                    .unwrap_or(&schema.references),
            )?;
        }
        for (name, json) in [
            ("metadata", &schema.metadata),
            ("ruleSet", &schema.rule_set),
        ] {
            if json.is_some() {
                map.serialize_entry(name, &stored_json::<Value>(json.as_ref()))?;
            }
        }
        map.serialize_entry("schema", self.text())?;
        if self.version.as_ref().is_some_and(|(_, it)| it.is_deleted) {
            map.serialize_entry("deleted", &true)?;
        }
        if let Some(aliases) = &self.aliases {
            map.serialize_entry("aliases", aliases)?;
        }
        if let Some(max_id) = self.max_id {
            map.serialize_entry("maxId", &max_id)?;
        }
        map.end()
    }
}
