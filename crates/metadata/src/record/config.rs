//! `ConfigRecord` (4).
//!
//! | field | type |
//! |---|---|
//! | ResourceType | int8: 2 topic, 4 broker, 16 client metrics, 32 group, 111 link |
//! | ResourceName | string |
//! | Name | string |
//! | Value | nullable string, null deletes |

use ottla_protocol::fields::{FieldReader, FieldWriter};

use super::MetadataDecodeError;
use super::frame::schema;

/// Sets or removes one configuration key of a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigRecord {
    /// Kafka's code of the resource type.
    pub resource_type: i8,
    pub resource_name: String,
    pub name: String,
    /// The value, unparsed; `None` removes the key.
    pub value: Option<String>,
}

schema!(ConfigRecord, key 4, reads 0..=0, writes 0);

impl ConfigRecord {
    pub(super) fn size_bytes_max(&self) -> usize {
        30 + self.resource_name.len() + self.name.len() + self.value.as_ref().map_or(0, String::len)
    }

    pub(super) fn write(&self, to: &mut FieldWriter) {
        to.i8(self.resource_type);
        to.string(&self.resource_name);
        to.string(&self.name);
        to.nullable_string(self.value.as_deref());
        to.tags(&[]);
    }

    pub(super) fn read(_: u32, from: &mut FieldReader<'_>) -> Result<Self, MetadataDecodeError> {
        let record = Self {
            resource_type: from.i8()?,
            resource_name: from.string()?,
            name: from.string()?,
            value: from.nullable_string()?,
        };
        from.skip_tags()?;
        Ok(record)
    }
}
