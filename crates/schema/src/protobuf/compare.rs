//! Whether a reader can read what a writer wrote, by the rules and with the error types of Confluent's registry. Messages
//! are paired by name and fields by number. Each pair is compared once, so the work grows only with the schemas.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost_reflect::Cardinality::{Repeated, Required};

use super::limits::{INCOMPATIBILITIES_MAX, excerpt, full_name};
use super::model::ProtobufKind::{Bytes, Group, Message, Utf8};
use super::model::{ProtobufField, ProtobufMessage, ProtobufModel};

pub(super) fn incompatibilities(reader: &ProtobufModel, writer: &ProtobufModel) -> Vec<String> {
    let mut comparison = ProtobufComparison {
        reader,
        writer,
        seen: BTreeSet::new(),
        pending: VecDeque::new(),
        found: Vec::new(),
    };
    if reader.package != writer.package {
        let (new, old) = (excerpt(&reader.package), excerpt(&writer.package));
        let why =
            format!("The package is '{new}' in the reader's schema and '{old}' in the writer's");
        comparison.report("PACKAGE_CHANGED", &why);
    }
    comparison.declarations(&reader.top_level, &writer.top_level);
    while let Some((new, old)) = comparison.pending.pop_front() {
        let (new, old) = (&reader.messages[new], &writer.messages[old]);
        comparison.fields(new, old);
        comparison.oneofs(new, old);
        if !new.is_imported {
            comparison.declarations(&new.nested, &old.nested);
        }
    }
    comparison.found
}

/// `new` is always the reader's, and `old` the writer's.
struct ProtobufComparison<'a> {
    reader: &'a ProtobufModel,
    writer: &'a ProtobufModel,
    seen: BTreeSet<(usize, usize)>,
    pending: VecDeque<(usize, usize)>,
    found: Vec<String>,
}

/// Without its package. A change of the schema's own package is reported once, and an imported message may move.
fn local_name(model: &ProtobufModel, place: usize) -> &str {
    let message = &model.messages[place];
    &message.name[message.package_bytes..]
}

fn map_entry<'a>(model: &'a ProtobufModel, field: &ProtobufField) -> Option<&'a ProtobufMessage> {
    match field.kind {
        Message(place) if field.label == Repeated => {
            Some(&model.messages[place]).filter(|it| it.is_map_entry)
        }
        _ => None,
    }
}

fn own_field(message: &ProtobufMessage, number: u32) -> Option<&ProtobufField> {
    message.field(number).filter(|it| !it.is_extension)
}

fn place_of(message: &ProtobufMessage, field: &ProtobufField) -> String {
    let name = excerpt(&full_name(&message.name, &field.name));
    format!("field {} ('{name}')", field.number)
}

