//! The limits of Protobuf schemas, and the rules that the linker relies on without checking them.

use std::fmt::Display;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

/// Of all kinds, those in the values of options too.
pub(super) const BRACKET_DEPTH_MAX: usize = 72;
/// As in protoc.
const MESSAGE_DEPTH_MAX: usize = 31;
/// Parts of the name of an option, and messages within its value.
pub(super) const OPTION_DEPTH_MAX: usize = 16;
/// All options of a file, written as text.
pub(super) const OPTION_BYTES_MAX: usize = 4 << 20;
/// Each range of `extensions 1, 2, 3 [options];` gets a copy of the options.
pub(super) const RANGE_OPTION_BYTES_MAX: usize = 64 << 10;
/// With package and enclosing messages, which the linker copies for each field.
const FULL_NAME_BYTES_MAX: usize = 512;
pub(super) const WRITTEN_NAME_BYTES_MAX: usize = 1024;
/// The fields of a message, or the values of an enum.
const MEMBERS_MAX: usize = 10_000;
/// The reserved and extension ranges of a message or an enum. The linker goes through them for each member.
const RANGES_MAX: usize = 1000;
/// In a schema and its imports. The linker goes through them for each custom option.
pub(super) const EXTENSIONS_MAX: usize = 2000;
/// Also by way of other files.
pub(super) const IMPORTS_MAX: usize = 500;
pub(super) const IMPORT_DEPTH_MAX: usize = 64;
/// Messages within a record, as in Google's parsers.
pub(super) const RECORD_DEPTH_MAX: usize = 100;
pub(super) const INCOMPATIBILITIES_MAX: usize = 100;
const EXCERPT_CHARS_MAX: usize = 100;
const LIBRARY_MESSAGE_CHARS_MAX: usize = 300;

/// The linker takes whatever has one of these names for the definition of options.
const OPTION_HOLDERS: [&str; 9] = [
    "File",
    "Message",
    "Field",
    "Oneof",
    "ExtensionRange",
    "Enum",
    "EnumValue",
    "Service",
    "Method",
];

pub(super) fn at_most(count: usize, limit: usize, what: &str) -> Result<(), String> {
    if count <= limit {
        Ok(())
    } else {
        Err(format!("exceeded the limit of {limit} {what}"))
    }
}

/// As much of a user's text as a message may show.
pub(super) fn excerpt(text: &str) -> String {
    cut(text, EXCERPT_CHARS_MAX)
}

/// These quote the user's text in full.
pub(super) fn library_message(error: &dyn Display) -> String {
    cut(&error.to_string(), LIBRARY_MESSAGE_CHARS_MAX)
}

