//! Checks that the records of a producer name a schema of their subject and, if the topic asks for it, fit that schema.
//!
//! The schema is named in the header `__key_schema_id` or `__value_schema_id`, or else in the first bytes of key or value:
//! 0 and an id of 4 bytes, or 1 and a GUID of 16. Null passes. Most batches are checked at once; [`ValidationOutcome::Later`]
//! is for much data, for schemas that have to be read first, and for those that another broker may just have registered.
//!
//! A clone accepts the schemas of its own subjects, and those of the existing topics that it descends from.

use std::ops::ControlFlow;
use std::sync::Arc;

use ottla_metadata::config::{SchemaCheck, SchemaRule, SubjectStrategy};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::registry::{DEFAULT_CONTEXT, SchemaKey, StoredSchema, SubjectName};
use ottla_protocol::ErrorCode;
use ottla_protocol::records::{Batch, CompressionError, RecordError, RecordView};
use ottla_schema::{Schema, SchemaName};
use smallvec::SmallVec;

use super::service::{SchemaService, run_in_turn};
use crate::context::BrokerContext;
use crate::errors::PartitionProduceError;
use crate::limits::{VALIDATED_AT_ONCE_BYTES_MAX, VALIDATED_RECORD_BYTES_MAX};

/// As for Kafka's own checks of records.
const RECORD_ERRORS_MAX: usize = 100;
/// Schemas that are remembered within a batch.
const ACCEPTED_MAX: usize = 16;

/// What a topic asks of its records.
#[derive(Clone, Debug)]
pub struct BatchValidation {
    pub topic: Arc<str>,
    pub key: Option<SchemaRule>,
    pub value: Option<SchemaRule>,
}

#[derive(Debug)]
pub enum ValidationOutcome {
    Valid,
    Invalid(PartitionProduceError),
    /// Only [`BatchValidation::validate`] can tell.
    Later,
}

enum RecordProblem {
    Invalid(String),
    /// The image may be a moment behind.
    NotRegistered(String),
    NeedsTime,
}

/// What the thread that walks through a batch may do.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Effort {
    NoBlocking,
    SmallRecords,
    LargeRecords,
}

/// Why a walk has no outcome.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Unfinished {
    LargeRecord,
    /// It has to block, or needs the newest schemas.
    Later,
}

/// Checks the keys, or the values, of one batch.
struct FieldValidator<'a> {
    service: &'a SchemaService,
    image: &'a MetadataImage,
    topic: &'a str,
    /// `key` or `value`.
    field: &'static str,
    header: &'static [u8],
    rule: SchemaRule,
    may_block: bool,
    /// With the schema, if bytes are checked.
    accepted: SmallVec<(SchemaName, Option<Arc<Schema>>), 2>,
    checked_bytes: usize,
}

impl BatchValidation {
    /// Does not block.
    pub fn validate_now(&self, broker: &BrokerContext, batch: &Batch) -> ValidationOutcome {
        let image = broker.metadata_cache.current();
        match self.walk(&broker.schemas, &image, batch, Effort::NoBlocking, false) {
            Ok(Ok(())) => ValidationOutcome::Valid,
            Ok(Err(error)) => ValidationOutcome::Invalid(error),
            Err(_) => ValidationOutcome::Later,
        }
    }

    /// # Errors
    /// The batch is invalid, or the controller cannot tell whether its schema is registered.
    pub async fn validate(
        &self,
        broker: &Arc<BrokerContext>,
        batch: &Batch,
    ) -> Result<(), PartitionProduceError> {
        let (mut effort, mut is_caught_up) = (Effort::SmallRecords, false);
        loop {
            let large_turn = match effort {
                Effort::LargeRecords => {
                    let turns = Arc::clone(&broker.schemas.large_validation_jobs);
                    turns.acquire_owned().await.ok()
                }
                Effort::NoBlocking | Effort::SmallRecords => None,
            };
            let (rules, shared, batch) = (self.clone(), Arc::clone(broker), batch.clone());
            let outcome = run_in_turn(&broker.schemas.validation_jobs, move || {
                let (image, _turn) = (shared.metadata_cache.current(), large_turn);
                rules.walk(&shared.schemas, &image, &batch, effort, is_caught_up)
            });
            match outcome.await {
                Some(Ok(outcome)) => return outcome,
                Some(Err(Unfinished::LargeRecord)) => effort = Effort::LargeRecords,
                _ if !is_caught_up && broker.catch_up_with_registry().await => is_caught_up = true,
                _ => break,
            }
        }
        // Producers try again.
        Err(ErrorCode::RequestTimedOut.into())
    }

