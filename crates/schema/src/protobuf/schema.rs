//! A Protobuf schema. Whatever was sent becomes canonical text first, and the schema is what that text says: so it is
//! the same on every broker, and a descriptor from outside never reaches the linker, which trusts its input.

use std::sync::OnceLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorPool, Kind};

use super::link::link;
use super::model::ProtobufModel;
use super::options::decode_with_written_options;
use super::parse::parse_file;
use super::place::ProtobufPlace;
use super::text::file_text;
use super::{check, compare, convert, editions, limits, maps, normalize, typed};
use crate::exact::ExactOptions;
use crate::schema::{InvalidSchema, JsonStyle, Mismatch, ReferencedText};
use crate::source_place::SourcePlace;
use crate::typed::{DecodedValue, Decoding, TypeRules, TypeWalk, ValueType};

pub(crate) struct ProtobufSchema {
    text: String,
    normalized_text: String,
    /// A lookup compares it for many versions.
    text_with_maps: OnceLock<String>,
    descriptor: Vec<u8>,
    model: ProtobufModel,
    /// Names and texts, for `pool`.
    references: Vec<(String, String)>,
    /// Large, and only needed for JSON: so the schema is linked again then.
    pool: OnceLock<Result<DescriptorPool, String>>,
}

impl ProtobufSchema {
    pub(crate) fn parse(
        text: &str,
        references: &[ReferencedText<'_>],
    ) -> Result<Self, InvalidSchema> {
        let trimmed = text.trim_start_matches('\u{feff}').trim();
        if trimmed.is_empty() {
            return Err(InvalidSchema("the schema is empty".to_owned()));
        }
        // No statement of the language consists of these alone.
        let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=\r\n".contains(&byte);
        let schema = if trimmed.bytes().all(is_base64) {
            Self::from_base64(trimmed, references)
        } else {
            Self::from_text(text, references)
        };
        schema.map_err(InvalidSchema)
    }

    fn from_text(source: &str, references: &[ReferencedText<'_>]) -> Result<Self, String> {
        let written = parse_file(source)?;
        let text = file_text(&written);
        let canonical = if text == source {
            Ok(written.clone())
        } else {
            parse_file(&text)
        };
        let linked = canonical.and_then(|mut file| {
            maps::put_hidden_entries_last(&mut file.message_type);
            link(file, references)
        });
        // An error shall name a line of what was sent.
        let linked =
            linked.map_err(|why| link(written.clone(), references).err().unwrap_or(why))?;
        Ok(ProtobufSchema {
            text,
            normalized_text: normalize::normalized_text(&linked)?,
            model: ProtobufModel::of(&editions::with_groups(linked.file)?, &written),
            descriptor: linked.descriptor,
            references: references
                .iter()
                .map(|it| (it.name.to_owned(), it.text.to_owned()))
                .collect(),
            text_with_maps: OnceLock::new(),
            pool: OnceLock::new(),
        })
    }

    fn from_base64(base64: &str, references: &[ReferencedText<'_>]) -> Result<Self, String> {
        let neither = |why: String| {
            format!("the schema is neither .proto text nor a FileDescriptorProto in base64: {why}")
        };
        let bytes = STANDARD
            .decode(base64.replace(['\r', '\n'], ""))
            .map_err(|why| neither(why.to_string()))?;
        let file = FileDescriptorProto::decode(bytes.as_slice())
            .map_err(|why| neither(limits::excerpt(&why.to_string())))?;
        match file.syntax() {
            "" | "proto2" | "proto3" | "editions" => limits::vet(&file)?,
            other => return Err(format!("unknown syntax '{}'", limits::excerpt(other))),
        }
        let in_text =
            |why| format!("the descriptor is invalid when converted to .proto text: {why}");
        // Custom options have names only once the file and its imports are linked.
        let plain = decode_with_written_options(&DescriptorPool::global(), &bytes)?;
        let linked = parse_file(&file_text(&plain))
            .and_then(|file| link(file, references))
            .map_err(in_text)?;
        let mut whole = decode_with_written_options(linked.file.parent_pool(), &bytes)?;
        maps::declare_entries(&mut whole.message_type);
        Self::from_text(&file_text(&whole), references).map_err(in_text)
    }

    pub(crate) fn text(&self) -> String {
        self.text.clone()
    }

    pub(crate) fn normalized_text(&self) -> String {
        self.normalized_text.clone()
    }

    /// With `map<key, value>` for each map. Earlier releases stored a descriptor in this way.
    pub(crate) fn text_with_maps(&self) -> String {
        let text = self
            .text_with_maps
            .get_or_init(|| match parse_file(&self.text) {
                Ok(mut file) => {
                    maps::hide_entries(&mut file);
                    file_text(&file)
                }
                Err(_) => self.text(),
            });
        text.clone()
    }

    pub(crate) fn top_level_fields(&self) -> Vec<String> {
        let fields = self
            .model
            .top_level
            .iter()
            .flat_map(|it| &self.model.messages[*it].fields);
        fields.map(|it| it.name.clone()).collect()
    }

    /// The `FileDescriptorProto` in base64.
    pub(crate) fn serialized_text(&self) -> String {
        STANDARD.encode(&self.descriptor)
    }

    pub(crate) fn incompatibilities(&self, writer: &Self) -> Vec<String> {
        compare::incompatibilities(&self.model, &writer.model)
    }

    pub(crate) fn check(&self, payload: &[u8]) -> Result<(), Mismatch> {
        check::check(&self.model, payload).map_err(Mismatch)
    }

    pub(crate) fn render(
        &self,
        style: JsonStyle,
        payload: &[u8],
        bytes_max: usize,
    ) -> Result<String, Mismatch> {
        self.check(payload)?;
        convert::render(&self.model, self.pool()?, style, payload, bytes_max).map_err(Mismatch)
    }

    pub(crate) fn encode(
        &self,
        style: JsonStyle,
        options: (&ExactOptions<'_>, Option<SourcePlace<'_>>),
        json: &str,
    ) -> Result<Vec<u8>, Mismatch> {
        convert::encode(&self.model, self.pool()?, style, options, json).map_err(Mismatch)
    }

    pub(crate) fn place_of(&self, message: &str) -> Option<ProtobufPlace> {
        let message = self.pool().ok()?.get_message_by_name(message)?;
        Some(ProtobufPlace(Kind::Message(message)))
    }

    pub(crate) fn find_message(&self, name: &str) -> Option<&str> {
        let mut own = self
            .model
            .messages
            .iter()
            .filter(|it| !it.is_imported && !it.is_map_entry);
        let found = own.find(|it| it.name == name || it.name[it.package_bytes..] == *name)?;
        Some(&found.name)
    }

    pub(crate) fn local_message_name(&self, mut payload: &[u8]) -> Option<&str> {
        let message = check::indexed_message(&self.model, &mut payload).ok()?;
        Some(&message.name[message.package_bytes..])
    }

    pub(crate) fn knows_message(&self, name: &str) -> bool {
        self.model.messages.iter().any(|it| it.name == name)
    }

    pub(crate) fn message_name(&self, mut payload: &[u8]) -> Option<&str> {
        let message = check::indexed_message(&self.model, &mut payload).ok()?;
        Some(&message.name)
    }

    pub(crate) fn value_type(
        &self,
        message: Option<&str>,
        rules: TypeRules,
    ) -> Result<ValueType, String> {
        let message = match message {
            // This payload names the first message.
            None => check::indexed_message(&self.model, &mut &[0][..])?,
            Some(name) => {
                let found = self.model.messages.iter().find(|it| it.name == name);
                found.ok_or("the schema has no such message")?
            }
        };
        let message = convert::descriptor(self.pool().map_err(|it| it.0)?, message)?;
        Ok(TypeWalk::run(|walk| {
            typed::message_type((&message, rules), walk).into()
        }))
    }

    pub(crate) fn data_value(
        &self,
        value_type: &ValueType,
        payload: &[u8],
    ) -> Result<DecodedValue<'static>, Mismatch> {
        self.check(payload)?;
        let message = convert::decode(&self.model, self.pool()?, payload).map_err(Mismatch)?;
        let mut decoding = Decoding::new();
        let value = typed::message_value(&value_type.data_type, &message, &mut decoding);
        Ok(decoding.finish(value.map_err(Mismatch)?))
    }

    fn pool(&self) -> Result<&DescriptorPool, Mismatch> {
        let pool = self.pool.get_or_init(|| {
            let references = self.references.iter();
            let references = references.map(|(name, text)| ReferencedText { name, text });
            let linked = link(parse_file(&self.text)?, &Vec::from_iter(references))?;
            Ok(editions::with_groups(linked.file)?.parent_pool().clone())
        });
        pool.as_ref().map_err(|why| Mismatch(why.clone()))
    }

    pub(crate) fn record_names(&self) -> Vec<String> {
        let messages = self.model.messages.iter();
        let own = messages.filter(|it| !it.is_imported && !it.is_map_entry);
        own.map(|it| it.name.clone()).collect()
    }
}
