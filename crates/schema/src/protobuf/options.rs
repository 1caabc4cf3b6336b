//! Options have two forms: *written*, as the parser leaves them in `uninterpreted_option`, and encoded as fields of the
//! options' messages. Text is printed from the first. This file turns the second into the first, in one spelling.

use std::collections::BTreeMap;

use prost::Message;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FileDescriptorProto, OneofOptions, UninterpretedOption,
};
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, ReflectMessage, Value};

use super::limits::{OPTION_BYTES_MAX, OPTION_DEPTH_MAX, at_most, excerpt};
use super::option_text::float_text;
use super::tokens::{is_in_word, quote};

type ProtobufOptionVisitor<'a> = dyn FnMut(&mut Vec<UninterpretedOption>) + 'a;

/// The options of files, messages, fields and so on are types without a common trait.
macro_rules! visit_options {
    ($owner:expr, $visit:expr) => {{
        let mut options = $owner.options.take().unwrap_or_default();
        $visit(&mut options.uninterpreted_option);
        $owner.options = (options.encoded_len() > 0).then_some(options);
    }};
}

/// Visits each place that can have options, also if it has none.
pub(super) fn each_option_list(
    file: &mut FileDescriptorProto,
    visit: &mut ProtobufOptionVisitor<'_>,
) {
    visit_options!(file, visit);
    for message in &mut file.message_type {
        each_in_message(message, visit);
    }
    for enumeration in &mut file.enum_type {
        each_in_enum(enumeration, visit);
    }
    for field in &mut file.extension {
        visit_options!(field, visit);
    }
    for service in &mut file.service {
        visit_options!(service, visit);
        for method in &mut service.method {
            visit_options!(method, visit);
        }
    }
}

fn each_in_message(message: &mut DescriptorProto, visit: &mut ProtobufOptionVisitor<'_>) {
    visit_options!(message, visit);
    for field in message.field.iter_mut().chain(&mut message.extension) {
        visit_options!(field, visit);
    }
    for oneof in &mut message.oneof_decl {
        visit_options!(oneof, visit);
    }
    for range in &mut message.extension_range {
        visit_options!(range, visit);
    }
    for nested in &mut message.nested_type {
        each_in_message(nested, visit);
    }
    for enumeration in &mut message.enum_type {
        each_in_enum(enumeration, visit);
    }
}

fn each_in_enum(enumeration: &mut EnumDescriptorProto, visit: &mut ProtobufOptionVisitor<'_>) {
    visit_options!(enumeration, visit);
    for value in &mut enumeration.value {
        visit_options!(value, visit);
    }
}

/// For each way to write the name of an extension, how many it may mean, and whether it is the full name of one.
pub(super) struct ProtobufExtensionNames(BTreeMap<String, (usize, bool)>);

impl ProtobufExtensionNames {
    pub(super) fn of(pool: &DescriptorPool) -> Self {
        let mut names = BTreeMap::<String, (usize, bool)>::new();
        for extension in pool.all_extensions() {
            let full = extension.full_name();
            let starts = full.match_indices('.').map(|(dot, _)| dot + 1);
            for start in starts.chain([0]) {
                let entry = names.entry(full[start..].to_owned()).or_default();
                *entry = (entry.0 + 1, entry.1 || start == 0);
            }
        }
        ProtobufExtensionNames(names)
    }

    fn is_full_and_clear(&self, name: &str) -> bool {
        self.0.get(name) == Some(&(1, true))
    }

    /// Whether the option may be defined. Full names get a leading dot: else `confluent.field_meta` would be looked for in
    /// a package such as `io.confluent`.
    pub(super) fn resolve(&self, option: &mut UninterpretedOption) -> bool {
        let is_defined = |it: &NamePart| self.0.contains_key(it.name_part.trim_start_matches('.'));
        if !option
            .name
            .iter()
            .filter(|it| it.is_extension)
            .all(is_defined)
        {
            return false;
        }
        for part in &mut option.name {
            if part.is_extension && self.is_full_and_clear(&part.name_part) {
                part.name_part.insert(0, '.');
            }
        }
        true
    }
}

