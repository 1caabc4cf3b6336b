//! Turns fetched records into the input of a worker, and its outcomes into the output of a transaction. All calls block.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_broker_state::schemas::is_in_subject;
use ottla_client::consumer::{ConsumerError, FetchedRecords, FetchedRecordsIter};
use ottla_job_rules::function::batches::{FunctionOutput, FunctionRoutes};
use ottla_job_rules::function::codec::{
    CodecError, EventCheck, FunctionCodec, SchemaLookup, SubjectCheck,
};
use ottla_job_rules::function::failures::{FailureAction, FailureStreak};
use ottla_job_rules::function::frames::{RECORDS_MAX, RecordOutcome, record_bytes, shortened};
use ottla_job_rules::redriven::as_in_source;
use ottla_metadata::image::MetadataImage;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::FunctionDefinition;
use ottla_protocol::records::{Compression, Record, RecordReaders};
use ottla_schema::{RecordPart, SchemaName};

use super::event_types::are_distinct_events;

/// A step ends with the record that reaches one of these sizes.
const INPUT_BYTES: usize = 3 << 20;
const OUTPUT_BYTES: usize = 4 << 20;

/// What a step depends on.
pub(super) struct StepPlan {
    pub(super) function: FunctionDefinition,
    pub(super) image: Arc<MetadataImage>,
    pub(super) routes: FunctionRoutes,
    pub(super) skipped: BTreeSet<Offset>,
    pub(super) rejections: BTreeMap<Offset, Rejection>,
    /// It is set while the step looks for a record that a target rejects without naming it.
    pub(super) is_single: bool,
    pub(super) streak: FailureStreak,
    pub(super) now_ms: i64,
}

/// Why the results of a record, or its dead letter, could not be written.
#[derive(Clone)]
pub(super) struct Rejection {
    pub(super) reason: String,
    pub(super) kind: RejectionKind,
}

#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum RejectionKind {
    Result,
    DeadLetter,
    /// The record was redriven, and its key has a newer one.
    Outdated,
}

pub(super) struct StepInput {
    originals: Vec<(Record, Treatment)>,
    pub(super) for_worker: Vec<Record>,
    /// The offset after these records.
    end: Offset,
    /// The fetched records after these.
    rest: FetchedRecordsIter,
}

impl StepInput {
    /// The places of the originals whose records are for the worker.
    pub(super) fn to_run(&self) -> impl Iterator<Item = usize> {
        (0..self.originals.len()).filter(|at| matches!(self.originals[*at].1, Treatment::Run))
    }

    pub(super) fn original(&self, at: usize) -> &Record {
        &self.originals[at].0
    }

    /// Lets the step that begins at `next` continue where this one has ended.
    pub(super) fn pause(mut self, next: Offset) {
        let originals = self.originals.into_iter().map(|it| it.0);
        self.rest
            .pause(next, originals.filter(|it| it.offset >= next));
    }
}

enum Treatment {
    Run,
    Fail(RecordFailure),
}

#[derive(Clone)]
enum RecordFailure {
    Codec(CodecError),
    Program(String),
    /// A topic has rejected a result or the dead letter. Its configs can change.
    Rejected(String),
    /// Its value was not read, so its dead letter would look like a tombstone.
    Oversized(String),
}

impl RecordFailure {
    fn may_pass(&self) -> bool {
        match self {
            RecordFailure::Codec(error) => error.may_pass(),
            RecordFailure::Program(_) | RecordFailure::Oversized(_) => false,
            RecordFailure::Rejected(_) => true,
        }
    }

    fn into_reason(self) -> String {
        match self {
            RecordFailure::Codec(error) => shortened(&error.to_string()),
            RecordFailure::Program(reason)
            | RecordFailure::Rejected(reason)
            | RecordFailure::Oversized(reason) => reason,
        }
    }
}

