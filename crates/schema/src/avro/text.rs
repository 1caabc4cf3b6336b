//! From types to the text of Java's `Schema.toString`. A named type is defined at its first use.
//!
//! That can nest as deep as there are types, so what is left to write is on a stack of our own.

use std::collections::BTreeSet;

use super::json::{AvroJson, AvroMembers};
use super::json_text::{push_json, push_list, push_string};
use super::name::AvroName;
use super::normalize;
use super::types::{AvroField, AvroKind, AvroPrimitive, AvroType, AvroTypeId, AvroTypes};

#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum AvroStyle {
    Plain,
    Normalized,
    /// It is normalized too.
    WithoutComments,
}

/// The types of `known` are written by name only.
pub(super) fn print(
    types: &AvroTypes,
    root: AvroTypeId,
    known: &[AvroTypeId],
    style: AvroStyle,
) -> String {
    let mut printer = AvroPrinter {
        types,
        is_normalized: style != AvroStyle::Plain,
        has_comments: style != AvroStyle::WithoutComments,
        known: known.iter().filter_map(|&id| types[id].name()).collect(),
        left: vec![AvroPiece::Type(root, "")],
        out: String::new(),
    };
    while let Some(piece) = printer.left.pop() {
        match piece {
            AvroPiece::Type(id, namespace) => printer.begin_type(&types[id], namespace),
            AvroPiece::TypeEnd(it) => printer.end_type(it),
            AvroPiece::Field(field, namespace) => printer.begin_field(field, namespace),
            AvroPiece::FieldEnd(field) => printer.end_field(field),
            AvroPiece::Sign(sign) => printer.out.push(sign),
        }
    }
    printer.out
}

