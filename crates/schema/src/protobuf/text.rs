//! The canonical text of a descriptor with written options, laid out as Confluent's registry does it.
//!
//! Records name their message by its index, and the messages behind groups count. So where a nested message was
//! declared before a group, it is printed before that field too.

use std::collections::BTreeMap;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    MethodDescriptorProto, ServiceDescriptorProto,
};

use super::limits::full_name;
use super::maps::entry_name;
use super::option_text::{default_text, enclose, indent, option_text};
use super::tokens::quote;

const FIELD_NUMBER_MAX: i32 = (1 << 29) - 1;

/// The options of a file, a message, a field and so on, each as `name = value`.
macro_rules! options_of {
    ($owner:expr) => {{
        let written = $owner
            .options
            .iter()
            .flat_map(|it| &it.uninterpreted_option);
        written.map(option_text).collect::<Vec<String>>()
    }};
}

pub(super) fn file_text(file: &FileDescriptorProto) -> String {
    let is_proto3 = file.syntax() == "proto3";
    let mut head = format!("syntax = \"proto{}\";\n", if is_proto3 { 3 } else { 2 });
    if !file.package().is_empty() {
        head += &format!("package {};\n", file.package());
    }
    let mut scope = ProtobufScope::new(is_proto3, file.package().to_owned(), &file.message_type);
    let extensions = scope.extensions(&file.extension);
    let types = scope.messages_before(usize::MAX) + &enums_text(&file.enum_type);
    let services = file.service.iter().map(service_text).collect();
    let options = statements(options_of!(file));
    paragraphs([
        head,
        imports_text(file),
        options,
        types,
        extensions,
        services,
    ])
}

fn paragraphs(parts: impl IntoIterator<Item = String>) -> String {
    let parts: Vec<String> = parts.into_iter().filter(|it| !it.is_empty()).collect();
    parts.join("\n")
}

fn block(head: &str, body: &str) -> String {
    match body {
        "" => format!("{head} {{}}\n"),
        _ => format!("{head} {{\n{}}}\n", indent(body)),
    }
}

fn statements(options: Vec<String>) -> String {
    options
        .into_iter()
        .map(|it| format!("option {it};\n"))
        .collect()
}

fn bracketed(options: &[String]) -> String {
    match options {
        [] => String::new(),
        [only] => format!(" [{only}]"),
        _ => format!(" {}", enclose('[', options, ']')),
    }
}

fn imports_text(file: &FileDescriptorProto) -> String {
    let mut by_kind = [String::new(), String::new(), String::new()];
    for (index, name) in (0..).zip(&file.dependency) {
        let (place, kind) = match index {
            _ if file.public_dependency.contains(&index) => (1, "public "),
            _ if file.weak_dependency.contains(&index) => (2, "weak "),
            _ => (0, ""),
        };
        by_kind[place] += &format!("import {kind}{};\n", quote(name.as_bytes()));
    }
    by_kind.concat()
}

