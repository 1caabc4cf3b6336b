//! Subscriptions by regular expression.
//!
//! Matching all topics takes too long for a step, so it is handed out: the reply to a heartbeat
//! carries a [`PatternJob`], and the broker sends the result back as an input. Until then a new
//! expression matches nothing. A job that is lost is handed out again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_protocol::fields::OLD_STRING_BYTES_MAX;
use ottla_statemachine::Timestamp;

use super::ConsumerContext;
use crate::operations::GroupRejection;
use crate::operations::modern::GroupStep;
use crate::record::{ModernRecord, ResolvedPattern};
use crate::topic_pattern::TopicPattern;
use crate::volatile::PatternRefresh;

/// The least time between two jobs of a group, and how long a result is waited for.
const REFRESH_GAP_MS: i64 = 10_000;
/// The least time before a job for an expression that has never been resolved.
const UNRESOLVED_GAP_MS: i64 = 1_000;

/// Expressions to match against the names of the topics that one client may describe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatternJob {
    pub group_id: String,
    pub patterns: BTreeSet<String>,
    asked_at: Timestamp,
    created_count: u64,
}

/// The result of a [`PatternJob`].
#[derive(Clone, Debug)]
pub struct PatternsResolved {
    pub job: PatternJob,
    /// The topics of each expression. One that took too long is left out, and keeps its last result.
    pub topics: BTreeMap<String, BTreeSet<String>>,
}

impl PatternsResolved {
    /// A result is dropped if a newer one is there, or the group is gone.
    pub(crate) fn decide(self, step: GroupStep<'_>) -> Result<(), GroupRejection> {
        let job = &self.job;
        let mut context = ConsumerContext::open(step, &job.group_id)?;
        let refresh = context.local().map(|it| it.patterns);
        let is_awaited = |it: PatternRefresh| {
            it.answered < Some(job.asked_at) && Some(job.asked_at) <= it.asked_at
        };
        if !refresh.is_some_and(is_awaited) {
            return Ok(());
        }
        let mut has_changed = false;
        let is_complete = self.topics.len() == job.patterns.len();
        for (pattern, topics) in self.topics {
            has_changed |= context.resolve(&pattern, topics);
        }
        context.check_topics(has_changed);
        context.finish()?;
        let now = context.step.now;
        let refresh = &mut context.local_mut().patterns;
        if !is_complete {
            // As if another job were under way, so that the next one waits for the longer gap.
            refresh.asked_at = Some(now.plus_ms(1));
        }
        refresh.answered = Some(job.asked_at);
        refresh.created_count = Some(job.created_count);
        Ok(())
    }
}

impl ConsumerContext<'_> {
    /// Compiles an expression, unless the group has it already.
    pub(super) fn check_pattern(&self, pattern: &str) -> Result<(), GroupRejection> {
        if pattern.is_empty() || self.is_in_use(pattern) {
            return Ok(());
        }
        let reason = if pattern.len() > OLD_STRING_BYTES_MAX {
            Some("the expression is too long".to_owned())
        } else {
            TopicPattern::new(pattern).err().map(|it| it.to_string())
        };
        let Some(reason) = reason else {
            return Ok(());
        };
        // The reason is to survive the shortening of the message.
        let shown = &pattern[..pattern.floor_char_boundary(1_000)];
        let message =
            format!("SubscribedTopicRegex `{shown}` is not a valid regular expression: {reason}.");
        Err(GroupRejection::new(
            ErrorCode::InvalidRegularExpression,
            message,
        ))
    }

    fn is_in_use(&self, pattern: &str) -> bool {
        self.group
            .subscriptions()
            .patterns()
            .any(|it| it == pattern)
    }

    pub(super) fn drop_unused_patterns(&mut self) {
        let used: BTreeSet<&str> = self.group.subscriptions().patterns().collect();
        let resolved = self.group.sources().keys();
        let unused = resolved.filter(|it| !used.contains(it.as_str())).cloned();
        for pattern in unused.collect::<Vec<_>>() {
            self.write(ModernRecord::Source(pattern, None));
        }
    }

    /// A job, if one is due: an expression is new, topics were created, or rights may have changed.
    /// Only members with an expression get one, since it runs with their rights.
    pub(super) fn pattern_job(&mut self, member_id: &str) -> Option<PatternJob> {
        let pattern = &self.group.members()[member_id].subscription.pattern;
        if pattern.is_empty() {
            return None;
        }
        let (now, refresh) = (self.step.now, self.local()?.patterns);
        let created_count = self.facts.topics.created_count();
        let is_answered = refresh.answered == refresh.asked_at;
        let gap_ms = if !is_answered {
            REFRESH_GAP_MS
        } else if !self.group.sources().contains_key(pattern) {
            UNRESOLVED_GAP_MS
        } else if refresh.created_count != Some(created_count) {
            REFRESH_GAP_MS
        } else {
            self.step.state.config().regex_refresh_interval_ms
        };
        if refresh.asked_at.is_some_and(|at| now.since_ms(at) < gap_ms) {
            return None;
        }
        self.local_mut().patterns.asked_at = Some(now);
        let patterns = self.group.subscriptions().patterns();
        Some(PatternJob {
            group_id: self.group_id.to_owned(),
            patterns: patterns.map(str::to_owned).collect(),
            asked_at: now,
            created_count,
        })
    }

    /// Stores what an expression matches; returns whether that calls for a new target assignment.
    fn resolve(&mut self, pattern: &str, topics: BTreeSet<String>) -> bool {
        let before = self.group.sources().get(pattern);
        if before.is_some_and(|it| it.topics == topics) || !self.is_in_use(pattern) {
            return false;
        }
        // A member may still have the target of its former expression, which nobody else would get.
        let has_target = |id| {
            self.group
                .targets()
                .get(id)
                .is_some_and(|it| !it.is_empty())
        };
        let mut members = self.group.members().iter();
        let has_changed = before.is_some()
            || !topics.is_empty()
            || members.any(|(id, member)| member.subscription.pattern == pattern && has_target(id));
        let resolved = ResolvedPattern {
            topics,
            version: 0,
            timestamp_ms: self.step.now.0,
        };
        self.write(ModernRecord::Source(
            pattern.to_owned(),
            Some(Arc::new(resolved)),
        ));
        has_changed
    }
}

#[cfg(test)]
mod tests;