    fn walk(
        &self,
        service: &SchemaService,
        image: &MetadataImage,
        batch: &Batch,
        effort: Effort,
        is_caught_up: bool,
    ) -> Result<Result<(), PartitionProduceError>, Unfinished> {
        let validator = |field, header, rule| FieldValidator {
            service,
            image,
            topic: &self.topic,
            field,
            header,
            rule,
            may_block: effort != Effort::NoBlocking,
            accepted: SmallVec::new(),
            checked_bytes: 0,
        };
        let mut keys = self
            .key
            .map(|rule| validator("key", b"__key_schema_id", rule));
        let mut values = self
            .value
            .map(|rule| validator("value", b"__value_schema_id", rule));
        let mut rejected = Vec::new();
        let bytes_max = match effort {
            Effort::NoBlocking | Effort::SmallRecords => VALIDATED_AT_ONCE_BYTES_MAX,
            Effort::LargeRecords => VALIDATED_RECORD_BYTES_MAX,
        };
        let visited = batch.visit_records(bytes_max, |batch_index, record| {
            // Without compression, the record is in memory already, but its tree is not.
            let size_bytes = record
                .key
                .map_or(0, <[u8]>::len)
                .max(record.value.map_or(0, <[u8]>::len));
            if effort == Effort::SmallRecords && size_bytes > bytes_max {
                return ControlFlow::Break(Some(Unfinished::LargeRecord));
            }
            let checked = keys
                .as_mut()
                .map_or(Ok(()), |it| it.check(record, record.key));
            let checked = checked.and_then(|()| {
                values
                    .as_mut()
                    .map_or(Ok(()), |it| it.check(record, record.value))
            });
            let message = match checked {
                Ok(()) => return ControlFlow::Continue(()),
                Err(RecordProblem::Invalid(message)) => message,
                Err(RecordProblem::NotRegistered(message)) if is_caught_up => message,
                Err(_) => return ControlFlow::Break(Some(Unfinished::Later)),
            };
            rejected.push(RecordError {
                batch_index,
                message,
            });
            if rejected.len() < RECORD_ERRORS_MAX {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(None)
            }
        });
        let why = match (visited, rejected.first()) {
            (Ok(ControlFlow::Break(Some(unfinished))), _) => return Err(unfinished),
            (Err(CompressionError::Oversized(_)), _) if effort != Effort::LargeRecords => {
                return Err(Unfinished::LargeRecord);
            }
            (Ok(_), None) => return Ok(Ok(())),
            (Ok(_), Some(first)) => format!("record {}: {}", first.batch_index, first.message),
            (Err(error), _) => error.to_string(),
        };
        service.rejected_batches.increment();
        Ok(Err(PartitionProduceError {
            message: Some(format!(
                "schema validation failed for topic {}: {why}",
                self.topic
            )),
            records: rejected,
            ..ErrorCode::InvalidRecord.into()
        }))
    }
}