fn range_text(first: i32, last: i32, max: i32) -> String {
    match last {
        _ if last == first => first.to_string(),
        _ if last >= max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
}

fn reserved_text(ranges: impl Iterator<Item = String>, names: &[String]) -> String {
    let names = names.iter().map(|it| quote(it.as_bytes()));
    ranges
        .chain(names)
        .map(|it| format!("reserved {it};\n"))
        .collect()
}

fn enums_text(enumerations: &[EnumDescriptorProto]) -> String {
    let enum_text = |enumeration: &EnumDescriptorProto| {
        let ranges = enumeration.reserved_range.iter();
        let ranges = ranges.map(|it| range_text(it.start(), it.end(), i32::MAX));
        let mut values = statements(options_of!(enumeration));
        for value in &enumeration.value {
            let options = bracketed(&options_of!(value));
            values += &format!("{} = {}{options};\n", value.name(), value.number());
        }
        let body = paragraphs([reserved_text(ranges, &enumeration.reserved_name), values]);
        block(&format!("enum {}", enumeration.name()), &body)
    };
    enumerations.iter().map(enum_text).collect()
}

fn service_text(service: &ServiceDescriptorProto) -> String {
    let methods = service.method.iter().map(method_text).collect();
    let body = paragraphs([statements(options_of!(service)), methods]);
    block(&format!("service {}", service.name()), &body)
}

fn method_text(method: &MethodDescriptorProto) -> String {
    let stream = |is_stream| if is_stream { "stream " } else { "" };
    let head = format!(
        "rpc {} ({}{}) returns ({}{})",
        method.name(),
        stream(method.client_streaming()),
        method.input_type(),
        stream(method.server_streaming()),
        method.output_type(),
    );
    match statements(options_of!(method)).as_str() {
        "" => head + ";\n",
        options => block(&head, options),
    }
}

fn type_text(field: &FieldDescriptorProto) -> String {
    match (field.r#type(), field.type_name()) {
        // A group without its message: the parser will reject it.
        (Type::Group, _) => "group".to_owned(),
        (Type::Message | Type::Enum, name) => name.to_owned(),
        (scalar, "") => scalar
            .as_str_name()
            .trim_start_matches("TYPE_")
            .to_lowercase(),
        (_, name) => name.to_owned(),
    }
}

/// Not the one that stands behind `optional` in proto3.
pub(super) fn real_oneof(field: &FieldDescriptorProto) -> Option<usize> {
    let index = field.oneof_index.filter(|_| !field.proto3_optional())?;
    usize::try_from(index).ok()
}

pub(super) fn has_groups(message: &DescriptorProto) -> bool {
    message.field.iter().any(|it| it.r#type() == Type::Group)
}

/// Whether `map<key, value>` says all about it.
fn is_plain_map_entry(entry: &DescriptorProto) -> bool {
    let is_plain = |field: &FieldDescriptorProto, name, number| {
        (field.name(), field.number(), field.label()) == (name, number, Label::Optional)
            && field.default_value.is_none()
            && options_of!(field).is_empty()
    };
    entry
        .options
        .as_ref()
        .is_some_and(|it| it.map_entry() && it.uninterpreted_option.is_empty())
        && entry.nested_type.is_empty()
        && entry.enum_type.is_empty()
        && entry.extension.is_empty()
        && entry.oneof_decl.is_empty()
        && matches!(&entry.field[..], [key, value] if is_plain(key, "key", 1) && is_plain(value, "value", 2))
}

/// A file or a message, with the messages declared in it.
struct ProtobufScope<'a> {
    is_proto3: bool,
    name: String,
    messages: &'a [DescriptorProto],
    /// The indexes of the messages that no field has claimed as its map entry or group.
    unclaimed: BTreeMap<&'a str, usize>,
    /// By index, the messages that are still to be printed, each with the extension whose group it is.
    pending: BTreeMap<usize, Option<&'a FieldDescriptorProto>>,
}

/// A field, and the index of its map entry or group.
type ProtobufMember<'a> = (&'a FieldDescriptorProto, Option<usize>);

impl<'a> ProtobufScope<'a> {
    fn new(is_proto3: bool, name: String, messages: &'a [DescriptorProto]) -> Self {
        let unclaimed = messages.iter().map(|it| it.name()).zip(0..).collect();
        let pending = (0..messages.len()).map(|index| (index, None)).collect();
        ProtobufScope {
            is_proto3,
            name,
            messages,
            unclaimed,
            pending,
        }
    }

    fn claim(&mut self, field: &FieldDescriptorProto) -> Option<usize> {
        let name = field.type_name().rsplit('.').next()?;
        let index = *self.unclaimed.get(name)?;
        let is_here = field.type_name() == name
            || field.type_name().strip_prefix('.') == Some(&full_name(&self.name, name));
        let is_map = field.label() == Label::Repeated
            && field.extendee.is_none()
            && name == entry_name(field.name())
            && is_plain_map_entry(&self.messages[index]);
        if !is_here || !(is_map || field.r#type() == Type::Group) {
            return None;
        }
        self.pending.remove(&index);
        self.unclaimed.remove(name)
    }

    /// Those that are groups are left to [`Self::messages_before`].
    fn extensions(&mut self, extensions: &'a [FieldDescriptorProto]) -> String {
        let mut plain = Vec::new();
        for extension in extensions {
            match self.claim(extension) {
                Some(group) => drop(self.pending.insert(group, Some(extension))),
                None => plain.push(extension),
            }
        }
        let blocks = plain
            .chunk_by(|one, next| one.extendee == next.extendee)
            .map(|fields| {
                let body: String = fields
                    .iter()
                    .map(|it| self.field_text((it, None)))
                    .collect();
                block(&format!("extend {}", fields[0].extendee()), &body)
            });
        blocks.collect()
    }

