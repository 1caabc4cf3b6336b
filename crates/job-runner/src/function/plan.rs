//! Gathers from the metadata and the session what a step depends on.

use std::sync::{Arc, Weak};

use ottla_job_rules::function::batches::{FunctionRoutes, OutputTopic};
use ottla_job_rules::function::key_claims::GuardedTopics;
use ottla_job_rules::placement::TargetPartitions;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::extensions::job_definition::{dead_letter_topic, job_source};

use super::redrive_guard::guarded_topics;
use super::step::StepPlan;
use super::task::{FunctionSession, FunctionWork, Progress};
use crate::failure::JobError;
use crate::instance::Instance;
use crate::repeats::writer_for;
use crate::settings::skipped_offsets;
use ottla_job_rules::repeats::ResultWriter;

/// What follows from the topics that the results reach. It takes a look at all jobs, so it is kept until the metadata changes.
pub(super) struct Downstream {
    image: Weak<MetadataImage>,
    guarded: Option<GuardedTopics>,
    /// By target.
    writers: Vec<Option<ResultWriter>>,
}

impl Downstream {
    fn of(job: &Instance, image: &Arc<MetadataImage>, work: &FunctionWork<'_>) -> Downstream {
        let (function, source) = (work.function, job_source(work.configs).unwrap_or_default());
        let now_ms = job.runner.broker.clock.now_ms();
        // A stateful function has no dead letters, applies the records in the order of its source, and has stamps of its own.
        let writer = |target: &String| {
            (!function.is_stateful)
                .then(|| writer_for(job, image, target, Some(&function.program), now_ms))?
        };
        Downstream {
            image: Arc::downgrade(image),
            guarded: (!function.is_stateful)
                .then(|| guarded_topics(job, image, source, &function.targets))
                .flatten(),
            writers: function.targets.iter().map(writer).collect(),
        }
    }
}

pub(super) fn plan(
    job: &Instance,
    work: &FunctionWork<'_>,
    session: &FunctionSession,
    progress: &mut Progress,
) -> Result<StepPlan, JobError> {
    let broker = &job.runner.broker;
    let (image, defaults) = (
        broker.metadata_cache.current(),
        broker.dynamic_config.topic_defaults(),
    );
    let source = job_source(work.configs).unwrap_or_default();
    let current = Arc::downgrade(&image);
    progress.downstream.take_if(|it| !it.image.ptr_eq(&current));
    let downstream = progress
        .downstream
        .get_or_insert_with(|| Downstream::of(job, &image, work));
    let topic = |name: &str, writer: Option<ResultWriter>| {
        let topic = image
            .topic(name)
            .ok_or_else(|| JobError::NoTarget(name.to_owned()))?;
        let config = defaults.configs.resolve(&topic.configs);
        let batch_bytes_max =
            usize::try_from(config.max_message_bytes.min(config.segment_bytes)).unwrap_or(0);
        Ok::<_, JobError>(OutputTopic {
            name: name.to_owned(),
            partitions: TargetPartitions {
                count: topic.partitions.len(),
                base: image.placement_base(&job.group, source, name),
            },
            batch_bytes_max,
            writer,
            written_below: session.earlier.written_below(name, session.next),
        })
    };
    let routes = FunctionRoutes {
        group: job.group.clone(),
        source: source.to_owned(),
        input: job.name.topic.to_string(),
        input_id: job.topic_id.to_string(),
        opened_ms: session.opened_ms,
        partition: job.name.partition as usize,
        targets: work
            .function
            .targets
            .iter()
            .zip(&downstream.writers)
            .map(|(name, writer)| topic(name, writer.clone()))
            .collect::<Result<_, _>>()?,
        dead: dead_letter_topic(work.configs)
            .map(|it| topic(it, None))
            .transpose()?,
        guarded: downstream.guarded.clone(),
        is_stateful: work.function.is_stateful,
    };
    Ok(StepPlan {
        function: work.function.clone(),
        image: Arc::clone(&image),
        routes,
        skipped: skipped_offsets(
            (!job.is_redrive).then_some(work.configs),
            job.name.partition,
        ),
        rejections: progress.rejections.clone(),
        is_single: session.next < progress.single_below,
        streak: progress.streak,
        now_ms: broker.clock.now_ms(),
    })
}
