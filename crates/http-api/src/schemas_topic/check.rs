//! Finds the versions of an import that this registry cannot parse. May take long.

use std::sync::Arc;

use ottla_broker_state::schemas::SchemaService;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::record::{MetadataRecord, SchemaRecord, SubjectVersionRecord};
use ottla_metadata::registry::{SchemaKey, SubjectName};
use serde::Serialize;

use super::SchemasTopic;

/// It can be fetched and looked up, but no records can be validated with it, and no new version can be compared with it.
#[derive(Debug, Serialize)]
pub struct UnparsableVersion {
    pub subject: SubjectName,
    pub version: i32,
    pub id: i32,
    pub reason: String,
}

impl SchemasTopic {
    /// References are looked for among these records only.
    pub fn unparsable_versions(&self) -> Vec<UnparsableVersion> {
        let mut image = MetadataImage::default();
        for imported in self.all_versions() {
            let key = SchemaKey::new(imported.subject.context(), imported.version.id);
            if image.registry().schema(&key).is_none() {
                let schema = Arc::new(imported.schema.clone());
                image.apply(&MetadataRecord::Schema(SchemaRecord { key, schema }));
            }
            image.apply(&MetadataRecord::SubjectVersion(SubjectVersionRecord {
                subject: imported.subject.clone(),
                version: imported.version,
                is_removed: false,
            }));
        }
        let unparsable = self.all_versions().filter_map(|it| {
            let why =
                SchemaService::parse_imported(image.registry(), it.subject.context(), &it.schema)
                    .err()?;
            Some(UnparsableVersion {
                subject: it.subject.clone(),
                version: it.version.version,
                id: it.version.id,
                reason: why.0,
            })
        });
        unparsable.collect()
    }
}