/// Types and fields come with the namespace around them.
enum AvroPiece<'a> {
    Type(AvroTypeId, &'a str),
    TypeEnd(&'a AvroType),
    Field(&'a AvroField, &'a str),
    FieldEnd(&'a AvroField),
    Sign(char),
}

struct AvroPrinter<'a> {
    types: &'a AvroTypes,
    is_normalized: bool,
    has_comments: bool,
    known: BTreeSet<&'a AvroName>,
    /// The next piece is the last.
    left: Vec<AvroPiece<'a>>,
    out: String,
}

impl<'a> AvroPrinter<'a> {
    fn begin_type(&mut self, it: &'a AvroType, namespace: &'a str) {
        if let Some(name) = it.name()
            && !self.known.insert(name)
        {
            return push_string(&mut self.out, &name_within(name, namespace));
        }
        let keyword = match &it.kind {
            AvroKind::Union(branches) => {
                return self.list(branches.iter().map(|&id| AvroPiece::Type(id, namespace)));
            }
            AvroKind::Primitive(primitive) if it.properties.is_empty() => {
                return push_string(&mut self.out, primitive.keyword());
            }
            AvroKind::Record(record) if record.is_error && !self.is_normalized => "error",
            kind => kind.keyword(),
        };
        self.out.push_str("{\"type\":");
        push_string(&mut self.out, keyword);
        if let Some(definition) = &it.definition {
            let name = &definition.name;
            self.text_member("name", Some(&name.simple));
            self.text_member(
                "namespace",
                Some(&*name.namespace).filter(|&own| own != namespace),
            );
            let doc = definition.doc.as_deref().filter(|_| self.has_comments);
            self.text_member(
                "doc",
                doc.filter(|doc| !(self.is_normalized && doc.is_empty())),
            );
        }
        self.left.push(AvroPiece::TypeEnd(it));
        self.content(
            &it.kind,
            it.name().map_or(namespace, |name| &name.namespace),
        );
    }

    fn content(&mut self, kind: &'a AvroKind, namespace: &'a str) {
        match kind {
            AvroKind::Array(inner) => {
                self.key("items");
                self.left.push(AvroPiece::Type(*inner, namespace));
            }
            AvroKind::Map(inner) => {
                self.key("values");
                self.left.push(AvroPiece::Type(*inner, namespace));
            }
            AvroKind::Fixed(size) => {
                self.key("size");
                self.out.push_str(&size.to_string());
            }
            AvroKind::Enum(enumeration) => {
                self.list_member("symbols", &enumeration.symbols);
                self.text_member("default", enumeration.default.as_deref());
            }
            AvroKind::Record(record) => {
                self.key("fields");
                self.list(
                    record
                        .fields
                        .iter()
                        .map(|field| AvroPiece::Field(field, namespace)),
                );
            }
            AvroKind::Primitive(_) | AvroKind::Union(_) | AvroKind::Forward { .. } => {}
        }
    }

    fn end_type(&mut self, it: &AvroType) {
        if self.is_normalized {
            self.members(&normalize::type_properties(it))
        } else {
            self.members(&it.properties)
        }
        if let Some(name) = it.name()
            && !it.aliases().is_empty()
        {
            let mut aliases: Vec<&AvroName> = it.aliases().iter().collect();
            if self.is_normalized {
                normalize::sort_type_aliases(&mut aliases, name);
            }
            let texts = aliases
                .iter()
                .map(|alias| name_within(alias, &name.namespace));
            self.list_member("aliases", &texts.collect::<Vec<_>>());
        }
        self.out.push('}');
    }

    fn begin_field(&mut self, field: &'a AvroField, namespace: &'a str) {
        self.out.push_str("{\"name\":");
        push_string(&mut self.out, &field.name);
        self.key("type");
        self.left.push(AvroPiece::FieldEnd(field));
        self.left.push(AvroPiece::Type(field.type_id, namespace));
    }

    fn end_field(&mut self, field: &AvroField) {
        self.text_member("doc", field.doc.as_deref().filter(|_| self.has_comments));
        match &field.default {
            Some(default) if self.is_normalized => {
                let default = normalize::value(self.types, Some(field.type_id), default);
                self.member("default", &default);
            }
            Some(default) => self.member("default", default),
            None => {}
        }
        self.text_member("order", field.order);
        if !field.aliases.is_empty() {
            let mut aliases = field.aliases.clone();
            if self.is_normalized {
                aliases.sort_by(|one, other| normalize::java_order(one, other));
            }
            self.list_member("aliases", &aliases);
        }
        if self.is_normalized {
            self.members(&normalize::properties(&field.properties))
        } else {
            self.members(&field.properties)
        }
        self.out.push('}');
    }

    fn list(&mut self, pieces: impl DoubleEndedIterator<Item = AvroPiece<'a>>) {
        self.out.push('[');
        self.left.push(AvroPiece::Sign(']'));
        for (index, piece) in pieces.rev().enumerate() {
            if index > 0 {
                self.left.push(AvroPiece::Sign(','));
            }
            self.left.push(piece);
        }
    }

    /// Never the first of its object.
    fn key(&mut self, key: &str) {
        self.out.push(',');
        push_string(&mut self.out, key);
        self.out.push(':');
    }

    fn member(&mut self, key: &str, value: &AvroJson) {
        self.key(key);
        push_json(&mut self.out, value);
    }

    fn members(&mut self, members: &AvroMembers) {
        for (key, value) in members {
            self.member(key, value);
        }
    }

    fn text_member(&mut self, key: &str, text: Option<&str>) {
        if let Some(text) = text {
            self.key(key);
            push_string(&mut self.out, text);
        }
    }

    fn list_member(&mut self, key: &str, texts: &[String]) {
        self.key(key);
        push_list(&mut self.out, ['[', ']'], texts, |out, text| {
            push_string(out, text)
        });
    }
}

/// Without the namespace if it is the one around, and the rest cannot be taken for a keyword.
fn name_within(name: &AvroName, namespace: &str) -> String {
    let simple = name.simple.as_str();
    let is_keyword = AvroPrimitive::from_keyword(simple).is_some()
        || matches!(
            simple,
            "record" | "enum" | "fixed" | "array" | "map" | "union"
        );
    if *name.namespace == *namespace && !is_keyword {
        simple.to_owned()
    } else {
        name.to_string()
    }
}
