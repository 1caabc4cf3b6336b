//! What a session of a stateful function knows of its partition of the target.
//!
//! It trusts only what it has written or looked up itself, and it is dropped after any error. A lookup that fails is an
//! error, and never an absent state.

use std::time::Duration;

use bytes::Bytes;
use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::consumer::LookupPage;
use ottla_client::{Client, TopicPartition};
use ottla_job_rules::function::resume::StateMark;
use ottla_job_rules::function::state::StoredState;
use ottla_metadata::config::is_true;
use ottla_metadata::image::{Configs, MetadataImage};
use ottla_metadata::operations::check_state_topics;
use ottla_platform::planted::PlantedBug;
use ottla_platform::seed::HashMap;
use ottla_protocol::extensions::function_state::{REBUILDING, state_retention_ms, state_target};
use ottla_protocol::extensions::job_definition::job_source;
use ottla_protocol::extensions::lookup::KEYS_MAX;
use ottla_protocol::records::restored::RESTORING;
use ottla_protocol::{Offset, TopicId};

use super::state_cache::StateCache;
use crate::failure::JobError;
use crate::instance::Instance;

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
/// A step takes no further key when it has this much state from the cache. A lookup has a limit of its own.
const CACHED_BYTES_MAX: usize = 4 << 20;

pub(super) struct FunctionState {
    pub(super) target: TopicPartition,
    target_id: TopicId,
    /// It describes the target with all that this session has committed.
    pub(super) mark: StateMark,
    pub(super) cache: StateCache,
    /// That of the target, as of this step.
    log_start: Offset,
    /// How many keys one lookup asks for. Large states lower it.
    keys_max: usize,
}

/// Why the stateful function with these configs has to wait. Returns `None` for any other job.
pub(super) fn obstacle(image: &MetadataImage, configs: &Configs) -> Option<String> {
    let target = state_target(configs)?;
    let is_restoring = |name: &&str| {
        image
            .topic(name)
            .is_some_and(|it| is_true(it.configs.get(RESTORING)))
    };
    if is_true(configs.get(REBUILDING)) {
        Some(
            "a rebuild has not finished: wait for it, or run `ottla function rebuild` again"
                .to_owned(),
        )
    } else if image.topic(target).is_none() {
        Some(format!(
            "topic {target}, which had the state, does not exist: restore it, or run `ottla function rebuild`"
        ))
    } else if let Some(topic) = job_source(configs)
        .into_iter()
        .chain([target])
        .find(is_restoring)
    {
        Some(format!("topic {topic} is being restored"))
    } else {
        check_state_topics(image, configs).err()
    }
}

/// Returns when `min_offset` can be read and no transaction is open. The leader has confirmed that it still leads.
pub(super) async fn look_up(
    job: &Instance,
    principal: &JobPrincipal,
    target: &TopicPartition,
    (keys, min_offset): (&[Bytes], Offset),
) -> Result<LookupPage, JobError> {
    let asking = async |client: &Client| {
        client
            .look_up_many(target, keys, min_offset, LOOKUP_TIMEOUT)
            .await
    };
    let page = Box::pin(job.runner.clients.with(principal, asking)).await;
    page.map_err(|error| JobError::NoState(target.clone(), Box::new(error)))
}

impl FunctionState {
    pub(super) fn new(
        job: &Instance,
        (target, target_id): (TopicPartition, TopicId),
        mark: StateMark,
    ) -> FunctionState {
        let responses = &job.partition.log().directory().memory().responses;
        FunctionState {
            target,
            target_id,
            mark,
            cache: job.runner.state_memory.cache(responses),
            log_start: Offset::ZERO,
            keys_max: KEYS_MAX,
        }
    }

    /// # Errors
    /// The topic that this session has read is gone.
    pub(super) fn check_target(&self, image: &MetadataImage) -> Result<(), JobError> {
        let is_same = image.topic_by_id(self.target_id).is_some();
        is_same
            .then_some(())
            .ok_or_else(|| JobError::NewTarget(self.target.topic.to_string()))
    }

    /// Makes sure that the target has the last result, and learns what retention has deleted.
    pub(super) async fn refresh(
        &mut self,
        job: &Instance,
        principal: &JobPrincipal,
        configs: &Configs,
    ) -> Result<(), JobError> {
        let page = look_up(job, principal, &self.target, (&[], self.mark.last)).await?;
        self.log_start = page.log_start_offset;
        if self.log_start > self.mark.start {
            return Err(JobError::unreadable(&self.target, &"it has been trimmed"));
        } else if state_retention_ms(configs).is_none() {
            self.mark.start = self.log_start;
        }
        Ok(())
    }

    /// Returns the states of the first of these keys, and at least one.
    pub(super) async fn load(
        &mut self,
        job: &Instance,
        principal: &JobPrincipal,
        keys: &[Bytes],
    ) -> Result<Vec<Option<StoredState>>, JobError> {
        let (mut states, mut missing, mut bytes) = (Vec::new(), Vec::new(), 0);
        for (slot, key) in keys.iter().enumerate() {
            if bytes >= CACHED_BYTES_MAX || missing.len() == self.keys_max {
                break;
            }
            let cached = self.cache.get(key, self.log_start);
            missing.extend(cached.is_none().then_some(slot));
            let state = cached.cloned().flatten();
            bytes += state.as_ref().map_or(0, |it| it.value.len());
            states.push(state);
        }
        while !missing.is_empty() {
            let asked = Vec::from_iter(missing.iter().map(|it| keys[*it].clone()));
            let page = match look_up(job, principal, &self.target, (&asked, self.mark.last)).await {
                Err(_) if PlantedBug::FailedLookupIsNull.is_active() => break,
                page => page?,
            };
            if !page.more {
                let slots = HashMap::from_iter(asked.iter().zip(&missing));
                for record in &page.records {
                    let slot = record.key.as_ref().and_then(|it| slots.get(it));
                    slot.into_iter()
                        .for_each(|it| states[**it] = StoredState::of(record, record.offset));
                }
                self.keys_max = (self.keys_max + self.keys_max.div_ceil(4)).min(KEYS_MAX);
                break;
            } else if missing.len() == 1 {
                return Err(JobError::unreadable(
                    &self.target,
                    &"the lookup of one key is incomplete",
                ));
            }
            self.keys_max = (missing.len() / 2).min(page.records.len()).max(1);
            states.truncate(missing[self.keys_max]);
            missing.truncate(self.keys_max);
        }
        let metrics = &job.runner.metrics;
        metrics.states_looked_up.add(missing.len() as u64);
        metrics
            .states_cached
            .add((states.len() - missing.len()) as u64);
        Ok(states)
    }
}