/// Unlike prost's type it keeps custom options; those that the pool defines get their names.
pub(super) fn decode_file(pool: &DescriptorPool, bytes: &[u8]) -> Result<DynamicMessage, String> {
    // A schema may have a message of that name of its own.
    let definitions = pool.get_file_by_name("google/protobuf/descriptor.proto");
    let pool = definitions.map_or_else(DescriptorPool::global, |_| pool.clone());
    let file_type = pool.get_message_by_name("google.protobuf.FileDescriptorProto");
    DynamicMessage::decode(file_type.expect("descriptor.proto defines it"), bytes)
        .map_err(undecodable)
}

fn undecodable(why: prost::DecodeError) -> String {
    format!("the descriptor is invalid: {}", excerpt(&why.to_string()))
}

/// The file with written options; only `map_entry` stays encoded. Options that the pool does not define have no name, and
/// are left out, as are JSON names that need not be said.
pub(super) fn decode_with_written_options(
    pool: &DescriptorPool,
    bytes: &[u8],
) -> Result<FileDescriptorProto, String> {
    let mut file = decode_file(pool, bytes)?;
    file.clear_field_by_name("name");
    file.clear_field_by_name("source_code_info");
    let mut writer = ProtobufOptionWriter {
        names: ProtobufExtensionNames::of(pool),
        bytes: 0,
    };
    writer.rewrite(&mut file)?;
    file.transcode_to().map_err(undecodable)
}

/// `foo_bar` as `fooBar`.
pub(super) fn camel_case(name: &str) -> String {
    let mut camel = String::with_capacity(name.len());
    let mut after_underscore = false;
    for character in name.chars() {
        match character {
            '_' => {}
            _ if after_underscore => camel.push(character.to_ascii_uppercase()),
            _ => camel.push(character),
        }
        after_underscore = character == '_';
    }
    camel
}

struct ProtobufOptionWriter {
    names: ProtobufExtensionNames,
    bytes: usize,
}

