//! A schema in any of the languages.

use crate::avro::AvroSchema;
use crate::conversion::{check_size, vet_json};
use crate::exact::ExactOptions;
use crate::source_place::SourcePlace;
use crate::typed::{DecodedValue, TypeRules, ValueType};
#[cfg(feature = "schemas")]
use crate::{json::JsonSchema, protobuf::ProtobufSchema};

/// The language of a schema.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SchemaType {
    Avro,
    Json,
    Protobuf,
}

/// How data is written as JSON.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum JsonStyle {
    /// The JSON encoding that the specification of Avro or Protobuf defines, as Confluent's REST Proxy uses it.
    Standard,
    /// The style for people and programs, from which the same value can be encoded again.
    ///
    /// In Avro, logical types are decimals, dates and times, and bytes are in base64. In a union of several types besides
    /// null, a record is under the name of its type. So is any other value that would otherwise get another type.
    ///
    /// In Protobuf, fields have the names that they have in the schema, 64-bit integers are numbers, maps keep their order,
    /// and unknown fields are in the member `@unknown`.
    Exact,
}

/// The names of Avro types that a path into the JSON of a schema might use.
#[derive(Debug, Default)]
pub struct TypeNames {
    /// A value of a union can be under one of these, as in `{"shop.Deleted": {…}}`.
    pub branches: Vec<String>,
    /// These records also occur where the JSON does not name them.
    pub implied: Vec<String>,
}

/// Which changes of a JSON schema are compatible. The other languages have only one policy.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CompatibilityPolicy {
    Strict,
    /// Assumes that records have only the properties that their schema lists, and that readers ignore others.
    Lenient,
}

/// How strictly a schema is read.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum SchemaRules {
    #[default]
    New,
    /// Older registries took Avro with any names, and with defaults that do not fit, and JSON schemas with patterns
    /// that are slow to compile. Their records still have to be read.
    Stored,
}

/// A schema that another one refers to.
#[derive(Clone, Copy, Debug)]
pub struct ReferencedText<'a> {
    /// How it is referred to: the full name of an Avro type, the URL of a `$ref`, the path of an import.
    pub name: &'a str,
    pub text: &'a str,
}

/// Why a text is no schema. The message is for people, and bounded.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSchema(pub String);

/// Where and why bytes do not fit a schema. The message is for people, bounded, and has no values of the record.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct Mismatch(pub String);

/// A valid schema, with all that it refers to.
pub struct Schema(Language);

enum Language {
    Avro(AvroSchema),
    #[cfg(feature = "schemas")]
    Json(JsonSchema),
    #[cfg(feature = "schemas")]
    Protobuf(ProtobufSchema),
}

/// Evaluates the expression for whichever language the schema has.
macro_rules! in_its_language {
    ($schema:expr, $inner:ident => $expression:expr) => {
        match &$schema.0 {
            Language::Avro($inner) => $expression,
            #[cfg(feature = "schemas")]
            Language::Json($inner) => $expression,
            #[cfg(feature = "schemas")]
            Language::Protobuf($inner) => $expression,
        }
    };
}

impl SchemaType {
    /// Those that this build reads.
    pub const SUPPORTED: &[SchemaType] = if cfg!(feature = "schemas") {
        &[SchemaType::Json, SchemaType::Protobuf, SchemaType::Avro]
    } else {
        &[SchemaType::Avro]
    };

    /// As in the registry's API.
    pub fn name(self) -> &'static str {
        match self {
            SchemaType::Avro => "AVRO",
            SchemaType::Json => "JSON",
            SchemaType::Protobuf => "PROTOBUF",
        }
    }

    /// An estimate of the memory that is needed to parse a text. Only Protobuf has one: the other languages have
    /// [a fixed limit](crate::vet_schema_json).
    #[cfg_attr(not(feature = "schemas"), expect(unused_variables))]
    pub fn parsing_bytes(self, text: &str) -> usize {
        match self {
            #[cfg(feature = "schemas")]
            SchemaType::Protobuf => crate::protobuf::parsing_bytes(text),
            _ => 0,
        }
    }

    /// In any letter case.
    pub fn from_name(name: &str) -> Option<SchemaType> {
        let all = [SchemaType::Avro, SchemaType::Json, SchemaType::Protobuf];
        all.into_iter()
            .find(|it| it.name().eq_ignore_ascii_case(name))
    }
}

