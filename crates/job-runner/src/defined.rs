//! What functions, push subscriptions and captures have in common: their tasks, their settings, and the check of a new definition.

use std::cell::RefCell;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::jobs::{JobPrincipal, is_paused, missed_reason};
use ottla_broker_state::schemas::{SubjectRights, readable_schema_key};
use ottla_job_rules::function::codec::SchemaLookup;
use ottla_metadata::config::{JOB_PRINCIPAL, is_true};
use ottla_metadata::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use ottla_network::server::ClientPeer;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::job_definition::{
    JobDefinition, capture_writers, job_source, redrive_topic,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::PAUSED;
use ottla_schema::{RecordPart, SchemaName};
use tokio::task::{AbortHandle, JoinSet};

use crate::failure::JobError;
use crate::function::{self, WorkerError};
use crate::instance::Instance;
use crate::service::JobRunner;
use crate::status::status_number;
use crate::{capture, push};

/// The tasks of the functions, push subscriptions and captures on this broker. Each ends by itself.
#[derive(Default)]
pub(crate) struct JobTasks {
    tasks: JoinSet<()>,
    running: BTreeMap<(String, TaskScope), AbortHandle>,
}

/// The part of a job that one task does.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum TaskScope {
    /// All partitions that this broker leads, of the source or of the redrive topic.
    Broker { is_redrive: bool },
    /// It has the number of the partition's status.
    Partition(i32),
}

/// What the metadata says about a job. It is read again before each step.
pub(crate) struct DefinedSettings {
    pub(crate) configs: Arc<Configs>,
    pub(crate) is_paused: bool,
    /// The principal, as messages show it.
    pub(crate) principal: String,
    /// The error says why the job has to wait.
    pub(crate) work: Result<(JobPrincipal, JobDefinition), String>,
}

impl JobTasks {
    /// Starts the tasks that are missing. Returns whether there are jobs or tasks.
    pub(crate) fn start_missing(&mut self, runner: &Arc<JobRunner>, image: &MetadataImage) -> bool {
        while self.tasks.try_join_next().is_some() {}
        self.running.retain(|_, task| !task.is_finished());
        let mut groups = BTreeSet::new();
        let inputs = image
            .defined_jobs()
            .flat_map(|it| [(it, false), (it, true)]);
        for ((group, configs), is_redrive) in inputs {
            groups.insert(group);
            let Some(topic) = job_input(configs, is_redrive).and_then(|it| image.topic(it)) else {
                continue;
            };
            let Some(kind) = JobKind::of_group(configs) else {
                continue;
            };
            let count = match kind {
                JobKind::Capture if is_redrive => 0,
                JobKind::Capture => capture_writers(configs),
                JobKind::Forward | JobKind::Function | JobKind::Push => usize::MAX,
            };
            for number in (0..).take(topic.partitions.len().min(count)) {
                let replica = runner.open_replica(topic.id, number);
                let Some(led) = replica.filter(|it| it.partition.leading_epoch().is_some()) else {
                    continue;
                };
                let scope = match kind {
                    JobKind::Push => TaskScope::Broker { is_redrive },
                    JobKind::Forward | JobKind::Function | JobKind::Capture => {
                        TaskScope::Partition(status_number(number, is_redrive))
                    }
                };
                let Entry::Vacant(missing) = self.running.entry((group.to_owned(), scope)) else {
                    continue;
                };
                let instance = || {
                    Instance::new(
                        runner,
                        (topic.id, number),
                        is_redrive,
                        led.partition,
                        |_| group.to_owned(),
                    )
                };
                let tasks = &mut self.tasks;
                let task = match kind {
                    JobKind::Push => {
                        let run =
                            Box::pin(push::run(Arc::clone(runner), group.to_owned(), is_redrive));
                        Some(tasks.spawn(run))
                    }
                    JobKind::Capture => {
                        instance().map(|it| tasks.spawn(Box::pin(capture::run(it))))
                    }
                    JobKind::Function => {
                        instance().map(|it| tasks.spawn(Box::pin(function::run(it))))
                    }
                    // The runner starts these from the configs of topics.
                    JobKind::Forward => None,
                };
                if let Some(task) = task {
                    missing.insert(task);
                }
            }
        }
        runner.workers.end_idle(&groups);
        runner
            .broker
            .statuses
            .jobs
            .worker_logs
            .lock()
            .retain(|group, _| groups.contains(group.as_str()));
        !groups.is_empty() || !self.running.is_empty()
    }
}

impl DefinedSettings {
    /// Returns `None` if the job is deleted.
    pub(crate) fn read(broker: &BrokerContext, group: &str) -> Option<DefinedSettings> {
        let image = broker.metadata_cache.current();
        let configs = Arc::clone(image.config(&ConfigResourceId {
            kind: ResourceType::Group,
            name: group.to_owned(),
        })?);
        let (definition, principal) = (
            JobDefinition::parse(&configs).transpose()?,
            principal_of(&configs),
        );
        Some(DefinedSettings {
            is_paused: is_paused(&image, group),
            principal: principal
                .as_ref()
                .map(|it| it.peer().principal.to_string())
                .unwrap_or_default(),
            work: principal.and_then(|it| {
                missed_reason(group, &configs)
                    .or_else(|| it.obstacle_to(broker, &configs))
                    .map_or(Ok((it, definition?)), Err)
            }),
            configs,
        })
    }
}