fn cut(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

pub(super) fn full_name(scope: &str, name: &str) -> String {
    match scope {
        "" => name.to_owned(),
        _ => format!("{scope}.{name}"),
    }
}

pub(super) fn vet(file: &FileDescriptorProto) -> Result<(), String> {
    let package = file.package();
    vet_name("", package)?;
    at_most(file.dependency.len(), IMPORTS_MAX, "imports")?;
    let imports = 0..file.dependency.len() as i32;
    let mut marked = file.public_dependency.iter().chain(&file.weak_dependency);
    if marked.any(|index| !imports.contains(index)) {
        return Err("the index of a public or weak import is out of range".to_owned());
    }
    for message in &file.message_type {
        vet_message(package, message, 1)?;
    }
    for service in &file.service {
        let scope = vet_name(package, service.name())?;
        for method in &service.method {
            vet_name(&scope, method.name())?;
        }
    }
    file.enum_type
        .iter()
        .try_for_each(|it| vet_enum(package, it))?;
    file.extension
        .iter()
        .try_for_each(|it| vet_field(package, it, 0))
}

fn vet_name(scope: &str, name: &str) -> Result<String, String> {
    let name = full_name(scope, name);
    at_most(name.len(), FULL_NAME_BYTES_MAX, "bytes in a full name").map_err(within(&name))?;
    Ok(name)
}

fn within(name: &str) -> impl Fn(String) -> String {
    move |why| format!("'{}': {why}", excerpt(name))
}

fn vet_message(scope: &str, message: &DescriptorProto, depth: usize) -> Result<(), String> {
    let name = vet_name(scope, message.name())?;
    vet_shape(&name, message, depth).map_err(within(&name))?;
    for field in &message.field {
        vet_field(&name, field, message.oneof_decl.len())?;
    }
    for oneof in &message.oneof_decl {
        vet_name(&name, oneof.name())?;
    }
    for nested in &message.nested_type {
        vet_message(&name, nested, depth + 1)?;
    }
    message
        .enum_type
        .iter()
        .try_for_each(|it| vet_enum(&name, it))?;
    message
        .extension
        .iter()
        .try_for_each(|it| vet_field(&name, it, 0))
}

fn vet_shape(name: &str, message: &DescriptorProto, depth: usize) -> Result<(), String> {
    at_most(depth, MESSAGE_DEPTH_MAX, "levels of nested messages")?;
    at_most(message.field.len(), MEMBERS_MAX, "fields in a message")?;
    let holder = name
        .strip_prefix("google.protobuf.")
        .and_then(|it| it.strip_suffix("Options"));
    if holder.is_some_and(|it| OPTION_HOLDERS.contains(&it)) {
        return Err("this message type is built in: import google/protobuf/descriptor.proto instead of defining it".to_owned());
    }
    if claims_map_entry(message) && !has_key_and_value(message) {
        return Err(
            "a map entry must have exactly two fields: a key (number 1) of an integer, bool or \
             string type, and a value (number 2)"
                .into(),
        );
    }
    let reserved = message
        .reserved_range
        .iter()
        .map(|it| (it.start(), it.end()));
    let extensions = message
        .extension_range
        .iter()
        .map(|it| (it.start(), it.end()));
    let ranges = reserved.chain(extensions);
    vet_ranges(
        ranges
            .map(|(start, end)| (start, end.saturating_sub(1)))
            .collect(),
    )
}

fn claims_map_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|options| {
        options.map_entry()
            || options.uninterpreted_option.iter().any(|option| {
                let is_named = option.name.iter().any(|it| it.name_part == "map_entry");
                is_named && option.identifier_value() == "true"
            })
    })
}

fn has_key_and_value(entry: &DescriptorProto) -> bool {
    let numbered = |number| entry.field.iter().find(|it| it.number() == number);
    let is_single = |it: &FieldDescriptorProto| it.label() != Label::Repeated;
    let is_key = |key: &FieldDescriptorProto| {
        key.type_name.is_none() && !matches!(key.r#type(), Type::Double | Type::Float | Type::Bytes)
    };
    entry.field.len() == 2
        && entry.field.iter().all(is_single)
        && numbered(1).is_some_and(is_key)
        && numbered(2).is_some()
}

fn vet_field(scope: &str, field: &FieldDescriptorProto, oneofs: usize) -> Result<(), String> {
    let name = vet_name(scope, field.name())?;
    let has_type = field.r#type.is_some_and(|it| Type::try_from(it).is_ok());
    let in_range = |index| usize::try_from(index).is_ok_and(|it| it < oneofs);
    let why = if !has_type && field.type_name().is_empty() {
        "the field has no type"
    } else if !field.oneof_index.is_none_or(in_range) {
        "the field refers to a oneof that does not exist"
    } else if field.oneof_index.is_some() && field.label() != Label::Optional {
        "a field in a oneof cannot be repeated or required"
    } else {
        return Ok(());
    };
    Err(within(&name)(why.to_owned()))
}

fn vet_enum(scope: &str, enumeration: &EnumDescriptorProto) -> Result<(), String> {
    let name = vet_name(scope, enumeration.name())?;
    for value in &enumeration.value {
        vet_name(scope, value.name())?;
    }
    let ranges = enumeration
        .reserved_range
        .iter()
        .map(|it| (it.start(), it.end()));
    at_most(enumeration.value.len(), MEMBERS_MAX, "values in an enum")
        .and_then(|()| vet_ranges(ranges.collect()))
        .map_err(within(&name))
}

/// Each has its first and its last number. The linker would make an error for each pair of a member and a range.
fn vet_ranges(mut ranges: Vec<(i32, i32)>) -> Result<(), String> {
    at_most(ranges.len(), RANGES_MAX, "reserved and extension ranges")?;
    if let Some((first, last)) = ranges.iter().find(|(first, last)| first > last) {
        return Err(format!("the range {first} to {last} is empty"));
    }
    ranges.sort_unstable();
    match ranges.windows(2).find(|pair| pair[1].0 <= pair[0].1) {
        Some(pair) => Err(format!(
            "two reserved or extension ranges overlap at number {}",
            pair[1].0
        )),
        None => Ok(()),
    }
}
