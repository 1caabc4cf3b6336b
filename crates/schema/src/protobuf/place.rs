//! A place in the schema of the source. See [`crate::source_place`].

use prost_reflect::Kind;

use super::exact_encode::field_named;
use super::wire::WellKnownType;
use crate::source_place::TextKind;

/// A repeated field has the same place as its items.
#[derive(Clone)]
pub(crate) struct ProtobufPlace(pub(super) Kind);

impl ProtobufPlace {
    pub(crate) fn inner(&self, field: Option<&str>) -> Option<ProtobufPlace> {
        let kind = match (self.0.as_message(), field) {
            (Some(entry), _) if entry.is_map_entry() => entry.map_entry_value_field().kind(),
            (message, Some(name)) => field_named(message?, name)?.kind(),
            (_, None) => self.0.clone(),
        };
        Some(ProtobufPlace(kind))
    }

    pub(crate) fn text_kind(&self) -> Option<TextKind> {
        let wrapper = self.0.as_message();
        let wrapper = wrapper.filter(|it| WellKnownType::of(it) == Some(WellKnownType::Wrapper));
        let wrapped = wrapper.and_then(|it| it.get_field(1)).map(|it| it.kind());
        match wrapped.as_ref().unwrap_or(&self.0) {
            Kind::String => Some(TextKind::Text),
            Kind::Bytes => Some(TextKind::Base64),
            _ => None,
        }
    }
}