impl FieldValidator<'_> {
    #[inline]
    fn check(&mut self, record: RecordView<'_>, bytes: Option<&[u8]>) -> Result<(), RecordProblem> {
        let Some(bytes) = bytes else {
            return Ok(());
        };
        let header = record.last_header(self.header);
        let Some((name, rest)) = SchemaName::read(header.unwrap_or(bytes)) else {
            let field = self.field;
            return Err(RecordProblem::Invalid(format!(
                "the {field} has no schema ID: produce it with a serializer that uses the schema registry"
            )));
        };
        let known = self.accepted.iter().position(|(known, _)| *known == name);
        let at = match known {
            Some(at) => at,
            None => self.accept(name)?,
        };
        let Some(schema) = &self.accepted[at].1 else {
            return Ok(());
        };
        self.checked_bytes += bytes.len();
        if !self.may_block
            && (self.checked_bytes > VALIDATED_AT_ONCE_BYTES_MAX
                || !schema.is_checked_in_linear_time())
        {
            return Err(RecordProblem::NeedsTime);
        }
        let checked = match header {
            None => schema.check(rest),
            Some(_) if rest.is_empty() => schema.check(bytes),
            // Protobuf's message indexes are in the header then.
            Some(_) => schema.check(&[rest, bytes].concat()),
        };
        let field = self.field;
        checked.map_err(|why| {
            RecordProblem::Invalid(format!("the {field} does not match {name}: {why}"))
        })
    }

    /// Returns where the schema is in `accepted`.
    #[cold]
    fn accept(&mut self, name: SchemaName) -> Result<usize, RecordProblem> {
        let registry = self.image.registry();
        let keys: SmallVec<SchemaKey, 1> = match name {
            SchemaName::Id(id) => [SchemaKey::new(DEFAULT_CONTEXT, id)].into(),
            SchemaName::Guid(guid) => registry.keys_with_guid(guid).cloned().collect(),
        };
        for key in &keys {
            let Some(stored) = registry.schema(key) else {
                continue;
            };
            if !self.is_in_subject(self.topic, key, stored)?
                && !self.is_in_subject_of_source(key, stored)?
            {
                continue;
            }
            let schema = match self.rule.check {
                SchemaCheck::Id => None,
                SchemaCheck::Full => Some(self.parse(key, stored)?),
            };
            if self.accepted.len() == ACCEPTED_MAX {
                self.accepted.clear();
            }
            self.accepted.push((name, schema));
            return Ok(self.accepted.len() - 1);
        }
        let (topic, field) = (self.topic, self.field);
        let subject = match self.rule.strategy {
            SubjectStrategy::TopicName => format!("the subject {topic}-{field}"),
            SubjectStrategy::RecordName => "the subject named after its record type".to_owned(),
            SubjectStrategy::TopicRecordName => format!("the subject {topic}-RECORD"),
        };
        let message = format!("the {field} uses {name}, which is not registered under {subject}");
        Err(RecordProblem::NotRegistered(message))
    }

    fn is_in_subject_of_source(
        &self,
        key: &SchemaKey,
        stored: &Arc<StoredSchema>,
    ) -> Result<bool, RecordProblem> {
        let topic = self.image.topic(self.topic);
        let Some(origin) = topic.and_then(|it| it.origin.as_ref()) else {
            return Ok(false);
        };
        for &id in &origin.sources {
            if let Some(source) = self.image.topic_by_id(id)
                && self.is_in_subject(&source.name, key, stored)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_in_subject(
        &self,
        topic: &str,
        key: &SchemaKey,
        stored: &Arc<StoredSchema>,
    ) -> Result<bool, RecordProblem> {
        let registry = self.image.registry();
        let is_under = |name: &str| {
            let subject = registry.resolve_alias(SubjectName::parse(name, DEFAULT_CONTEXT));
            subject.context() == &*key.context && registry.is_live_in(&subject, key)
        };
        let prefix = match self.rule.strategy {
            SubjectStrategy::TopicName => return Ok(is_under(&[topic, self.field].join("-"))),
            SubjectStrategy::RecordName => String::new(),
            SubjectStrategy::TopicRecordName => format!("{topic}-"),
        };
        let names = self.parse(key, stored)?.record_names();
        Ok(names
            .iter()
            .any(|name| is_under(&format!("{prefix}{name}"))))
    }

    fn parse(
        &self,
        key: &SchemaKey,
        stored: &Arc<StoredSchema>,
    ) -> Result<Arc<Schema>, RecordProblem> {
        let parsed = &self.service.parsed;
        if !self.may_block {
            return parsed.cached(stored).ok_or(RecordProblem::NeedsTime);
        }
        parsed
            .get(self.image.registry(), &key.context, stored)
            .map_err(|why| {
                RecordProblem::Invalid(format!("schema {} cannot be read: {why}", key.id))
            })
    }
}
