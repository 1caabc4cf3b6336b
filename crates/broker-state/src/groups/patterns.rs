//! Matches the regular expressions of consumer groups against the topics, in the background.
//!
//! One expression is matched at a time, for a limited time, and groups take turns. So hostile expressions cost one
//! core at most, and only delay the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_group_coordinator::machine::{GroupInput, GroupReply};
use ottla_group_coordinator::operations::{PatternJob, PatternsResolved};
use ottla_group_coordinator::topic_pattern::TopicPattern;
use ottla_platform::work::blocking;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::access::VisibleResources;
use crate::authorizer::AclResource;
use crate::context::BrokerContext;
use crate::limits::{PATTERN_JOBS_MAX, PATTERN_TIME_MAX};
use crate::schemas::run_in_turn;

pub struct PatternResolver {
    /// The groups that have a job here. Held for one lookup.
    groups: Mutex<BTreeSet<String>>,
    /// Fair: whoever has waited longest is next.
    turn: tokio::sync::Mutex<()>,
    /// For the expressions of other requests, which must not delay groups.
    request_turn: Arc<Semaphore>,
}

impl Default for PatternResolver {
    fn default() -> PatternResolver {
        PatternResolver {
            groups: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
            request_turn: Arc::new(Semaphore::new(1)),
        }
    }
}

impl PatternResolver {
    /// Compiles and matches the expression of a request, one request at a time. `None` if the broker stops.
    pub async fn run_for_request<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        run_in_turn(&self.request_turn, work).await
    }

    /// Starts a job, with the topics that a client may see. It is dropped if there are too many, or the group has one
    /// already: its coordinator hands it out again.
    pub fn start(broker: Arc<BrokerContext>, job: PatternJob, visible: VisibleResources) {
        let resolver = Arc::clone(&broker.groups.pattern_resolver);
        let group_id = job.group_id.clone();
        let mut groups = resolver.groups.lock();
        if groups.len() >= PATTERN_JOBS_MAX || !groups.insert(group_id.clone()) {
            return;
        }
        drop(groups);
        tokio::spawn(async move {
            resolver.run(broker, job, Arc::new(visible)).await;
            resolver.groups.lock().remove(&group_id);
        });
    }

    pub fn job_count(&self) -> usize {
        self.groups.lock().len()
    }

    async fn run(
        &self,
        broker: Arc<BrokerContext>,
        job: PatternJob,
        visible: Arc<VisibleResources>,
    ) {
        let group_id = job.group_id.clone();
        let mut topics = BTreeMap::new();
        for pattern in &job.patterns {
            let _turn = self.turn.lock().await;
            let shard = broker.groups.coordinators.partition_of(&group_id);
            if shard
                .and_then(|id| broker.groups.coordinators.shard(id))
                .is_err()
            {
                return;
            }
            let work = (Arc::clone(&broker), pattern.clone(), Arc::clone(&visible));
            match blocking(move || matching_topics(&work.0, &work.1, &work.2)).await {
                Ok(Some(matched)) => _ = topics.insert(pattern.clone(), matched),
                Ok(None) | Err(_) => tracing::warn!(
                    group = ?excerpt(&group_id),
                    pattern = ?excerpt(pattern),
                    "Could not finish matching a subscription's regular expression against the topic names, \
                     so its consumers will not be assigned new topics; use a simpler expression"
                ),
            }
        }
        let input = GroupInput::PatternsResolved(PatternsResolved { job, topics });
        let stored = broker
            .groups
            .coordinators
            .submit(&group_id, input, |reply| match reply {
                GroupReply::PatternsResolved(result) => Some(result),
                _ => None,
            });
        if let Ok(Err(rejection)) = stored.await {
            tracing::warn!(
                group = ?excerpt(&group_id),
                reason = rejection.message,
                "Could not store the list of topics that match a group's regular expressions, so the group's \
                 consumers will not be assigned new topics; subscribe with narrower expressions"
            );
        }
    }
}

/// `None` if it takes too long, or if the expression is from a log of Kafka's and over our limits. Blocks.
fn matching_topics(
    broker: &BrokerContext,
    pattern: &str,
    visible: &VisibleResources,
) -> Option<BTreeSet<String>> {
    let deadline = broker.clock.monotonic() + PATTERN_TIME_MAX;
    let pattern = TopicPattern::new(pattern).ok()?;
    let mut matched = BTreeSet::new();
    for topic in broker.metadata_cache.current().topics() {
        if broker.clock.monotonic() > deadline {
            return None;
        }
        if pattern.matches(&topic.name)
            && !topic.is_set_aside()
            && visible.contain(AclResource::Topic(&topic.name))
        {
            matched.insert(topic.name.to_string());
        }
    }
    Some(matched)
}

fn excerpt(text: &str) -> &str {
    &text[..text.floor_char_boundary(200)]
}
