//! A place in the schema of the source. See [`crate::source_place`].

use super::logical::{AvroTemporal, LogicalType};
use super::types::{AvroKind, AvroPrimitive, AvroTypeId, AvroTypes};
use crate::source_place::TextKind;

#[derive(Clone, Copy)]
pub(crate) struct AvroPlace<'a> {
    pub(super) types: &'a AvroTypes,
    pub(super) id: AvroTypeId,
}

impl<'a> AvroPlace<'a> {
    pub(crate) fn inner(self, field: Option<&str>) -> Option<AvroPlace<'a>> {
        let id = self.branches().find_map(|id| match &self.types[id].kind {
            AvroKind::Record(record) => Some(record.fields[record.position(field?)?].type_id),
            AvroKind::Array(inner) | AvroKind::Map(inner) => Some(*inner),
            _ => None,
        })?;
        Some(AvroPlace { id, ..self })
    }

    pub(crate) fn branch_named(self, name: &str) -> Option<AvroPlace<'a>> {
        let id = self
            .branches()
            .find(|it| self.is_union() && self.types[*it].label() == name)?;
        Some(AvroPlace { id, ..self })
    }

    /// A value that does not name its type has the first branch of a union that can hold it.
    pub(crate) fn text_kind(self) -> Option<TextKind> {
        self.branches().find_map(|id| match &self.types[id].kind {
            AvroKind::Primitive(AvroPrimitive::String) => Some(TextKind::Text),
            AvroKind::Primitive(AvroPrimitive::Bytes) | AvroKind::Fixed(_) => {
                LogicalType::of(&self.types[id])
                    .is_none()
                    .then_some(TextKind::Base64)
            }
            _ => None,
        })
    }

    pub(super) fn temporal(self) -> Option<AvroTemporal> {
        match LogicalType::of(&self.types[self.id])? {
            LogicalType::Temporal(temporal) => Some(temporal),
            LogicalType::Decimal(_) | LogicalType::Uuid => None,
        }
    }

    pub(super) fn is_union(self) -> bool {
        matches!(self.types[self.id].kind, AvroKind::Union(_))
    }

    /// A type that is not a union is its only branch.
    fn branches(self) -> impl Iterator<Item = AvroTypeId> {
        let (ids, only) = match &self.types[self.id].kind {
            AvroKind::Union(ids) => (&ids[..], None),
            _ => (&[][..], Some(self.id)),
        };
        ids.iter().copied().chain(only)
    }
}