pub(super) struct StepOutput {
    pub(super) output: FunctionOutput,
    pub(super) next: Offset,
    pub(super) streak: FailureStreak,
    pub(super) blocked: Option<BlockedRecord>,
    pub(super) processed: u64,
    pub(super) results: u64,
    pub(super) dead_letters: u64,
    pub(super) skipped: Vec<Offset>,
}

/// The record at which a partition waits.
pub(super) struct BlockedRecord {
    pub(super) offset: Offset,
    pub(super) action: FailureAction,
    /// It can quote the record.
    pub(super) error: String,
    /// The cause is a schema or the config of a topic, which can change without the function.
    pub(super) may_pass: bool,
}

impl StepPlan {
    fn codec<'a>(
        &'a self,
        schemas: SchemaLookup<'a>,
        is_in_subject: SubjectCheck<'a>,
        are_distinct_events: EventCheck<'a>,
    ) -> FunctionCodec<'a> {
        FunctionCodec {
            function: &self.function,
            source: &self.routes.source,
            schemas,
            is_in_subject,
            are_distinct_events,
        }
    }

    /// Runs work with a codec that knows the subjects of the topics.
    pub(super) fn with_codec<T>(
        &self,
        schemas: SchemaLookup<'_>,
        work: impl FnOnce(&FunctionCodec<'_>) -> T,
    ) -> T {
        let versions = SubjectVersions {
            plan: self,
            known: RefCell::default(),
        };
        let is_in_subject = |target: &str, part, name| versions.has(target, part, name);
        let are_distinct = |part, one: &str, other: &str| {
            let (registry, source) = (self.image.registry(), &*self.routes.source);
            are_distinct_events(registry, schemas, (source, part), [one, other])
        };
        work(&self.codec(schemas, &is_in_subject, &are_distinct))
    }

    /// What happens to the record at this offset, which has failed.
    fn action_for(
        &self,
        offset: Offset,
        failure: &RecordFailure,
        streak: &mut FailureStreak,
    ) -> FailureAction {
        let rejection = self.rejections.get(&offset).map(|it| it.kind);
        let can_be_dead_letter = self.routes.dead.is_some()
            && rejection != Some(RejectionKind::DeadLetter)
            && !matches!(failure, RecordFailure::Oversized(_));
        // An outdated record says nothing about the program.
        if can_be_dead_letter && rejection == Some(RejectionKind::Outdated) {
            return FailureAction::DeadLetter;
        }
        streak.fail(self.skipped.contains(&offset), can_be_dead_letter)
    }

    /// The record as the program must see it.
    fn as_in_source<'a>(&self, record: &'a Record) -> Cow<'a, Record> {
        if self.routes.input == self.routes.source {
            Cow::Borrowed(record)
        } else {
            Cow::Owned(as_in_source(record))
        }
    }

    /// # Errors
    /// A batch is corrupt.
    pub(super) fn input(
        &self,
        schemas: SchemaLookup<'_>,
        fetched: &FetchedRecords,
        readers: &RecordReaders,
    ) -> Result<StepInput, String> {
        let mut input = StepInput {
            originals: Vec::new(),
            for_worker: Vec::new(),
            end: fetched.next_offset,
            rest: fetched.records_with(readers),
        };
        // Only results depend on the subjects of the targets.
        let (codec, mut bytes) = (self.codec(schemas, &|_, _, _| false, &|_, _, _| false), 0);
        let records_max = if self.is_single { 1 } else { RECORDS_MAX };
        for read in input.rest.by_ref() {
            let (record, failure) = match read {
                Err(ConsumerError::Oversized { record, .. }) => {
                    let failure = RecordFailure::Oversized(record.to_string());
                    (record.head, Some(failure))
                }
                read => (read.map_err(|it| it.to_string())?, None),
            };
            let rejection = self.rejections.get(&record.offset);
            let decoded =
                match failure.or(rejection.map(|it| RecordFailure::Rejected(it.reason.clone()))) {
                    Some(failure) => Err(failure),
                    None => codec
                        .input(&self.as_in_source(&record))
                        .map_err(RecordFailure::Codec),
                };
            // A record that fails is held too.
            bytes += record_bytes(&record).max(decoded.as_ref().map_or(0, record_bytes));
            let treatment = decoded.map_or_else(Treatment::Fail, |decoded| {
                input.for_worker.push(decoded);
                Treatment::Run
            });
            let next = record.offset.saturating_add(1);
            input.originals.push((record, treatment));
            if bytes >= INPUT_BYTES || input.originals.len() == records_max {
                input.end = next;
                break;
            }
        }
        Ok(input)
    }

    pub(super) fn output(
        &self,
        codec: &FunctionCodec<'_>,
        (input, compression): (&StepInput, Compression),
        outcomes: &[RecordOutcome],
    ) -> StepOutput {
        let mut step = StepOutput {
            output: FunctionOutput {
                compression: Some(compression),
                ..FunctionOutput::default()
            },
            next: input.end,
            streak: self.streak,
            blocked: None,
            processed: 0,
            results: 0,
            dead_letters: 0,
            skipped: Vec::new(),
        };
        let (mut outcomes, mut results) = (outcomes.iter(), Vec::new());
        for (original, treatment) in &input.originals {
            results.clear();
            let mut convert = |given| {
                let converted = codec.outputs(&self.as_in_source(original), given, &mut results);
                converted.err().map(RecordFailure::Codec)
            };
            let failure = match treatment {
                _ if step.output.bytes >= OUTPUT_BYTES => None,
                Treatment::Run => outcomes.next().map(|outcome| match outcome {
                    Ok(given) => convert(given),
                    Err(reason) => Some(RecordFailure::Program(reason.clone())),
                }),
                Treatment::Fail(failure) => Some(Some(failure.clone())),
            };
            let Some(failure) = failure else {
                step.next = original.offset;
                break;
            };
            if failure.is_none() || PlantedBug::FailedResultsKept.is_active() {
                step.results += results.len() as u64;
                results.iter().for_each(|it| {
                    step.output
                        .add_result(&self.routes, original, (it.0, &it.1))
                });
            }
            let Some(failed) = failure else {
                step.processed += 1;
                // A tombstone says nothing about the program.
                if !codec.is_forwarded(original) {
                    step.streak.end();
                }
                continue;
            };
            let action = self.action_for(original.offset, &failed, &mut step.streak);
            let (may_pass, error) = (failed.may_pass(), failed.into_reason());
            match action {
                FailureAction::Skip => step.skipped.push(original.offset),
                FailureAction::DeadLetter => {
                    step.dead_letters += 1;
                    step.output
                        .add_dead_letter(&self.routes, original, &error, self.now_ms);
                }
                FailureAction::Wait | FailureAction::WaitAfterStreak => {
                    (step.next, step.blocked) = (
                        original.offset,
                        Some(BlockedRecord {
                            offset: original.offset,
                            action,
                            error,
                            may_pass,
                        }),
                    );
                    break;
                }
            }
        }
        step
    }
}

/// Remembers the last few answers of the registry, because most records of a step have the same schema.
struct SubjectVersions<'a> {
    plan: &'a StepPlan,
    known: RefCell<Vec<(String, RecordPart, SchemaName, bool)>>,
}

impl SubjectVersions<'_> {
    const KNOWN_MAX: usize = 16;

    fn has(&self, target: &str, part: RecordPart, name: SchemaName) -> bool {
        let mut known = self.known.borrow_mut();
        if let Some(found) = known
            .iter()
            .find(|it| (it.1, it.2, &*it.0) == (part, name, target))
        {
            return found.3;
        }
        let topics = (&*self.plan.routes.source, target);
        let is_version = is_in_subject(self.plan.image.registry(), topics, part, name);
        known.truncate(Self::KNOWN_MAX);
        known.insert(0, (target.to_owned(), part, name, is_version));
        is_version
    }
}