    fn messages_before(&mut self, end: usize) -> String {
        let mut text = String::new();
        while let Some(next) = self.pending.first_entry().filter(|it| *it.key() < end) {
            text += &match next.remove_entry() {
                (index, None) => {
                    let message = &self.messages[index];
                    block(
                        &format!("message {}", message.name()),
                        &self.body_text(message),
                    )
                }
                (group, Some(extension)) => {
                    let head = format!("extend {}", extension.extendee());
                    block(&head, &self.field_text((extension, Some(group))))
                }
            };
        }
        text
    }

    fn body_text(&self, message: &DescriptorProto) -> String {
        let name = full_name(&self.name, message.name());
        let mut inner = ProtobufScope::new(self.is_proto3, name, &message.nested_type);
        let range = |start, end: i32| range_text(start, end.saturating_sub(1), FIELD_NUMBER_MAX);
        let reserved = message
            .reserved_range
            .iter()
            .map(|it| range(it.start(), it.end()));
        let reserved = reserved_text(reserved, &message.reserved_name);
        let mut options = options_of!(message);
        if message.options.as_ref().is_some_and(|it| it.map_entry()) {
            options.insert(0, "map_entry = true".to_owned());
        }
        let ranges = message.extension_range.iter().map(|it| {
            let options = bracketed(&options_of!(it));
            format!("extensions {}{options};\n", range(it.start(), it.end()))
        });
        let extensions = inner.extensions(&message.extension);
        let [fields, oneofs] = inner.members_text(message);
        let types = inner.messages_before(usize::MAX) + &enums_text(&message.enum_type);
        paragraphs([
            reserved,
            statements(options),
            fields,
            oneofs,
            ranges.collect(),
            types,
            extensions,
        ])
    }

    /// The fields, and the oneofs. With groups, which records can name, the order stays as it is.
    fn members_text(&mut self, message: &'a DescriptorProto) -> [String; 2] {
        let members: Vec<ProtobufMember<'a>> = message
            .field
            .iter()
            .map(|it| (it, self.claim(it)))
            .collect();
        let group_of =
            |(field, index): &ProtobufMember<'_>| index.filter(|_| field.r#type() == Type::Group);
        let mut claimed: Vec<usize> = members.iter().filter_map(group_of).collect();
        claimed.sort_unstable();
        let mut claimed = claimed.into_iter();
        let mut oneofs = BTreeMap::<usize, Vec<ProtobufMember<'a>>>::new();
        for member in &members {
            if let Some(oneof) = real_oneof(member.0) {
                oneofs.entry(oneof).or_default().push(*member);
            }
        }
        let oneofs_place = usize::from(!has_groups(message));
        let mut texts = [String::new(), String::new()];
        for member in members {
            let oneof = real_oneof(member.0);
            let together = oneof.map_or(vec![member], |it| oneofs.remove(&it).unwrap_or_default());
            for _ in together.iter().filter_map(group_of) {
                texts[0] += &self.messages_before(claimed.next().unwrap_or_default());
            }
            let fields: String = together.iter().map(|it| self.field_text(*it)).collect();
            match oneof.and_then(|it| message.oneof_decl.get(it)) {
                Some(oneof) if !fields.is_empty() => {
                    let body = paragraphs([statements(options_of!(oneof)), fields]);
                    texts[oneofs_place] += &block(&format!("oneof {}", oneof.name()), &body);
                }
                _ => texts[0] += &fields,
            }
        }
        texts
    }

    fn field_text(&self, (field, own): ProtobufMember<'_>) -> String {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if real_oneof(field).is_some() => "",
            Label::Optional if self.is_proto3 && !field.proto3_optional() => "",
            Label::Optional => "optional ",
        };
        let mut options = options_of!(field);
        if let Some(default) = &field.default_value {
            options.push(format!("default = {}", default_text(field, default)));
        }
        if let Some(name) = &field.json_name {
            options.push(format!("json_name = {}", quote(name.as_bytes())));
        }
        let (name, tail) = (
            field.name(),
            format!("= {}{}", field.number(), bracketed(&options)),
        );
        match own.map(|index| &self.messages[index]) {
            None => format!("{label}{} {name} {tail};\n", type_text(field)),
            Some(group) if field.r#type() == Type::Group => block(
                &format!("{label}group {} {tail}", group.name()),
                &self.body_text(group),
            ),
            Some(entry) => {
                let (key, value) = (type_text(&entry.field[0]), type_text(&entry.field[1]));
                format!("map<{key}, {value}> {name} {tail};\n")
            }
        }
    }
}
