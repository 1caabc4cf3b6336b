//! What a topic asks of the schemas of its keys and values, by our settings or by those of Confluent Server.

use super::resolved::ConfigValues;
use super::{ConfigType, ConfigValidator, ConfigVisibility, Governs, TopicConfigKey};

const TOPIC_NAME: &str = "io.confluent.kafka.serializers.subject.TopicNameStrategy";
const RECORD_NAME: &str = "io.confluent.kafka.serializers.subject.RecordNameStrategy";
const TOPIC_RECORD_NAME: &str = "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy";

pub(super) const KEY_VALIDATION: TopicConfigKey = validation(
    "ottla.key.schema.validation",
    "The same as ottla.value.schema.validation, but for record keys.",
);
pub(super) const VALUE_VALIDATION: TopicConfigKey = validation(
    "ottla.value.schema.validation",
    "How the broker validates record values: none, id or full. With id, each value must carry the ID of a \
     schema that is registered under the expected subject (TOPIC-value by default). With full, the value must \
     also conform to that schema. Null values are always accepted.",
);
pub(super) const CONFLUENT_KEY_VALIDATION: TopicConfigKey = switch(
    "confluent.key.schema.validation",
    "If this is true, the broker checks the schema ID of each record key, even if ottla.key.schema.validation \
     is none.",
);
pub(super) const CONFLUENT_VALUE_VALIDATION: TopicConfigKey = switch(
    "confluent.value.schema.validation",
    "If this is true, the broker checks the schema ID of each record value, even if \
     ottla.value.schema.validation is none.",
);
pub(super) const KEY_STRATEGY: TopicConfigKey = strategy(
    "confluent.key.subject.name.strategy",
    "The same as confluent.value.subject.name.strategy, but for record keys.",
);
pub(super) const VALUE_STRATEGY: TopicConfigKey = strategy(
    "confluent.value.subject.name.strategy",
    "How schema validation finds the subject of a value. The subject is TOPIC-value with TopicNameStrategy, the record \
     name with RecordNameStrategy, and TOPIC-RECORD with TopicRecordNameStrategy.",
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SchemaRule {
    pub check: SchemaCheck,
    pub strategy: SubjectStrategy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SchemaCheck {
    /// A record names a schema of its subject.
    Id,
    /// Its bytes fit that schema, too.
    Full,
}

/// How the subject of a record is named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubjectStrategy {
    TopicName,
    RecordName,
    TopicRecordName,
}

impl ConfigValues {
    pub(super) fn key_schema(&self) -> Option<SchemaRule> {
        self.schema_rule([&KEY_VALIDATION, &CONFLUENT_KEY_VALIDATION, &KEY_STRATEGY])
    }

    pub(super) fn value_schema(&self) -> Option<SchemaRule> {
        self.schema_rule([
            &VALUE_VALIDATION,
            &CONFLUENT_VALUE_VALIDATION,
            &VALUE_STRATEGY,
        ])
    }

    fn schema_rule(&self, [own, confluent, strategy]: [&TopicConfigKey; 3]) -> Option<SchemaRule> {
        let check = match (self.text(own.name), self.boolean(confluent.name)) {
            ("full", _) => SchemaCheck::Full,
            ("id", _) | (_, true) => SchemaCheck::Id,
            _ => return None,
        };
        let strategy = match self.text(strategy.name) {
            RECORD_NAME => SubjectStrategy::RecordName,
            TOPIC_RECORD_NAME => SubjectStrategy::TopicRecordName,
            _ => SubjectStrategy::TopicName,
        };
        Some(SchemaRule { check, strategy })
    }
}

const fn validation(name: &'static str, documentation: &'static str) -> TopicConfigKey {
    TopicConfigKey {
        name,
        kind: ConfigType::String,
        default: Some("none"),
        validator: ConfigValidator::OneOf(&["none", "id", "full"]),
        synonyms: &[],
        visibility: ConfigVisibility::WhereSet,
        governs: Governs::Other,
        documentation,
    }
}

const fn switch(name: &'static str, documentation: &'static str) -> TopicConfigKey {
    TopicConfigKey {
        kind: ConfigType::Boolean,
        default: Some("false"),
        validator: ConfigValidator::Any,
        ..validation(name, documentation)
    }
}

const fn strategy(name: &'static str, documentation: &'static str) -> TopicConfigKey {
    TopicConfigKey {
        default: Some(TOPIC_NAME),
        validator: ConfigValidator::OneOf(&[TOPIC_NAME, RECORD_NAME, TOPIC_RECORD_NAME]),
        ..validation(name, documentation)
    }
}
