//! The topic configs of backups in the object store.

use ottla_protocol::extensions::store_report::BACKUP;
use ottla_protocol::{Offset, TopicId};

use super::{
    ConfigType, ConfigValidator, ConfigVisibility, Governs, Synonym, TopicConfigDefaults,
    TopicConfigKey, Unit, is_true,
};
use crate::image::{Configs, MetadataImage, TopicImage};
use crate::record::TIERED_BACKUPS_LEVEL;
use crate::topic_name::is_internal;

/// The ID of the topic whose backup is being restored into this one. Only the controller sets and removes it.
pub const BACKUP_SOURCE: &str = "ottla.remote.backup.source";

pub(super) const ENABLED: TopicConfigKey = TopicConfigKey {
    name: BACKUP,
    kind: ConfigType::Boolean,
    default: Some("false"),
    validator: ConfigValidator::Any,
    synonyms: &[Synonym {
        name: BACKUP,
        unit: Unit::Same,
        default: Some("false"),
    }],
    visibility: ConfigVisibility::WhereSet,
    governs: Governs::Uploads,
    documentation: "Whether the topic is backed up to the object store at ottla.remote.url, so that it can be restored from \
                    there. All records also stay on the brokers' disks. It has no effect on internal topics.",
};
pub(super) const SOURCE: TopicConfigKey = TopicConfigKey {
    name: BACKUP_SOURCE,
    kind: ConfigType::String,
    default: Some(""),
    synonyms: &[],
    visibility: ConfigVisibility::Hidden,
    governs: Governs::Storage,
    documentation: "The ID of the topic whose backup is being restored into this topic.",
    ..ENABLED
};

/// `None` unless the topic is being restored from a backup.
pub fn backup_source(configs: &Configs) -> Option<TopicId> {
    configs.get(BACKUP_SOURCE)?.parse().ok()
}

impl TopicImage {
    /// The offset up to which a partition is loaded from a backup, until the controller has ended that restore.
    pub fn restored_end(&self, number: i32) -> Option<Offset> {
        match &self.partition(number)?.continuation {
            Some(continuation) => Some(continuation.end_offset),
            None => backup_source(&self.configs)
                .and(self.origin.as_ref())?
                .end_offset(number),
        }
    }
}

impl TopicConfigDefaults {
    /// Whether the topic's leaders keep a backup of it in the object store.
    pub fn is_backed_up(&self, image: &MetadataImage, topic: &TopicImage) -> bool {
        let own = topic.configs.get(BACKUP);
        let is_on = own.map_or_else(|| self.backs_up_by_default(), |it| is_true(Some(it)));
        let is_possible = !topic.is_tiered() || image.broker_below(TIERED_BACKUPS_LEVEL).is_none();
        is_on && is_possible && !is_internal(&topic.name)
    }

    pub fn backs_up_by_default(&self) -> bool {
        self.values().boolean(BACKUP)
    }
}
