//! The task of a push subscription on one broker. It follows the configs and the leadership, and reports the status.
//!
//! A session lasts while the broker leads the same partitions and the job can run. A new URL or secret does not end it.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::TopicPartition;
use ottla_client::consumer::ShareConsumer;
use ottla_job_rules::function::failures::DEAD_LETTERS_IN_A_ROW_MAX;
use ottla_metadata::image::{Configs, TopicImage};
use ottla_protocol::extensions::job_definition::{
    JobDefinition, PUSH_TOPIC, PartFormat, dead_letter_topic,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::JobStatus;
use ottla_protocol::{LeaderEpoch, TopicId};
use ottla_replication::Partition;
use tokio::time::{sleep, timeout};

use super::prepare::RequestRules;
use super::session::{PushSession, PushState, Rejections};
use super::target::PushTarget;
use crate::ancestors::AncestorWait;
use crate::defined::{DefinedSettings, job_input};
use crate::failure::JobError;
use crate::service::{JobRunner, POLL_INTERVAL};
use crate::status::{Failing, ShownStatus};

const LEAVE_WAIT_MAX: Duration = Duration::from_secs(2);

/// A session ends when any of this changes.
#[derive(Clone, Eq, PartialEq)]
pub(super) struct PushScope {
    pub(super) source: Arc<str>,
    /// The source or the redrive topic.
    pub(super) topic: Arc<str>,
    pub(super) topic_id: TopicId,
    pub(super) epochs: BTreeMap<i32, LeaderEpoch>,
    pub(super) principal: JobPrincipal,
    /// The format of the values, and whether they must be JSON.
    pub(super) format: (PartFormat, bool),
    pub(super) filter: Option<String>,
}

struct PushTask {
    runner: Arc<JobRunner>,
    group: String,
    /// It reads the redrive topic instead of the source.
    is_redrive: bool,
    statuses: BTreeMap<i32, ShownStatus>,
    ancestors: BTreeMap<(TopicId, i32), AncestorWait>,
    /// The target, with the configs that it was made from.
    opened: Option<(Arc<Configs>, Arc<PushTarget>)>,
    failing: Failing,
    /// Why the last session has failed.
    error: Option<String>,
}

enum NextStep {
    Run(Box<PushScope>, Vec<Partition>, Arc<PushTarget>),
    Wait,
    End,
}

/// Ends when the job is deleted, or this broker leads none of its partitions.
pub(crate) async fn run(runner: Arc<JobRunner>, group: String, is_redrive: bool) {
    let state = PushState::new(Arc::clone(&runner), group.clone());
    let mut task = PushTask {
        runner,
        group,
        is_redrive,
        statuses: BTreeMap::new(),
        ancestors: BTreeMap::new(),
        opened: None,
        failing: Failing::default(),
        error: None,
    };
    loop {
        match task.look(&state, false).await {
            NextStep::End => return,
            NextStep::Wait => sleep(POLL_INTERVAL).await,
            NextStep::Run(scope, partitions, target) => {
                if let Err(error) = task.run_session(&state, (*scope, partitions), target).await {
                    tracing::debug!(group = task.group, %error, "A push subscription has failed, and starts again");
                    task.error = Some(error.to_string());
                    sleep(task.failing.note_error(&error)).await;
                }
            }
        }
    }
}

impl PushTask {
    async fn run_session(
        &mut self,
        state: &PushState,
        (scope, partitions): (PushScope, Vec<Partition>),
        target: Arc<PushTarget>,
    ) -> Result<(), JobError> {
        let runner = Arc::clone(&self.runner);
        let _pushing = runner.pushing.read().await;
        let client = runner.clients.connect(&scope.principal);
        // Heartbeats have their own connections, so that a slow coordinator does not delay the renewal of locks.
        let mut member = ShareConsumer::new(&client, &self.group, vec![scope.topic.to_string()]);
        let heartbeats = async {
            loop {
                if let Err(error) = member.keep_membership().await {
                    tracing::debug!(%error, "The heartbeat of a push subscription has failed");
                    sleep(POLL_INTERVAL).await;
                }
            }
        };
        let input = (scope.topic_id, self.is_redrive);
        let rules = RequestRules::new(&target.definition, Arc::clone(&scope.source), input);
        let session = PushSession::new(
            state,
            (&scope, rules.map_err(JobError::InvalidFilter)?),
            target,
        );
        let following = async {
            loop {
                sleep(POLL_INTERVAL).await;
                match self.look(state, true).await {
                    NextStep::Run(next, _, target) if *next == scope => session.set_target(target),
                    _ => session.stop(),
                }
                if session.has_fetched() {
                    self.failing.end();
                }
            }
        };
        let never = |it: Infallible| match it {};
        let result = tokio::select! {
            biased;
            result = Box::pin(session.run(&client, &partitions)) => result,
            it = heartbeats => never(it),
            it = following => never(it),
        };
        // If this fails, the member leaves when its session times out.
        let _ = timeout(LEAVE_WAIT_MAX, member.close()).await;
        result
    }

    /// Reads the settings and the leadership, and publishes the status.
    async fn look(&mut self, state: &PushState, has_session: bool) -> NextStep {
        let runner = Arc::clone(&self.runner);
        let Some(settings) = DefinedSettings::read(&runner.broker, &self.group) else {
            return NextStep::End;
        };
        let image = runner.broker.metadata_cache.current();
        let source = settings
            .configs
            .get(PUSH_TOPIC)
            .map(|it| Arc::<str>::from(it.trim()));
        let input = job_input(&settings.configs, self.is_redrive).and_then(|it| image.topic(it));
        let (Some(source), Some(topic)) = (source, input.cloned()) else {
            return NextStep::End;
        };
        let no_dead_letters =
            dead_letter_topic(&settings.configs).filter(|it| image.topic(it).is_none());
        let no_dead_letters = no_dead_letters.map(|topic| {
            format!(
                "the dead-letter topic {topic} does not exist, so records that fail have to wait: run `ottla push update` with \
                 --dead-letters {topic}"
            )
        });
        drop(image);
        let (mut epochs, mut partitions) = (BTreeMap::new(), Vec::new());
        for number in (0..).take(topic.partitions.len()) {
            let replica = runner.open_replica(topic.id, number);
            if let Some((epoch, partition)) =
                replica.and_then(|it| Some((it.partition.leading_epoch()?, it.partition)))
            {
                epochs.insert(number, epoch);
                partitions.push(partition);
            }
        }
        let work = self.target(state, &settings).await;
        let of_session = self.error.clone().filter(|_| self.failing.is_lasting());
        let reason = work
            .as_ref()
            .err()
            .cloned()
            .or(of_session)
            .or(no_dead_letters)
            .or_else(|| state.endpoint_failure());
        self.statuses
            .retain(|number, _| epochs.contains_key(number));
        for number in epochs.keys() {
            let shown = self.statuses.entry(*number).or_insert_with(|| {
                ShownStatus::new(
                    &runner.broker,
                    &self.group,
                    &TopicPartition::new(Arc::clone(&topic.name), *number),
                    self.is_redrive,
                )
            });
            // It counts as paused only when it has left its group.
            let status = JobStatus {
                reason: reason.clone(),
                detail: state.rejections.lock().halted_by.clone(),
                principal: settings.principal.clone(),
                ..JobStatus::default()
            };
            shown.publish(settings.is_paused && !has_session, status);
        }
        if epochs.is_empty() {
            return NextStep::End;
        }
        self.keep_order(&settings, &topic, &mut epochs, &partitions)
            .await;
        match work {
            Ok((principal, target)) if !settings.is_paused && !epochs.is_empty() => {
                let definition = &target.definition;
                NextStep::Run(
                    Box::new(PushScope {
                        source,
                        topic: Arc::clone(&topic.name),
                        topic_id: topic.id,
                        epochs,
                        principal,
                        format: (definition.value_format, definition.requires_json),
                        filter: definition.filter.clone(),
                    }),
                    partitions,
                    target,
                )
            }
            _ => NextStep::Wait,
        }
    }

    /// With the order of keys, leaves out the partitions whose ancestors have unsent records.
    async fn keep_order(
        &mut self,
        settings: &DefinedSettings,
        topic: &TopicImage,
        epochs: &mut BTreeMap<i32, LeaderEpoch>,
        partitions: &[Partition],
    ) {
        let order = settings.configs.get("ottla.share.order");
        let is_ordered = order.is_some_and(|it| it.trim() == "key") && !settings.is_paused;
        self.ancestors
            .retain(|it, _| is_ordered && it.0 == topic.id && epochs.contains_key(&it.1));
        let numbers = Vec::from_iter(epochs.keys().copied().filter(|_| is_ordered));
        for (number, partition) in numbers.into_iter().zip(partitions) {
            let name = TopicPartition::new(Arc::clone(&topic.name), number);
            let place = (&name, partition.watermarks().log_start_offset);
            let wait = self.ancestors.entry((topic.id, number)).or_default();
            // After an error, the next look asks again.
            let is_over = wait.is_over(&self.runner, (&self.group, JobKind::Push), place);
            if !is_over.await.unwrap_or(false) {
                epochs.remove(&number);
            }
        }
    }

    /// Any change of the configs, such as a pause, ends a streak of rejections.
    async fn target(
        &mut self,
        state: &PushState,
        settings: &DefinedSettings,
    ) -> Result<(JobPrincipal, Arc<PushTarget>), String> {
        let (principal, JobDefinition::Push(definition)) = settings.work.clone()? else {
            return Err("the job is not a push subscription".to_owned());
        };
        let target = match self
            .opened
            .take()
            .filter(|it| Arc::ptr_eq(&it.0, &settings.configs))
        {
            Some((_, target)) => target,
            None => {
                *state.rejections.lock() = Rejections::default();
                Arc::new(PushTarget::open(&self.runner, &definition, &settings.configs).await?)
            }
        };
        self.opened = Some((Arc::clone(&settings.configs), Arc::clone(&target)));
        if state.rejections.lock().halted_by.is_some() {
            return Err(format!(
                "{DEAD_LETTERS_IN_A_ROW_MAX} records in a row were rejected and became dead letters: correct the endpoint or \
                 the subscription, and continue with `ottla job resume`"
            ));
        }
        Ok((principal, target))
    }
}
