//! Reads schemas with all that they refer to, and keeps the stored ones that were read.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_metadata::registry::{RegistryState, SchemaReference, StoredSchema, SubjectName};
use ottla_platform::seed::HashMap;
use ottla_schema::{InvalidSchema, ReferencedText, Schema, SchemaType};
use parking_lot::Mutex;

use crate::limits::{PARSED_SCHEMAS_BYTES_MAX, REFERENCED_BYTES_MAX, REFERENCED_SCHEMAS_MAX};

/// What a parsed schema takes at least, whatever its text.
const PARSED_BYTES_MIN: usize = 8 << 10;

/// By the address of the stored schema, which each entry keeps alive. What it refers to cannot change while it exists.
#[derive(Default)]
pub(super) struct ParsedSchemas(Mutex<ParsedTable>);

#[derive(Default)]
struct ParsedTable {
    entries: HashMap<usize, (Arc<StoredSchema>, Arc<Schema>)>,
    /// An estimate of their memory. When it gets too large, all are forgotten.
    size_bytes: usize,
}

impl ParsedSchemas {
    pub(super) fn size_bytes(&self) -> usize {
        self.0.lock().size_bytes
    }

    pub(super) fn cached(&self, stored: &Arc<StoredSchema>) -> Option<Arc<Schema>> {
        let table = self.0.lock();
        let entry = table.entries.get(&Arc::as_ptr(stored).addr());
        entry.map(|(_, schema)| Arc::clone(schema))
    }

    /// May take long. Only schemas that were imported can be invalid.
    pub(super) fn get(
        &self,
        registry: &RegistryState,
        context: &str,
        stored: &Arc<StoredSchema>,
    ) -> Result<Arc<Schema>, InvalidSchema> {
        if let Some(schema) = self.cached(stored) {
            return Ok(schema);
        }
        let (schema, text_bytes) = parse(registry, context, stored, Schema::parse_stored)?;
        let size_bytes = schema.size_bytes(text_bytes) + PARSED_BYTES_MIN;
        let schema = Arc::new(schema);
        let mut table = self.0.lock();
        let is_full = table.size_bytes + size_bytes > PARSED_SCHEMAS_BYTES_MAX;
        let forgotten = is_full.then(|| std::mem::take(&mut *table));
        let entry = (Arc::clone(stored), Arc::clone(&schema));
        if table
            .entries
            .insert(Arc::as_ptr(stored).addr(), entry)
            .is_none()
        {
            table.size_bytes += size_bytes;
        }
        // Freeing them takes time, in which produce requests must not wait for the lock.
        drop((table, forgotten));
        Ok(schema)
    }
}

/// Returns the schema, and the size of all texts that it is made of.
pub(super) fn parse(
    registry: &RegistryState,
    context: &str,
    stored: &StoredSchema,
    parser: impl FnOnce(SchemaType, &str, &[ReferencedText<'_>]) -> Result<Schema, InvalidSchema>,
) -> Result<(Schema, usize), InvalidSchema> {
    let schema_type = SchemaType::from_name(&stored.schema_type);
    let schema_type =
        schema_type.ok_or_else(|| InvalidSchema("the schema type is unknown".into()))?;
    let mut resolver = ReferenceResolver {
        registry,
        schema_type: &stored.schema_type,
        seen: BTreeSet::new(),
        texts: Vec::new(),
        size_bytes: 0,
    };
    resolver.add(context, &stored.references)?;
    let schema = parser(schema_type, &stored.text, &resolver.texts)?;
    Ok((schema, stored.text.len() + resolver.size_bytes))
}

struct ReferenceResolver<'a> {
    registry: &'a RegistryState,
    schema_type: &'a str,
    /// The names of references: the first of each counts, and circles end.
    seen: BTreeSet<&'a str>,
    /// Each after those that it needs.
    texts: Vec<ReferencedText<'a>>,
    size_bytes: usize,
}

impl<'a> ReferenceResolver<'a> {
    fn add(
        &mut self,
        context: &str,
        references: &'a [SchemaReference],
    ) -> Result<(), InvalidSchema> {
        for reference in references {
            if !self.seen.insert(&reference.name) {
                continue;
            }
            let subject = reference.subject_from(context);
            let schema = self.find(&subject, reference.version)?;
            self.size_bytes += schema.text.len();
            if self.seen.len() > REFERENCED_SCHEMAS_MAX || self.size_bytes > REFERENCED_BYTES_MAX {
                return Err(InvalidSchema(format!(
                    "the schema's references exceed the limit of {REFERENCED_SCHEMAS_MAX} schemas or \
                     {REFERENCED_BYTES_MAX} bytes"
                )));
            }
            self.add(subject.context(), &schema.references)?;
            self.texts.push(ReferencedText {
                name: &reference.name,
                text: &schema.text,
            });
        }
        Ok(())
    }

    fn find(&self, subject: &SubjectName, version: i32) -> Result<&'a StoredSchema, InvalidSchema> {
        let which = || format!("referenced version {version} of subject '{subject}'");
        let found = self.registry.version(subject, version);
        let found = found.ok_or_else(|| InvalidSchema(format!("{} does not exist", which())))?;
        let schema = self.registry.schema_of(subject, found);
        if schema.schema_type == self.schema_type {
            Ok(schema)
        } else {
            Err(InvalidSchema(format!(
                "{} has a different schema type",
                which()
            )))
        }
    }
}
