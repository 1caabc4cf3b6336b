//! A valid Avro schema. Its `text` is valid too, with the same references.

use std::sync::OnceLock;

use super::check::{AvroFlaw, AvroWalker};
use super::layout::AvroLayout;
use super::name::shortened;
use super::parse::AvroParser;
use super::place::AvroPlace;
use super::text::{self, AvroStyle};
use super::types::{AvroKind, AvroPrimitive, AvroTypeId, AvroTypes};
use super::unions::is_record;
use super::{check, compare, encode, render, typed};
use crate::exact::ExactOptions;
use crate::schema::{InvalidSchema, JsonStyle, Mismatch, ReferencedText, SchemaRules, TypeNames};
use crate::source_place::SourcePlace;
use crate::typed::{DecodedValue, TypeRules, TypeWalk, ValueType};

pub(crate) struct AvroSchema {
    types: AvroTypes,
    root: AvroTypeId,
    /// The outermost type of each reference.
    referenced: Vec<AvroTypeId>,
    layout: AvroLayout,
    type_names: OnceLock<TypeNames>,
    /// The name of the outermost record, or that of each branch if the outermost type is a union.
    message_types: OnceLock<Vec<Option<String>>>,
}

impl AvroSchema {
    pub(crate) fn parse(
        text: &str,
        references: &[ReferencedText<'_>],
        rules: SchemaRules,
    ) -> Result<Self, InvalidSchema> {
        let schema = Self::read(text, references, rules).map_err(InvalidSchema)?;
        // Printing moves each definition to its first use, which can nest deeper than the original.
        let stored = schema.text();
        if stored != text {
            Self::read(&stored, references, rules).map_err(|why| {
                InvalidSchema(format!(
                    "the schema cannot be stored: the registry rewrites schemas so that each type is defined \
                     where it is first used, and the rewritten schema is invalid: {why}"
                ))
            })?;
        }
        Ok(schema)
    }

    fn read(
        text: &str,
        references: &[ReferencedText<'_>],
        rules: SchemaRules,
    ) -> Result<Self, String> {
        let mut parser = AvroParser::default();
        let mut referenced = Vec::new();
        for reference in references {
            let root = parser.document(reference.text, SchemaRules::Stored);
            let name = shortened(reference.name);
            referenced.push(root.map_err(|why| format!("in the reference '{name}': {why}"))?);
        }
        let root = parser.document(text, rules)?;
        let types = parser.into_types();
        Ok(AvroSchema {
            layout: AvroLayout::new(&types),
            type_names: OnceLock::new(),
            message_types: OnceLock::new(),
            types,
            root,
            referenced,
        })
    }

    pub(crate) fn text(&self) -> String {
        text::print(&self.types, self.root, &self.referenced, AvroStyle::Plain)
    }

    pub(crate) fn normalized_text(&self) -> String {
        text::print(
            &self.types,
            self.root,
            &self.referenced,
            AvroStyle::Normalized,
        )
    }

    pub(crate) fn resolved_text(&self) -> String {
        text::print(&self.types, self.root, &[], AvroStyle::Plain)
    }

    pub(crate) fn without_comments(&self) -> String {
        text::print(&self.types, self.root, &[], AvroStyle::WithoutComments)
    }

    pub(crate) fn identity(&self) -> String {
        text::print(&self.types, self.root, &[], AvroStyle::Normalized)
    }

    pub(crate) fn top_level_fields(&self) -> Vec<String> {
        match &self.types[self.root].kind {
            AvroKind::Record(record) => {
                record.fields.iter().map(|it| it.name.to_string()).collect()
            }
            _ => Vec::new(),
        }
    }

    pub(crate) fn incompatibilities(&self, writer: &Self) -> Vec<String> {
        compare::incompatibilities(&self.types, self.root, &writer.types, writer.root)
    }

    pub(crate) fn check(&self, payload: &[u8]) -> Result<(), Mismatch> {
        check::check(&self.types, &self.layout, self.root, payload)
    }

    pub(crate) fn render(
        &self,
        style: JsonStyle,
        payload: &[u8],
        bytes_max: usize,
    ) -> Result<String, Mismatch> {
        self.check(payload)?;
        render::render(
            &self.types,
            &self.layout,
            self.root,
            style,
            payload,
            bytes_max,
        )
        .map_err(Mismatch)
    }

    pub(crate) fn encode(
        &self,
        style: JsonStyle,
        (options, source): (&ExactOptions<'_>, Option<SourcePlace<'_>>),
        json: &str,
        bytes_max: usize,
    ) -> Result<Vec<u8>, Mismatch> {
        encode::encode(
            &self.types,
            self.root,
            style,
            (options, source),
            json,
            bytes_max,
        )
        .map_err(Mismatch)
    }

    pub(crate) fn type_names(&self) -> &TypeNames {
        self.type_names
            .get_or_init(|| super::unions::type_names(&self.types, self.root))
    }

    pub(crate) fn implies_type(&self, path: &[Option<&str>], name: &str) -> bool {
        super::unions::implies_type(&self.types, self.root, path, name)
    }

    pub(crate) fn message_type(&self, payload: &[u8]) -> Option<&str> {
        let (ids, index) = match &self.types[self.root].kind {
            AvroKind::Union(ids) => {
                let mut reader = AvroWalker::new(&self.layout, payload);
                (&ids[..], reader.index(ids.len(), AvroFlaw::Branch).ok()?)
            }
            _ => (std::slice::from_ref(&self.root), 0),
        };
        let name = |id: &AvroTypeId| is_record(&self.types[*id]).then(|| self.types[*id].label());
        let names = self
            .message_types
            .get_or_init(|| ids.iter().map(name).collect());
        names[index].as_deref()
    }

    pub(crate) fn has_bytes(&self) -> bool {
        let mut kinds = self.types.0.iter().map(|it| &it.kind);
        kinds.any(|it| {
            matches!(
                it,
                AvroKind::Primitive(AvroPrimitive::Bytes) | AvroKind::Fixed(_)
            )
        })
    }

    pub(crate) fn type_name(&self) -> Option<String> {
        self.types[self.root].name().map(ToString::to_string)
    }

    pub(crate) fn root_place(&self) -> AvroPlace<'_> {
        AvroPlace {
            types: &self.types,
            id: self.root,
        }
    }

    pub(crate) fn value_type(
        &self,
        _: Option<&str>,
        rules: TypeRules,
    ) -> Result<ValueType, String> {
        Ok(TypeWalk::run(|walk| {
            typed::data_type((&self.types, rules), self.root, walk).into()
        }))
    }

    pub(crate) fn data_value<'a>(
        &'a self,
        value_type: &ValueType,
        payload: &'a [u8],
    ) -> Result<DecodedValue<'a>, Mismatch> {
        self.check(payload)?;
        let root = (self.root, &value_type.data_type);
        typed::data_value((&self.types, &self.layout), root, payload).map_err(Mismatch)
    }

    pub(crate) fn record_names(&self) -> Vec<String> {
        Vec::from_iter(self.types[self.root].name().map(ToString::to_string))
    }
}
