//! A file of an edition is read and stored as proto2, with its features as options. Confluent's Java libraries cannot parse an
//! edition, and print its descriptor in the same way. Only one feature changes which bytes are valid: `message_encoding`.

use prost_reflect::prost_types::DescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::{DescriptorPool, DynamicMessage, FileDescriptor};

use super::limits::{excerpt, full_name, library_message};
use super::tokens::ProtobufToken::{self, Quoted, Sign, Word};

const EDITIONS: [&[u8]; 2] = [b"2023", b"2024"];
/// In a message, all other statements are fields that need a label.
const KEYWORDS: [&str; 9] = [
    "message",
    "enum",
    "oneof",
    "option",
    "reserved",
    "extensions",
    "extend",
    "map",
    "repeated",
];
const DELIMITED: i32 = 2;

/// Takes the tokens of a file that begins with `edition`.
#[derive(Default)]
pub(super) struct EditionTokens<'a> {
    /// For each open brace, whether it has fields with labels.
    blocks: Vec<bool>,
    /// The first token of the current statement, once it has begun.
    first: Option<&'a str>,
}

impl<'a> EditionTokens<'a> {
    /// Returns the tokens that say the same in proto2.
    pub(super) fn as_proto2(
        &mut self,
        token: ProtobufToken<'a>,
    ) -> Result<Vec<ProtobufToken<'a>>, String> {
        match (self.first, &token) {
            (first, Sign('{')) => {
                self.blocks
                    .push(matches!(first, Some("message" | "extend")));
                self.first = None;
            }
            (_, Sign(sign @ ('}' | ';'))) => {
                self.blocks
                    .truncate(self.blocks.len().saturating_sub(usize::from(*sign == '}')));
                self.first = None;
            }
            (None, Word("export" | "local")) if self.blocks.last() != Some(&false) => {
                return Ok(Vec::new());
            }
            (Some("import"), Word("option")) => return Ok(Vec::new()),
            (None, Word(word)) => {
                self.first = Some(word);
                if *word == "edition" && self.blocks.is_empty() {
                    return Ok(vec![Word("syntax")]);
                } else if self.blocks.last() == Some(&true) && !KEYWORDS.contains(word) {
                    return Ok(vec![Word("optional"), token]);
                }
            }
            (None, _) => self.first = Some(""),
            (Some("edition"), Quoted(name)) if self.blocks.is_empty() => {
                if !EDITIONS.contains(&&name[..]) {
                    return Err(format!(
                        "edition '{}' is not supported: use 2023 or 2024",
                        excerpt(&String::from_utf8_lossy(name))
                    ));
                }
                return Ok(vec![Quoted(b"proto2".to_vec())]);
            }
            (Some("reserved"), Word(word))
                if !["to", "max"].contains(word)
                    && !word.starts_with(|it: char| it.is_ascii_digit()) =>
            {
                return Ok(vec![Quoted(word.as_bytes().to_vec())]);
            }
            _ => {}
        }
        Ok(vec![token])
    }
}

fn message_encoding(options: &DynamicMessage) -> Option<i32> {
    let features = options.get_field_by_name("features")?;
    let encoding = features
        .as_message()?
        .get_field_by_name("message_encoding")?
        .as_enum_number();
    encoding.filter(|it| *it != 0)
}

/// Returns the file with groups for all delimited fields, which have the same bytes.
pub(super) fn with_groups(file: FileDescriptor) -> Result<FileDescriptor, String> {
    let mut delimited = std::collections::BTreeSet::new();
    for message in file
        .parent_pool()
        .all_messages()
        .filter(|it| !it.is_map_entry())
    {
        let of_file = message_encoding(&message.parent_file().options());
        let fields = message
            .fields()
            .filter(|it| it.kind().as_message().is_some() && !it.is_map());
        let fields =
            fields.filter(|it| message_encoding(&it.options()).or(of_file) == Some(DELIMITED));
        delimited.extend(fields.map(|it| it.full_name().to_owned()));
    }
    if delimited.is_empty() {
        return Ok(file);
    }
    let mut pool = DescriptorPool::new();
    for mut each in file.parent_pool().file_descriptor_protos().cloned() {
        let package = each.package().to_owned();
        let mut pending: Vec<(String, &mut DescriptorProto)> = each
            .message_type
            .iter_mut()
            .map(|it| (package.clone(), it))
            .collect();
        while let Some((scope, message)) = pending.pop() {
            let name = full_name(&scope, message.name());
            let fields = message
                .field
                .iter_mut()
                .filter(|it| delimited.contains(&full_name(&name, it.name())));
            fields.for_each(|it| it.set_type(Type::Group));
            pending.extend(message.nested_type.iter_mut().map(|it| (name.clone(), it)));
        }
        pool.add_file_descriptor_proto(each)
            .map_err(|it| library_message(&it))?;
    }
    Ok(pool
        .get_file_by_name(file.name())
        .expect("it was just added"))
}