/// The source of a job, or its redrive topic.
pub(crate) fn job_input(configs: &Configs, is_redrive: bool) -> Option<&str> {
    if is_redrive {
        redrive_topic(configs)
    } else {
        job_source(configs)
    }
}

fn principal_of(configs: &Configs) -> Result<JobPrincipal, String> {
    let principal = configs
        .get(JOB_PRINCIPAL)
        .and_then(|it| JobPrincipal::decode(it));
    principal.ok_or_else(|| "the job has no user: run `ottla job transfer`".to_owned())
}

/// Checks the next configs of a job before they are stored. A paused job need not be able to run yet, because a restore
/// creates such jobs.
pub(crate) async fn check(
    runner: Option<Arc<JobRunner>>,
    group: String,
    configs: Configs,
) -> Result<(), String> {
    let runner = runner.ok_or("the broker is stopping")?;
    let is_paused = is_true(configs.get(PAUSED));
    match JobDefinition::parse(&configs)? {
        Some(JobDefinition::Function(definition)) => {
            match Box::pin(
                runner.workers.check(
                    &runner,
                    &group,
                    (&definition, &principal_of(&configs)?),
                    function::key_objection(&runner.broker, &configs, &definition)
                        .filter(|_| !is_paused),
                ),
            )
            .await
            {
                Err(WorkerError::Unavailable(_)) if is_paused => Ok(()),
                checked => checked.map_err(|it| it.to_string()),
            }
        }
        Some(JobDefinition::Push(definition)) => {
            push::check(&runner.broker, &definition, &configs, is_paused)
        }
        Some(JobDefinition::Capture(_)) if is_paused => Ok(()),
        Some(JobDefinition::Capture(definition)) => {
            let checking = Box::pin(capture::check(&runner, &group, &definition, &configs));
            checking.await.map_err(|it| it.to_string())
        }
        None => Ok(()),
    }
}

/// Runs work that decodes or encodes records on a blocking thread, with the schemas that the principal may read.
///
/// # Errors
/// The job has to wait, because a schema is not readable for a reason that is no fault of a record.
pub(crate) async fn with_schemas<T: Send + 'static>(
    broker: &Arc<BrokerContext>,
    principal: &JobPrincipal,
    work: impl Fn(SchemaLookup<'_>) -> T + Send + Sync + 'static,
) -> Result<T, JobError> {
    let work = Arc::new(work);
    let mut is_current = false;
    loop {
        let (work, context, peer) = (Arc::clone(&work), Arc::clone(broker), principal.peer());
        let worked = blocking(move || {
            let finder = SchemaFinder {
                broker: &context,
                peer,
                found: RefCell::default(),
                missed: RefCell::default(),
            };
            (
                work(&|topic, part, name| finder.find(topic, part, name)),
                finder.missed.into_inner(),
            )
        });
        match worked.await? {
            (_, Some(MissedSchema::Denied(reason))) => return Err(reason),
            // The schema may have been registered a moment ago.
            (_, Some(MissedSchema::Unknown)) if !is_current => {
                is_current = broker.catch_up_with_registry().await;
                is_current.then_some(()).ok_or(JobError::NoController)?;
            }
            (result, _) => return Ok(result),
        }
    }
}

enum MissedSchema {
    Unknown,
    Denied(JobError),
}

type FoundSchemas = Vec<(String, RecordPart, SchemaName, Arc<ottla_schema::Schema>)>;

struct SchemaFinder<'a> {
    broker: &'a BrokerContext,
    peer: ClientPeer,
    /// The last few, which spares most records the check of the permissions.
    found: RefCell<FoundSchemas>,
    missed: RefCell<Option<MissedSchema>>,
}

impl SchemaFinder<'_> {
    const FOUND_MAX: usize = 16;

    fn find(
        &self,
        topic: &str,
        part: RecordPart,
        name: SchemaName,
    ) -> Result<Arc<ottla_schema::Schema>, String> {
        let mut found = self.found.borrow_mut();
        if let Some(known) = found
            .iter()
            .find(|it| (it.1, it.2, &*it.0) == (part, name, topic))
        {
            return Ok(Arc::clone(&known.3));
        }
        let (broker, image) = (self.broker, self.broker.metadata_cache.current());
        let stored_for = |peer| {
            let key = readable_schema_key(
                SubjectRights {
                    broker,
                    peer,
                    api: "Job",
                },
                image.registry(),
                topic,
                part,
                name,
            )?;
            Some((image.registry().schema(&key)?, key))
        };
        let Some((stored, key)) = stored_for(&self.peer) else {
            let (administrator, mut missed) = (
                JobPrincipal::administrator().peer(),
                self.missed.borrow_mut(),
            );
            if stored_for(&administrator).is_some() {
                *missed = Some(MissedSchema::Denied(JobError::SchemaDenied {
                    user: self.peer.principal.to_string(),
                    schema: name.to_string(),
                }));
            }
            missed.get_or_insert(MissedSchema::Unknown);
            return Err(format!(
                "the {} needs {name}, which is not registered",
                part.name()
            ));
        };
        let schema = broker
            .schemas
            .parse_stored(image.registry(), &key.context, stored);
        let schema = schema.map_err(|why| format!("{name} cannot be read: {}", why.0))?;
        found.truncate(Self::FOUND_MAX);
        found.insert(0, (topic.to_owned(), part, name, Arc::clone(&schema)));
        Ok(schema)
    }
}
