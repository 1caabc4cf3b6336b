//! What comparing and checking need of a schema: its messages and the imported ones that they use. It is much smaller
//! than the linker's pool, and is read without counting references.

use std::collections::BTreeMap;

use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{Cardinality, FileDescriptor, Kind, MessageDescriptor, Syntax};

use super::aliases;
use super::limits::full_name;
use super::text::real_oneof;

pub(super) struct ProtobufModel {
    pub(super) package: String,
    pub(super) messages: Vec<ProtobufMessage>,
    /// Places in `messages`, in the order of declaration.
    pub(super) top_level: Vec<usize>,
}

pub(super) struct ProtobufMessage {
    /// The full name.
    pub(super) name: String,
    /// The length of its package's name with the dot.
    pub(super) package_bytes: usize,
    pub(super) is_imported: bool,
    pub(super) is_map_entry: bool,
    /// Sorted by number.
    pub(super) fields: Vec<ProtobufField>,
    /// The numbers of the required fields, sorted.
    pub(super) required: Vec<u32>,
    pub(super) oneofs: Vec<String>,
    /// Those that the text declares. It is empty if the message is imported.
    pub(super) nested: Vec<usize>,
    /// The same for a writer that counts the entries of maps although the text does not declare them, or the other way round.
    pub(super) nested_otherwise: Vec<usize>,
}

pub(super) struct ProtobufField {
    pub(super) number: u32,
    pub(super) name: String,
    pub(super) kind: ProtobufKind,
    pub(super) label: Cardinality,
    /// A plain field of proto3 has none, and neither has a member of a oneof.
    pub(super) has_label: bool,
    pub(super) oneof: Option<usize>,
    pub(super) is_extension: bool,
}

/// Scalar types that can read each other are one kind.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum ProtobufKind {
    /// With `bool` and enums.
    Varint,
    Zigzag,
    Fixed32,
    Fixed64,
    Float,
    Double,
    /// With the strings of proto2.
    Bytes,
    Utf8,
    Message(usize),
    Group(usize),
}

impl ProtobufMessage {
    pub(super) fn field(&self, number: u32) -> Option<&ProtobufField> {
        let place = self
            .fields
            .binary_search_by_key(&number, |it| it.number)
            .ok()?;
        Some(&self.fields[place])
    }
}

impl ProtobufModel {
    /// `written` is the same file as it was parsed.
    pub(super) fn of(file: &FileDescriptor, written: &FileDescriptorProto) -> Self {
        let mut found = ProtobufPlaces::default();
        let top_level = file.messages().map(|it| found.place(it)).collect();
        let mut messages = Vec::new();
        while let Some(next) = found.messages.get(messages.len()).cloned() {
            messages.push(found.message(&next, next.parent_file() != *file));
        }
        let mut pending = Vec::from_iter(
            written
                .message_type
                .iter()
                .map(|it| (full_name(written.package(), it.name()), it)),
        );
        while let Some((name, message)) = pending.pop() {
            let inner = Vec::from_iter(
                message
                    .nested_type
                    .iter()
                    .map(|it| (full_name(&name, it.name()), it)),
            );
            let (mut declared, mut otherwise) = (Vec::new(), Vec::new());
            for (name, nested) in &inner {
                let Some(&place) = found.by_name.get(name) else {
                    continue;
                };
                let is_declared = nested.options.as_ref().is_none_or(|it| !it.map_entry());
                declared.extend(is_declared.then_some(place));
                otherwise.extend((!is_declared || !messages[place].is_map_entry).then_some(place));
            }
            if let Some(&place) = found.by_name.get(&name) {
                (messages[place].nested, messages[place].nested_otherwise) = (declared, otherwise);
            }
            pending.extend(inner);
        }
        ProtobufModel {
            package: file.package_name().to_owned(),
            messages,
            top_level,
        }
    }
}

#[derive(Default)]
struct ProtobufPlaces {
    messages: Vec<MessageDescriptor>,
    by_name: BTreeMap<String, usize>,
}

impl ProtobufPlaces {
    fn place(&mut self, message: MessageDescriptor) -> usize {
        *self
            .by_name
            .entry(message.full_name().to_owned())
            .or_insert_with(|| {
                self.messages.push(message);
                self.messages.len() - 1
            })
    }

    fn message(&mut self, message: &MessageDescriptor, is_imported: bool) -> ProtobufMessage {
        let mut fields = Vec::new();
        for field in message.fields() {
            let proto = field.field_descriptor_proto();
            let is_plain = field.parent_file().syntax() == Syntax::Proto3
                && field.cardinality() == Cardinality::Optional;
            fields.push(ProtobufField {
                number: field.number(),
                name: aliases::removed(field.name()).into_owned(),
                has_label: proto.proto3_optional() || (!is_plain && proto.oneof_index.is_none()),
                kind: self.kind(field.kind(), field.is_group(), &field.parent_file()),
                label: field.cardinality(),
                oneof: real_oneof(proto),
                is_extension: false,
            });
        }
        for field in message.extensions() {
            fields.push(ProtobufField {
                number: field.number(),
                name: field.name().to_owned(),
                kind: self.kind(field.kind(), field.is_group(), &field.parent_file()),
                label: field.cardinality(),
                has_label: true,
                oneof: None,
                is_extension: true,
            });
        }
        fields.sort_by_key(|it| it.number);
        let required = fields.iter().filter(|it| it.label == Cardinality::Required);
        for nested in message.child_messages().filter(|_| !is_imported) {
            self.place(nested);
        }
        ProtobufMessage {
            name: message.full_name().to_owned(),
            package_bytes: message.package_name().len()
                + usize::from(!message.package_name().is_empty()),
            is_imported,
            is_map_entry: message.is_map_entry(),
            required: required.map(|it| it.number).collect(),
            oneofs: message.oneofs().map(|it| it.name().to_owned()).collect(),
            nested: Vec::new(),
            nested_otherwise: Vec::new(),
            fields,
        }
    }

    fn kind(&mut self, kind: Kind, is_group: bool, file: &FileDescriptor) -> ProtobufKind {
        match kind {
            Kind::Int32
            | Kind::Int64
            | Kind::Uint32
            | Kind::Uint64
            | Kind::Bool
            | Kind::Enum(_) => ProtobufKind::Varint,
            Kind::Sint32 | Kind::Sint64 => ProtobufKind::Zigzag,
            Kind::Fixed32 | Kind::Sfixed32 => ProtobufKind::Fixed32,
            Kind::Fixed64 | Kind::Sfixed64 => ProtobufKind::Fixed64,
            Kind::Float => ProtobufKind::Float,
            Kind::Double => ProtobufKind::Double,
            Kind::String if file.syntax() == Syntax::Proto3 => ProtobufKind::Utf8,
            Kind::String | Kind::Bytes => ProtobufKind::Bytes,
            Kind::Message(group) if is_group => ProtobufKind::Group(self.place(group)),
            Kind::Message(message) => ProtobufKind::Message(self.place(message)),
        }
    }
}