impl ProtobufComparison<'_> {
    fn report(&mut self, error_type: &str, description: &str) {
        if self.found.len() < INCOMPATIBILITIES_MAX {
            self.found.push(format!(
                "{{errorType:\"{error_type}\", description:\"{description}\"}}"
            ));
        }
    }

    fn compare_later(&mut self, new: usize, old: usize) {
        if self.seen.insert((new, old)) {
            self.pending.push_back((new, old));
        }
    }

    fn declarations(&mut self, new: &[usize], old: &[usize]) {
        let (reader, writer) = (self.reader, self.writer);
        let by_name: BTreeMap<&str, usize> = new
            .iter()
            .map(|it| (local_name(reader, *it), *it))
            .collect();
        // Map entries come and go with their fields.
        for &old in old.iter().filter(|it| !writer.messages[**it].is_map_entry) {
            match by_name.get(local_name(writer, old)) {
                Some(&new) => self.compare_later(new, old),
                None => {
                    let name = excerpt(&writer.messages[old].name);
                    let why =
                        format!("The reader's schema is missing the writer's message '{name}'");
                    self.report("MESSAGE_REMOVED", &why);
                }
            }
        }
    }

    fn fields(&mut self, new: &ProtobufMessage, old: &ProtobufMessage) {
        for field in old.fields.iter().filter(|it| it.label == Required) {
            if own_field(new, field.number).is_none() {
                let why = format!(
                    "The reader's schema is missing the required {}",
                    place_of(old, field)
                );
                self.report("REQUIRED_FIELD_REMOVED", &why);
            }
        }
        for field in new.fields.iter().filter(|it| !it.is_extension) {
            let before = own_field(old, field.number);
            let becomes_required = field.label == Required && before.is_none();
            let change = before.and_then(|before| self.change(field, before));
            let added = (
                "REQUIRED_FIELD_ADDED",
                "is required only in the reader's schema",
            );
            if let Some((error_type, why)) = change.or(becomes_required.then_some(added)) {
                self.report(error_type, &format!("The {} {why}", place_of(new, field)));
            }
        }
    }

    fn change(
        &mut self,
        new: &ProtobufField,
        old: &ProtobufField,
    ) -> Option<(&'static str, &'static str)> {
        let kind_changed = (
            "FIELD_KIND_CHANGED",
            "is of a different kind (scalar, message, group or map) in the writer's schema",
        );
        match (map_entry(self.reader, new), map_entry(self.writer, old)) {
            (None, None) => {}
            // Keys and values are not repeated, so this goes no deeper.
            (Some(new), Some(old)) => {
                return new
                    .fields
                    .iter()
                    .zip(&old.fields)
                    .take(2)
                    .find_map(|(new, old)| self.change(new, old));
            }
            _ => return Some(kind_changed),
        }
        match (new.kind, old.kind) {
            (Message(new), Message(old)) | (Group(new), Group(old)) => {
                if local_name(self.reader, new) != local_name(self.writer, old) {
                    return Some((
                        "FIELD_NAMED_TYPE_CHANGED",
                        "has a different message type in the writer's schema",
                    ));
                }
                // An imported message may be of another version.
                self.compare_later(new, old);
                None
            }
            (Message(_) | Group(_), _) | (_, Message(_) | Group(_)) => Some(kind_changed),
            (Bytes | Utf8, Bytes | Utf8) => None,
            _ if new.kind != old.kind => Some((
                "FIELD_SCALAR_KIND_CHANGED",
                "has an incompatible scalar type in the writer's schema",
            )),
            _ if new.label != old.label && new.has_label && old.has_label => Some((
                "FIELD_NUMERIC_LABEL_CHANGED",
                "is numeric and has a different label (optional, required or repeated) in the \
                 writer's schema",
            )),
            _ => None,
        }
    }

    fn oneofs(&mut self, new: &ProtobufMessage, old: &ProtobufMessage) {
        // A oneof may go as a whole.
        let names = BTreeSet::from_iter(&new.oneofs);
        let survivors = old
            .fields
            .iter()
            .filter(|it| own_field(new, it.number).is_some());
        let kept = BTreeSet::from_iter(survivors.filter_map(|it| it.oneof));
        for field in old
            .fields
            .iter()
            .filter(|it| own_field(new, it.number).is_none())
        {
            if field
                .oneof
                .is_some_and(|it| kept.contains(&it) || names.contains(&old.oneofs[it]))
            {
                let why = format!(
                    "The {} is part of a oneof in the writer's schema, but is missing from the reader's schema",
                    place_of(old, field)
                );
                self.report("ONEOF_FIELD_REMOVED", &why);
            }
        }
        // For each oneof of the reader: how many of its fields the writer has outside of oneofs, and in which the others.
        let mut origins = BTreeMap::<usize, (usize, BTreeSet<usize>)>::new();
        for field in &new.fields {
            if let (Some(oneof), Some(before)) = (field.oneof, own_field(old, field.number)) {
                let (single, oneofs) = origins.entry(oneof).or_default();
                *single += usize::from(before.oneof.is_none());
                oneofs.extend(before.oneof);
            }
        }
        for (oneof, (single, oneofs)) in origins {
            let error_type = match single {
                2.. => "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                _ if single + oneofs.len() > 1 => "FIELD_MOVED_TO_EXISTING_ONEOF",
                _ => continue,
            };
            let name = excerpt(&full_name(&new.name, &new.oneofs[oneof]));
            let why = format!(
                "The reader's oneof '{name}' has fields that the writer may set together, so the \
                     reader would keep only one of them"
            );
            self.report(error_type, &why);
        }
    }
}
