//! Turns fetched records into the input of a worker, and its outcomes into the output of a transaction. All calls block.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::consumer::FetchedRecords;
use ottla_job_rules::function::batches::{FunctionOutput, FunctionRoutes};
use ottla_job_rules::function::codec::{FunctionCodec, SchemaLookup};
use ottla_job_rules::function::failures::{FailureAction, FailureStreak};
use ottla_job_rules::function::frames::{RECORDS_MAX, RecordOutcome, check_results, record_bytes};
use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::FunctionDefinition;
use ottla_protocol::records::{Compression, Record};

/// A step ends with the record that reaches one of these sizes.
const INPUT_BYTES: usize = 3 << 20;
const OUTPUT_BYTES: usize = 4 << 20;

/// What a step depends on.
pub(super) struct StepPlan {
    pub(super) function: FunctionDefinition,
    pub(super) routes: FunctionRoutes,
    pub(super) skipped: BTreeSet<Offset>,
    pub(super) rejections: BTreeMap<Offset, Rejection>,
    /// It is set while the step looks for a record that a target rejects without naming it.
    pub(super) is_single: bool,
    pub(super) streak: FailureStreak,
    pub(super) now_ms: i64,
}

/// Why a topic has rejected a result of a record, or its dead letter.
#[derive(Clone)]
pub(super) struct Rejection {
    pub(super) reason: String,
    pub(super) is_of_dead_letter: bool,
}

pub(super) struct StepInput {
    originals: Vec<(Record, Treatment)>,
    pub(super) for_worker: Vec<Record>,
    /// The offset after these records.
    end: Offset,
}

enum Treatment {
    Run,
    Bypass,
    Fail(String),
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
    fn codec<'a>(&'a self, schemas: SchemaLookup<'a>) -> FunctionCodec<'a> {
        FunctionCodec {
            function: &self.function,
            source: &self.routes.source,
            schemas,
        }
    }

    /// # Errors
    /// A batch is corrupt.
    pub(super) fn input(
        &self,
        schemas: SchemaLookup<'_>,
        fetched: &FetchedRecords,
    ) -> Result<StepInput, String> {
        let mut input = StepInput {
            originals: Vec::new(),
            for_worker: Vec::new(),
            end: fetched.next_offset,
        };
        let (codec, mut bytes) = (self.codec(schemas), 0);
        for record in fetched.records() {
            let record = record.map_err(|it| it.to_string())?;
            if bytes >= INPUT_BYTES
                || input.originals.len() == if self.is_single { 1 } else { RECORDS_MAX }
            {
                input.end = record.offset;
                break;
            }
            let treatment = match self.rejections.get(&record.offset) {
                Some(rejection) => Treatment::Fail(rejection.reason.clone()),
                None if codec.bypasses_program(&record) => Treatment::Bypass,
                None => codec
                    .input(&record)
                    .map_or_else(Treatment::Fail, |decoded| {
                        bytes += record_bytes(&decoded);
                        input.for_worker.push(decoded);
                        Treatment::Run
                    }),
            };
            input.originals.push((record, treatment));
        }
        Ok(input)
    }

    pub(super) fn output(
        &self,
        schemas: SchemaLookup<'_>,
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
        let (codec, mut outcomes, mut results) = (self.codec(schemas), outcomes.iter(), Vec::new());
        for (original, treatment) in &input.originals {
            results.clear();
            let failure = match treatment {
                _ if step.output.bytes >= OUTPUT_BYTES => None,
                Treatment::Run => outcomes
                    .next()
                    .map(|it| convert(&codec, original, it, &mut results).err()),
                Treatment::Fail(reason) => Some(Some(reason.clone())),
                Treatment::Bypass => {
                    results.extend((0..self.routes.targets.len()).map(|it| (it, original.clone())));
                    Some(None)
                }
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
            let Some(error) = failure else {
                step.processed += 1;
                // A tombstone says nothing about the program.
                if matches!(treatment, Treatment::Run) {
                    step.streak.end();
                }
                continue;
            };
            let can_be_dead_letter = self.routes.dead.is_some()
                && self
                    .rejections
                    .get(&original.offset)
                    .is_none_or(|it| !it.is_of_dead_letter);
            match step
                .streak
                .fail(self.skipped.contains(&original.offset), can_be_dead_letter)
            {
                FailureAction::Skip => step.skipped.push(original.offset),
                FailureAction::DeadLetter => {
                    step.dead_letters += 1;
                    step.output
                        .add_dead_letter(&self.routes, original, &error, self.now_ms);
                }
                action @ (FailureAction::Wait | FailureAction::WaitAfterStreak) => {
                    let may_pass = matches!(treatment, Treatment::Fail(_));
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

/// After an error, `records` has the results before the one that has caused it.
fn convert(
    codec: &FunctionCodec<'_>,
    original: &Record,
    outcome: &RecordOutcome,
    records: &mut Vec<(usize, Record)>,
) -> Result<(), String> {
    let mut bytes = 0;
    for result in outcome.as_ref().map_err(Clone::clone)? {
        let converted = codec
            .output(original, result.clone())
            .map_err(|it| ottla_job_rules::function::frames::shortened(&it))?;
        bytes += record_bytes(&converted.1);
        check_results(records.len() + 1, bytes)?;
        records.push(converted);
    }
    Ok(())
}
