//! Chooses the Protobuf message type of a result.

use ottla_schema::{RecordPart, Schema, SchemaName, SchemaType};

use super::codec::{CodecError, FunctionCodec, SourcePart, TypedPayload, VALUE_MESSAGE};
use super::events::{message_for, short_name};

impl FunctionCodec<'_> {
    /// Chooses the Protobuf message type: the one that the user has named, else that of the source, else the first. A record
    /// never becomes another type of its own topic unless the user has named that type.
    pub(super) fn message_in<'s>(
        &self,
        (name, schema): (SchemaName, &'s Schema),
        &SourcePart { record, part, .. }: &SourcePart<'_>,
        original: Option<&TypedPayload>,
    ) -> Result<Option<&'s str>, String> {
        let is_protobuf = schema.schema_type() == SchemaType::Protobuf;
        if let Some(name) = self
            .named_message(part)
            .filter(|_| is_protobuf || self.function.targets.len() == 1)
        {
            let missing = || {
                format!(
                    "it has no Protobuf message {name}: correct --{}-message",
                    part.name()
                )
            };
            return schema.find_message(name).map(Some).ok_or_else(missing);
        }
        let same_language = original.filter(|it| it.0.schema_type() == schema.schema_type());
        let Some((own, payload)) = same_language else {
            let mut headers = record.headers.iter().filter(|_| part == RecordPart::Value);
            let noted = headers.rfind(|it| it.key == VALUE_MESSAGE);
            let noted = noted.and_then(|it| str::from_utf8(it.value.as_ref()?).ok());
            let Some(own) = original.map_or(noted, |it| it.0.message_type(&it.1)) else {
                return Ok(None);
            };
            return message_for(schema, own, |other| {
                original.is_some_and(|it| it.0.find_message(short_name(other)).is_some())
                    || original.is_none() && schema.has_several_messages()
                    || (self.are_distinct_events)(part, own, other)
            });
        };
        let names = [own.message_name(payload), own.local_message_name(payload)];
        let same = names.into_iter().find_map(|it| schema.find_message(it?));
        // The first message is selected by the index 0.
        let is_other_type = || match schema.local_message_name(&[0]) {
            Some(first) if own.find_message(first).is_some() => true,
            Some(_)
                if let Some((own_name, first)) = names[0].zip(schema.message_name(&[0]))
                    && (own.knows_message(first)
                        || (self.are_distinct_events)(part, own_name, first)) =>
            {
                true
            }
            first => {
                let names = own.type_name().zip(schema.type_name());
                (first.is_some() || names.is_some_and(|it| it.0 != it.1))
                    && (self.is_in_subject)(self.source, part, name)
            }
        };
        if same.is_none() && is_other_type() {
            let conversion = format!(", or name another type with --{}-message", part.name());
            return Err(format!(
                "it has no message type {}: register it for the target and run `ottla function update`{}",
                own.message_type(payload).unwrap_or_default(),
                if is_protobuf { &conversion } else { "" }
            ));
        }
        Ok(same)
    }

    /// Whether the part is of the message type that the user has named, if any.
    pub(super) fn has_named_message(
        &self,
        source: &SourcePart<'_>,
        target: &str,
    ) -> Result<bool, CodecError> {
        let Some(name) = self.named_message(source.part) else {
            return Ok(true);
        };
        Ok(self.original(source)?.is_some_and(|(schema, payload)| {
            let is_only_target = self.function.targets == [target];
            schema
                .message_name(&payload)
                .map_or(!is_only_target, |it| schema.find_message(name) == Some(it))
        }))
    }
}