impl ProtobufOptionWriter {
    /// `part` is a file, a message, a field and so on.
    fn rewrite(&mut self, part: &mut DynamicMessage) -> Result<(), String> {
        let text_of = |name| Some(part.get_field_by_name(name)?.as_str()?.to_owned());
        if text_of("json_name")
            .is_some_and(|it| Some(it) == text_of("name").map(|it| camel_case(&it)))
        {
            part.clear_field_by_name("json_name");
        }
        for (field, value) in part.fields_mut() {
            match (field.name(), value) {
                ("options", Value::Message(options)) => *options = self.written(options)?,
                (
                    "name" | "package" | "type_name" | "extendee" | "input_type" | "output_type",
                    Value::String(name),
                ) if !name.chars().all(|it| is_in_word(it) || it == '-') => {
                    return Err(format!("{:?} is not a valid name", excerpt(name)));
                }
                (_, Value::List(items)) => {
                    for item in items.iter_mut().filter_map(Value::as_message_mut) {
                        self.rewrite(item)?;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn written(&mut self, options: &DynamicMessage) -> Result<DynamicMessage, String> {
        let mut kept = DynamicMessage::new(options.descriptor());
        let mut written = Vec::new();
        for (field, value) in options.fields() {
            match field.name() {
                "map_entry" | "uninterpreted_option" => kept.set_field(&field, value.clone()),
                name => written.extend(self.statements(name, false, &field.kind(), value)?),
            }
        }
        for (extension, value) in options.extensions() {
            let name = match extension.full_name() {
                name if self.names.is_full_and_clear(name) => name.to_owned(),
                name => format!(".{name}"),
            };
            written.extend(self.statements(&name, true, &extension.kind(), value)?);
        }
        // The field has the same number in all kinds of options.
        let encoded = OneofOptions {
            uninterpreted_option: written,
        }
        .encode_to_vec();
        kept.merge(encoded.as_slice()).map_err(undecodable)?;
        Ok(kept)
    }

    /// One for each value of a repeated option.
    fn statements(
        &mut self,
        name: &str,
        is_extension: bool,
        kind: &Kind,
        value: &Value,
    ) -> Result<Vec<UninterpretedOption>, String> {
        let mut statements = Vec::new();
        for text in self.values(kind, value, 0)? {
            self.count(name)?;
            let name = vec![NamePart {
                name_part: name.to_owned(),
                is_extension,
            }];
            let mut option = UninterpretedOption {
                name,
                ..Default::default()
            };
            match text.strip_prefix('{').and_then(|it| it.strip_suffix('}')) {
                Some(fields) => option.aggregate_value = Some(fields.to_owned()),
                // It is printed as it is, so it serves for every scalar.
                None => option.identifier_value = Some(text),
            }
            statements.push(option);
        }
        Ok(statements)
    }

    fn values(&mut self, kind: &Kind, value: &Value, depth: usize) -> Result<Vec<String>, String> {
        match (value, kind) {
            (Value::List(items), _) => items.iter().map(|it| self.value(kind, it, depth)).collect(),
            (Value::Map(map), Kind::Message(entry)) => {
                let (key_kind, value_kind) = (
                    entry.map_entry_key_field().kind(),
                    entry.map_entry_value_field().kind(),
                );
                let mut entries = Vec::new();
                for (key, value) in map.iter().collect::<BTreeMap<_, _>>() {
                    let key = self.value(&key_kind, &Value::from(key.clone()), depth + 1)?;
                    let value = self.value(&value_kind, value, depth + 1)?;
                    entries.push(format!("{{key: {key} value: {value}}}"));
                }
                Ok(entries)
            }
            _ => Ok(vec![self.value(kind, value, depth)?]),
        }
    }

    fn value(&mut self, kind: &Kind, value: &Value, depth: usize) -> Result<String, String> {
        let text = match value {
            Value::Message(message) => return self.message(message, depth + 1),
            Value::Bool(value) => value.to_string(),
            Value::I32(value) => value.to_string(),
            Value::I64(value) => value.to_string(),
            Value::U32(value) => value.to_string(),
            Value::U64(value) => value.to_string(),
            Value::F32(value) => float_text(value),
            Value::F64(value) => float_text(value),
            Value::String(text) => quote(text.as_bytes()),
            Value::Bytes(bytes) => quote(bytes),
            Value::EnumNumber(number) => {
                match kind.as_enum().and_then(|it| it.get_value(*number)) {
                    Some(value) => value.name().to_owned(),
                    None => number.to_string(),
                }
            }
            Value::List(_) | Value::Map(_) => {
                return Err("an option value cannot contain nested lists".to_owned());
            }
        };
        self.count(&text)?;
        Ok(text)
    }

    fn message(&mut self, message: &DynamicMessage, depth: usize) -> Result<String, String> {
        at_most(depth, OPTION_DEPTH_MAX, "levels in the value of an option")?;
        let fields = message.fields().map(|(field, value)| match field.kind() {
            Kind::Message(group) if field.is_group() => {
                (group.name().to_owned(), field.kind(), value)
            }
            kind => (field.name().to_owned(), kind, value),
        });
        let extensions = message.extensions();
        let extensions =
            extensions.map(|(it, value)| (format!("[{}]", it.full_name()), it.kind(), value));
        let mut parts = Vec::new();
        for (name, kind, value) in fields.chain(extensions) {
            self.count(&name)?;
            let values = self.values(&kind, value, depth)?.join(", ");
            parts.push(match value {
                Value::List(_) | Value::Map(_) => format!("{name}: [{values}]"),
                _ => format!("{name}: {values}"),
            });
        }
        Ok(format!("{{{}}}", parts.join(" ")))
    }

    /// One byte on the wire can stand for a long name.
    fn count(&mut self, text: &str) -> Result<(), String> {
        self.bytes += text.len();
        at_most(self.bytes, OPTION_BYTES_MAX, "bytes of options")
    }
}