impl Schema {
    /// `references` has all that the schema refers to, also by way of others; each stands after those that it needs.
    /// Protobuf may also be a `FileDescriptorProto` in base64.
    pub fn parse(
        schema_type: SchemaType,
        text: &str,
        references: &[ReferencedText<'_>],
    ) -> Result<Schema, InvalidSchema> {
        Schema::read(schema_type, text, references, SchemaRules::New)
    }

    /// The same for a schema that a registry has accepted before, perhaps by laxer rules.
    pub fn parse_stored(
        schema_type: SchemaType,
        text: &str,
        references: &[ReferencedText<'_>],
    ) -> Result<Schema, InvalidSchema> {
        Schema::read(schema_type, text, references, SchemaRules::Stored)
    }

    fn read(
        schema_type: SchemaType,
        text: &str,
        references: &[ReferencedText<'_>],
        rules: SchemaRules,
    ) -> Result<Schema, InvalidSchema> {
        let language = match schema_type {
            SchemaType::Avro => Language::Avro(AvroSchema::parse(text, references, rules)?),
            #[cfg(feature = "schemas")]
            SchemaType::Json => Language::Json(JsonSchema::parse(text, references, rules)?),
            #[cfg(feature = "schemas")]
            SchemaType::Protobuf => Language::Protobuf(ProtobufSchema::parse(text, references)?),
            #[cfg(not(feature = "schemas"))]
            SchemaType::Json | SchemaType::Protobuf => {
                let name = schema_type.name();
                let why = format!(
                    "{name} schemas are not supported, because Ottla was built without the 'schemas' feature"
                );
                return Err(InvalidSchema(why));
            }
        };
        Ok(Schema(language))
    }

    /// The text that a registry stores: equal for schemas that differ only in their layout. What is referred to is not
    /// part of it.
    pub fn text(&self) -> String {
        in_its_language!(self, schema => schema.text())
    }

    /// As [`Schema::text`], and also equal for schemas that differ in an order or a spelling without meaning.
    pub fn normalized_text(&self) -> String {
        in_its_language!(self, schema => schema.normalized_text())
    }

    /// Equal for schemas that a lookup takes for the same one. For Avro, this includes the types that are referred to.
    pub fn identity(&self, is_normalized: bool) -> String {
        match (&self.0, is_normalized) {
            (Language::Avro(schema), _) => schema.identity(),
            #[cfg(feature = "schemas")]
            (Language::Protobuf(schema), false) => schema.text_with_maps(),
            #[cfg(feature = "schemas")]
            (Language::Json(schema), false) => schema.text(),
            #[cfg(feature = "schemas")]
            (_, true) => self.normalized_text(),
        }
    }

    /// Whether data of this schema may have the ID of an earlier one that it is compatible with. An Avro schema may differ
    /// only in its comments. In Protobuf, the messages must keep their indexes.
    pub fn can_use_id_of(&self, earlier: &Schema) -> bool {
        match (&self.0, &earlier.0) {
            (Language::Avro(own), Language::Avro(other)) => {
                own.without_comments() == other.without_comments()
            }
            #[cfg(feature = "schemas")]
            (Language::Protobuf(_), Language::Protobuf(_)) => {
                self.record_names().starts_with(&earlier.record_names())
            }
            #[cfg(feature = "schemas")]
            _ => self.schema_type() == earlier.schema_type(),
        }
    }

    /// The names of the fields of the outermost record or object, or of all Protobuf messages that are not nested.
    pub fn top_level_fields(&self) -> Vec<String> {
        in_its_language!(self, schema => schema.top_level_fields())
    }

    /// The text in another format of the registry's API, if the language has it: `serialized` for Protobuf, `resolved`
    /// for Avro.
    pub fn formatted_text(&self, format: &str) -> Option<String> {
        match (&self.0, format) {
            (Language::Avro(schema), "resolved") => Some(schema.resolved_text()),
            #[cfg(feature = "schemas")]
            (Language::Protobuf(schema), "serialized") => Some(schema.serialized_text()),
            _ => None,
        }
    }

    /// Why a reader with this schema cannot read all that was written with `writer`; empty if it can.
    pub fn incompatibilities(&self, writer: &Schema) -> Vec<String> {
        self.incompatibilities_under(CompatibilityPolicy::Strict, writer)
    }

    /// The same under either policy.
    #[cfg_attr(
        not(feature = "schemas"),
        expect(unused_variables, reason = "only JSON Schema has policies")
    )]
    pub fn incompatibilities_under(
        &self,
        policy: CompatibilityPolicy,
        writer: &Schema,
    ) -> Vec<String> {
        match (&self.0, &writer.0) {
            (Language::Avro(reader), Language::Avro(writer)) => reader.incompatibilities(writer),
            #[cfg(feature = "schemas")]
            (Language::Json(reader), Language::Json(writer)) => {
                reader.incompatibilities(writer, policy)
            }
            #[cfg(feature = "schemas")]
            (Language::Protobuf(reader), Language::Protobuf(writer)) => {
                reader.incompatibilities(writer)
            }
            #[cfg(feature = "schemas")]
            _ => vec!["Incompatible because of different schema type".to_owned()],
        }
    }

    /// Whether the bytes are exactly one value of this schema. They begin after the schema's id; for Protobuf with the
    /// message indexes.
    pub fn check(&self, payload: &[u8]) -> Result<(), Mismatch> {
        in_its_language!(self, schema => schema.check(payload))
    }

    /// The value as JSON without white space: Avro's JSON encoding, or Protobuf's with the fields that have their default.
    /// The bytes begin as for [`Schema::check`]. May take long.
    pub fn render(&self, payload: &[u8], json_bytes_max: usize) -> Result<String, Mismatch> {
        self.render_as(JsonStyle::Standard, payload, json_bytes_max)
    }

    /// The same in either style.
    pub fn render_as(
        &self,
        style: JsonStyle,
        payload: &[u8],
        json_bytes_max: usize,
    ) -> Result<String, Mismatch> {
        let json = match &self.0 {
            Language::Avro(schema) => schema.render(style, payload, json_bytes_max),
            #[cfg(feature = "schemas")]
            Language::Json(schema) => schema.render(payload, json_bytes_max),
            #[cfg(feature = "schemas")]
            Language::Protobuf(schema) => schema.render(style, payload, json_bytes_max),
        }?;
        check_size(json.len(), json_bytes_max).map_err(Mismatch)?;
        Ok(json)
    }

    /// The opposite of [`Schema::render`]; the result passes [`Schema::check`]. In Protobuf, the value is the first message
    /// of the schema. An error may quote the JSON. May take long.
    pub fn encode(&self, json: &str, payload_bytes_max: usize) -> Result<Vec<u8>, Mismatch> {
        self.encode_as(JsonStyle::Standard, None, json, payload_bytes_max)
    }

    /// The same in either style. `message` names another Protobuf message than the first.
    pub fn encode_as(
        &self,
        style: JsonStyle,
        message: Option<&str>,
        json: &str,
        payload_bytes_max: usize,
    ) -> Result<Vec<u8>, Mismatch> {
        let options = ExactOptions {
            message,
            ..ExactOptions::default()
        };
        self.encode_with(style, &options, json, payload_bytes_max)
    }

    /// The same in the [exact style](JsonStyle::Exact), for JSON that a program has made from other data.
    pub fn encode_exact(
        &self,
        options: &ExactOptions<'_>,
        json: &str,
        payload_bytes_max: usize,
    ) -> Result<Vec<u8>, Mismatch> {
        self.encode_with(JsonStyle::Exact, options, json, payload_bytes_max)
    }

    fn encode_with(
        &self,
        style: JsonStyle,
        options: &ExactOptions<'_>,
        json: &str,
        payload_bytes_max: usize,
    ) -> Result<Vec<u8>, Mismatch> {
        vet_json(json.as_bytes()).map_err(Mismatch)?;
        let source = options
            .source
            .and_then(|it| it.root_place(options.source_message));
        let payload = match &self.0 {
            #[cfg(feature = "schemas")]
            Language::Protobuf(schema) => schema.encode(style, (options, source), json),
            _ if options.message.is_some() => Err(Mismatch(
                "a message type can be chosen only in a Protobuf schema".to_owned(),
            )),
            Language::Avro(schema) => {
                let is_same = options.source.is_some_and(|it| std::ptr::eq(it, self));
                let source = source.filter(|_| {
                    !is_same || options.events.is_some() && !self.type_names().branches.is_empty()
                });
                schema.encode(style, (options, source), json, payload_bytes_max)
            }
            #[cfg(feature = "schemas")]
            Language::Json(schema) => schema.encode(json, payload_bytes_max),
        }?;
        check_size(payload.len(), payload_bytes_max).map_err(Mismatch)?;
        self.check(&payload)?;
        Ok(payload)
    }

    #[cfg_attr(
        not(feature = "schemas"),
        expect(unused_variables, reason = "only Protobuf has messages")
    )]
    pub(crate) fn root_place(&self, message: Option<&str>) -> Option<SourcePlace<'_>> {
        match &self.0 {
            Language::Avro(schema) => Some(SourcePlace::Avro(schema.root_place())),
            #[cfg(feature = "schemas")]
            Language::Protobuf(schema) => schema.place_of(message?).map(SourcePlace::Protobuf),
            #[cfg(feature = "schemas")]
            Language::Json(_) => None,
        }
    }

    /// The full name of an Avro record, enum or fixed type.
    pub fn type_name(&self) -> Option<String> {
        self.avro()?.type_name()
    }

    /// The names of types in the [exact style](JsonStyle::Exact).
    pub fn type_names(&self) -> &TypeNames {
        static NONE: TypeNames = TypeNames {
            branches: Vec::new(),
            implied: Vec::new(),
        };
        self.avro().map_or(&NONE, AvroSchema::type_names)
    }

    /// The type of event that the payload holds, as users see it: the full name of a Protobuf message or an Avro record,
    /// or the title of a JSON schema.
    pub fn message_type(&self, payload: &[u8]) -> Option<&str> {
        match &self.0 {
            Language::Avro(schema) => schema.message_type(payload),
            #[cfg(feature = "schemas")]
            Language::Json(schema) => schema.title.as_deref(),
            #[cfg(feature = "schemas")]
            Language::Protobuf(schema) => schema.message_name(payload),
        }
    }

    /// Returns `false` if no string in the JSON of this schema stands for bytes.
    pub fn may_have_bytes(&self) -> bool {
        let is_protobuf = self.schema_type() == SchemaType::Protobuf;
        self.avro().map_or(is_protobuf, AvroSchema::has_bytes)
    }

    fn avro(&self) -> Option<&AvroSchema> {
        match &self.0 {
            Language::Avro(schema) => Some(schema),
            #[cfg(feature = "schemas")]
            Language::Json(_) | Language::Protobuf(_) => None,
        }
    }

    /// The type of its values. `message` is the full name of a Protobuf message, and the default is the first.
    pub fn value_type(
        &self,
        message: Option<&str>,
        rules: TypeRules,
    ) -> Result<ValueType, Mismatch> {
        in_its_language!(self, schema => schema.value_type(message, rules)).map_err(Mismatch)
    }

    /// Decodes a payload. `value_type` must be what [`Schema::value_type`] returns for its message.
    pub fn data_value<'a>(
        &'a self,
        value_type: &ValueType,
        payload: &'a [u8],
    ) -> Result<DecodedValue<'a>, Mismatch> {
        in_its_language!(self, schema => schema.data_value(value_type, payload))
    }

    /// The full name of the Protobuf message that the payload holds.
    #[cfg_attr(
        not(feature = "schemas"),
        expect(unused_variables, reason = "only Protobuf has messages")
    )]
    pub fn message_name(&self, payload: &[u8]) -> Option<&str> {
        match &self.0 {
            #[cfg(feature = "schemas")]
            Language::Protobuf(schema) => schema.message_name(payload),
            _ => None,
        }
    }

    /// The full name of the Protobuf message with this name, which may lack the package.
    #[cfg_attr(
        not(feature = "schemas"),
        expect(unused_variables, reason = "only Protobuf has messages")
    )]
    pub fn find_message(&self, name: &str) -> Option<&str> {
        match &self.0 {
            #[cfg(feature = "schemas")]
            Language::Protobuf(schema) => schema.find_message(name),
            _ => None,
        }
    }

    /// Whether the Protobuf schema defines or imports the message with this full name.
    #[cfg_attr(
        not(feature = "schemas"),
        expect(unused_variables, reason = "only Protobuf has messages")
    )]
    pub fn knows_message(&self, name: &str) -> bool {
        match &self.0 {
            #[cfg(feature = "schemas")]
            Language::Protobuf(schema) => schema.knows_message(name),
            _ => false,
        }
    }

    /// Whether it is a Protobuf schema with more than one message at its top level.
    pub fn has_several_messages(&self) -> bool {
        // This payload selects the second one.
        self.message_name(&[2, 2]).is_some()
    }

    /// Whether the JSON has a record of this Avro type at the path, and no other type, so that it does not name the type. A
    /// step is the name of a member, or `None` for any item.
    pub fn implies_type(&self, path: &[Option<&str>], name: &str) -> bool {
        self.avro().is_some_and(|it| it.implies_type(path, name))
    }

    /// The name of the Protobuf message that the payload holds, without the package.
    #[cfg_attr(
        not(feature = "schemas"),
        expect(unused_variables, reason = "only Protobuf has messages")
    )]
    pub fn local_message_name(&self, payload: &[u8]) -> Option<&str> {
        match &self.0 {
            #[cfg(feature = "schemas")]
            Language::Protobuf(schema) => schema.local_message_name(payload),
            _ => None,
        }
    }

    pub fn schema_type(&self) -> SchemaType {
        match self.0 {
            Language::Avro(_) => SchemaType::Avro,
            #[cfg(feature = "schemas")]
            Language::Json(_) => SchemaType::Json,
            #[cfg(feature = "schemas")]
            Language::Protobuf(_) => SchemaType::Protobuf,
        }
    }

    /// Whether [`Schema::check`] takes a time that follows from the size of the bytes. In JSON Schema, each value may have
    /// to be tried with many parts of the schema.
    pub fn is_checked_in_linear_time(&self) -> bool {
        match self.0 {
            #[cfg(feature = "schemas")]
            Language::Json(_) => false,
            _ => true,
        }
    }

    /// An estimate of the memory that the schema takes. `text_bytes` is the size of its text and of its references.
    pub fn size_bytes(&self, text_bytes: usize) -> usize {
        const BYTES_PER_TEXT_BYTE: usize = 8;
        match &self.0 {
            #[cfg(feature = "schemas")]
            Language::Json(schema) => schema.size_bytes,
            _ => BYTES_PER_TEXT_BYTE * text_bytes,
        }
    }

    /// The names by which `RecordNameStrategy` finds subjects: an Avro type's full name, a JSON schema's title, the full
    /// names of Protobuf's messages.
    pub fn record_names(&self) -> Vec<String> {
        in_its_language!(self, schema => schema.record_names())
    }
}
