//! Runs one state machine on its leader: applies steps at once, releases replies when the log is
//! committed.
//!
//! The runner is ahead of the log's commit on purpose: a step sees the records of the previous one
//! before they are committed. That is safe because a reply is released only when everything that it
//! depends on is committed, and because nothing is rolled back: when an append fails or leadership
//! is lost, the caller discards the runner and replays the log.
//!
//! The caller has to, in this order: append each [`Append`] at exactly its base offset (or
//! [`discard`](Runner::discard) the runner), report how far the log is committed, and fire the
//! timers that are due.

use crate::pending_replies::PendingReplies;
use crate::timers::Timers;
use crate::{Offset, Outbox, ReplyTicket, RunnerLimits, StateMachine, Timestamp};

/// A state machine on its leader. `T` is the caller's token for a request, returned with the reply.
pub struct Runner<M: StateMachine, T> {
    core: AppliedState<M>,
    volatile_state: M::VolatileState,
    timers: Timers<M>,
    pending_replies: PendingReplies<T, M::Reply>,
    committed_end: Offset,
    limits: RunnerLimits,
    overflowed: bool,
}

/// The replicated state and the offset of the next record.
pub(crate) struct AppliedState<M: StateMachine> {
    pub(crate) state: M::State,
    pub(crate) next_offset: Offset,
}

/// A new leader and the effects of its start.
pub struct StartedRunner<M: StateMachine, T> {
    pub runner: Runner<M, T>,
    /// The records that [`StateMachine::start`] wrote.
    pub step: Result<StepEffects<M, T>, Overflow>,
}

/// What the caller must do after one step.
pub struct StepEffects<M: StateMachine, T> {
    /// The batch to append, if the step wrote any record.
    pub append: Option<Append<M::Record>>,
    /// Replies that can be sent at once.
    pub replies: Vec<ReleasedReply<T, M::Reply>>,
}

/// One batch to append, as a whole, at exactly this offset or not at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Append<R> {
    pub base_offset: Offset,
    /// The records of one step; never empty.
    pub records: Vec<R>,
}

/// A reply that can be sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleasedReply<T, R> {
    /// The caller's token for the request.
    pub token: T,
    pub reply: R,
    /// Where the log ended at the decision, all of it committed by now: a replica that has applied
    /// the log up to this offset has the state that the reply describes.
    pub log_end: Offset,
}

/// Why an input was rejected.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum StepError<T, I> {
    /// Too many requests wait for a reply or too many records for their commit. Nothing happened;
    /// try again later.
    #[error(
        "the coordinator or controller has too many changes waiting to be committed: try again later"
    )]
    Busy {
        /// The caller's token for the request.
        token: T,
        /// The input, unchanged.
        input: I,
    },
    /// The step exceeded the batch limits; see [`Overflow`]. The token is returned by
    /// [`Runner::discard`].
    #[error(transparent)]
    Overflow(#[from] Overflow),
}

/// A step wrote more than one batch may hold. None of its records was applied, but the volatile
/// state may be ahead of the log: the runner takes no further step and must be discarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a change to a group, a transaction or the cluster metadata was not applied, because it is too \
     large for one record batch"
)]
pub struct Overflow;

impl<M: StateMachine, T> Runner<M, T> {
    pub(crate) fn start(
        core: AppliedState<M>,
        now: Timestamp,
        committed: Offset,
        limits: RunnerLimits,
    ) -> StartedRunner<M, T> {
        assert!(
            committed <= core.next_offset,
            "committed {committed} of a log read up to {}",
            core.next_offset
        );
        let mut out = Outbox::new(core.next_offset, limits.batch, None);
        let volatile_state = M::start(&core.state, now, &mut out);
        let mut runner = Self {
            core,
            volatile_state,
            timers: Timers::new(),
            pending_replies: PendingReplies::new(),
            committed_end: committed,
            limits,
            overflowed: false,
        };
        let step = runner.carry_out(out);
        StartedRunner { runner, step }
    }

    /// Runs one input. Its reply is released by this step, by a later one, or when the log is
    /// committed.
    pub fn step(
        &mut self,
        now: Timestamp,
        input: M::Input,
        token: T,
    ) -> Result<StepEffects<M, T>, StepError<T, M::Input>> {
        if self.is_busy() {
            return Err(StepError::Busy { token, input });
        }
        let ticket = self.pending_replies.register(token);
        Ok(self.decide(now, input, Some(ticket))?)
    }

    /// Runs an input that nobody waits for, such as news from outside the log. It is never rejected.
    pub fn inform(
        &mut self,
        now: Timestamp,
        input: M::Input,
    ) -> Result<StepEffects<M, T>, Overflow> {
        self.decide(now, input, None)
    }

    /// Runs the first timer that is due. Call it until it returns `None`.
    pub fn fire_timer(&mut self, now: Timestamp) -> Option<Result<StepEffects<M, T>, Overflow>> {
        let input = self.timers.take_due(now)?;
        Some(self.decide(now, input, None))
    }

    /// When [`fire_timer`](Self::fire_timer) has to be called next.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.timers.next_deadline()
    }

    /// Reports that the log is committed below `end`; returns the replies that this releases, in
    /// the order of their decisions.
    pub fn advance_commit(&mut self, end: Offset) -> Vec<ReleasedReply<T, M::Reply>> {
        assert!(
            end <= self.core.next_offset,
            "committed {end} of a log that ends at {}",
            self.core.next_offset
        );
        self.committed_end = self.committed_end.max(end);
        self.pending_replies.release(self.committed_end)
    }

    /// Ends this leader, because an append failed or leadership was lost. Returns the tokens of all
    /// unanswered requests, oldest first, so that the caller can fail them.
    pub fn discard(self) -> Vec<T> {
        self.pending_replies.into_tokens()
    }

    /// The replicated state, including uncommitted steps: for decisions and tests, not for readers
    /// outside.
    pub fn state(&self) -> &M::State {
        &self.core.state
    }

    /// The volatile state of the leader.
    pub fn volatile_state(&self) -> &M::VolatileState {
        &self.volatile_state
    }

    pub fn timer_count(&self) -> usize {
        self.timers.len()
    }

    /// The offset of the next record.
    pub fn next_offset(&self) -> Offset {
        self.core.next_offset
    }

    /// How far the log is committed, as last reported to this runner.
    pub fn committed_end(&self) -> Offset {
        self.committed_end
    }

    /// How many requests have not been answered yet.
    pub fn pending_count(&self) -> usize {
        self.pending_replies.len()
    }

    fn is_busy(&self) -> bool {
        let uncommitted = self.core.next_offset.0.saturating_sub(self.committed_end.0);
        let uncommitted = usize::try_from(uncommitted).unwrap_or(0);
        self.pending_replies.len() >= self.limits.pending_max
            || uncommitted >= self.limits.uncommitted_records_max
    }

    fn decide(
        &mut self,
        now: Timestamp,
        input: M::Input,
        requester: Option<ReplyTicket>,
    ) -> Result<StepEffects<M, T>, Overflow> {
        if self.overflowed {
            return Err(Overflow);
        }
        let mut out = Outbox::new(self.core.next_offset, self.limits.batch, requester);
        M::step(
            &self.core.state,
            &mut self.volatile_state,
            now,
            input,
            &mut out,
        );
        self.carry_out(out)
    }

    fn carry_out(&mut self, out: Outbox<M>) -> Result<StepEffects<M, T>, Overflow> {
        if out.overflowed() {
            self.overflowed = true;
            return Err(Overflow);
        }
        let base_offset = self.core.next_offset;
        for record in &out.records {
            M::apply(&mut self.core.state, self.core.next_offset, record);
            self.core.next_offset = self.core.next_offset.plus(1);
        }
        for change in out.timers {
            self.timers.change(change);
        }
        for (ticket, reply) in out.replies {
            self.pending_replies
                .park(ticket, reply, self.core.next_offset);
        }
        let records = out.records;
        let append = (!records.is_empty()).then_some(Append {
            base_offset,
            records,
        });
        Ok(StepEffects {
            append,
            replies: self.pending_replies.release(self.committed_end),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Replay;
    use crate::counter_machine::{
        CounterInput, CounterMachine, CounterRecord, CounterReply, CounterState, LIMITS,
    };

    const START: Timestamp = Timestamp(1_000);

    fn lead() -> Runner<CounterMachine, &'static str> {
        let replay = Replay::new(CounterState::default(), Offset::ZERO);
        let mut started = replay.into_leader(START, Offset::ZERO, LIMITS);
        let append = started.step.unwrap().append.unwrap();
        assert_eq!(
            append,
            Append {
                base_offset: Offset::ZERO,
                records: vec![CounterRecord::LeaderStarted]
            }
        );
        assert!(started.runner.advance_commit(Offset(1)).is_empty());
        started.runner
    }

    fn released(
        replies: Vec<ReleasedReply<&'static str, CounterReply>>,
    ) -> Vec<(&'static str, CounterReply, i64)> {
        replies
            .into_iter()
            .map(|free| (free.token, free.reply, free.log_end.0))
            .collect()
    }

    #[test]
    fn a_write_is_visible_to_the_next_step_but_answered_only_when_committed() {
        let mut runner = lead();
        let step = runner.step(START, CounterInput::Add(5), "a").unwrap();
        let append = step.append.unwrap();
        assert_eq!(append.base_offset, Offset(1));
        assert_eq!(append.records, vec![CounterRecord::Added(5)]);
        assert!(step.replies.is_empty());

        let step = runner.step(START, CounterInput::Add(6), "b").unwrap();
        assert_eq!(step.append.unwrap().base_offset, Offset(2));
        assert_eq!(runner.state().sum, 11);
        assert_eq!(
            released(runner.advance_commit(Offset(2))),
            vec![("a", CounterReply::Sum(5), 2)]
        );
        assert_eq!(
            released(runner.advance_commit(Offset(3))),
            vec![("b", CounterReply::Sum(11), 3)]
        );
        assert_eq!(runner.pending_count(), 0);
    }

    #[test]
    fn a_read_waits_for_the_commit_of_what_it_read() {
        let mut runner = lead();
        let step = runner.step(START, CounterInput::Read, "clean").unwrap();
        assert_eq!(
            released(step.replies),
            vec![("clean", CounterReply::Sum(0), 1)]
        );
        runner.step(START, CounterInput::Add(1), "write").unwrap();
        let step = runner.step(START, CounterInput::Read, "dirty").unwrap();
        assert!(step.append.is_none() && step.replies.is_empty());
        assert_eq!(
            released(runner.advance_commit(Offset(2))),
            vec![
                ("write", CounterReply::Sum(1), 2),
                ("dirty", CounterReply::Sum(1), 2)
            ]
        );
    }

    #[test]
    fn a_request_kept_waiting_is_answered_by_a_later_step() {
        let mut runner = lead();
        let wait = CounterInput::Await {
            sum: 3,
            timeout_ms: 50,
        };
        assert!(
            runner
                .step(START, wait, "waiter")
                .unwrap()
                .replies
                .is_empty()
        );
        assert_eq!(runner.next_deadline(), Some(Timestamp(1_050)));
        runner.step(START, CounterInput::Add(4), "writer").unwrap();
        assert_eq!(runner.next_deadline(), None);
        assert_eq!(
            released(runner.advance_commit(Offset(2))),
            vec![
                ("writer", CounterReply::Sum(4), 2),
                ("waiter", CounterReply::Sum(4), 2)
            ]
        );
    }

    #[test]
    fn timers_fire_by_deadline_and_only_when_due() {
        let mut runner = lead();
        for (token, timeout_ms) in [("late", 90), ("early", 10), ("middle", 50)] {
            runner
                .step(START, CounterInput::Await { sum: 9, timeout_ms }, token)
                .unwrap();
        }
        assert!(runner.fire_timer(Timestamp(1_009)).is_none());
        let mut fired = Vec::new();
        while let Some(step) = runner.fire_timer(Timestamp(1_050)) {
            fired.extend(
                released(step.unwrap().replies)
                    .into_iter()
                    .map(|(token, ..)| token),
            );
        }
        assert_eq!(fired, vec!["early", "middle"]);
        assert_eq!(runner.next_deadline(), Some(Timestamp(1_090)));
    }

    #[test]
    fn a_busy_runner_returns_input_and_token_and_recovers_after_the_commit() {
        let mut runner = lead();
        for _ in 0..LIMITS.pending_max {
            runner.step(START, CounterInput::Add(1), "taken").unwrap();
        }
        let rejected = runner
            .step(START, CounterInput::Add(7), "refused")
            .err()
            .unwrap();
        assert_eq!(
            rejected,
            StepError::Busy {
                token: "refused",
                input: CounterInput::Add(7)
            }
        );
        assert_eq!(runner.state().sum, 8);
        runner.advance_commit(runner.next_offset());
        assert!(runner.step(START, CounterInput::Add(7), "again").is_ok());
    }

    #[test]
    fn a_runner_with_too_many_uncommitted_records_rejects_input() {
        let mut runner = lead();
        for _ in 0..4 {
            runner
                .step(START, CounterInput::Flood(10), "flood")
                .unwrap();
        }
        assert!(matches!(
            runner.step(START, CounterInput::Read, "read"),
            Err(StepError::Busy { token: "read", .. })
        ));
    }

    #[test]
    fn an_overflowing_step_changes_nothing_and_ends_the_runner() {
        let mut runner = lead();
        let before = runner.state().clone();
        let next = runner.next_offset();
        let overflow = runner
            .step(START, CounterInput::Flood(11), "flood")
            .err()
            .unwrap();
        assert_eq!(overflow, StepError::Overflow(Overflow));
        assert_eq!((runner.state(), runner.next_offset()), (&before, next));
        assert!(matches!(
            runner.step(START, CounterInput::Read, "next"),
            Err(StepError::Overflow(_))
        ));
        assert_eq!(runner.discard(), vec!["flood", "next"]);
    }

    #[test]
    fn a_discarded_runner_returns_every_token_in_the_order_of_the_requests() {
        let mut runner = lead();
        runner.step(START, CounterInput::Ignore, "ignored").unwrap();
        runner.step(START, CounterInput::Add(1), "parked").unwrap();
        runner
            .step(
                START,
                CounterInput::Await {
                    sum: 99,
                    timeout_ms: 9,
                },
                "kept",
            )
            .unwrap();
        assert_eq!(runner.discard(), vec!["ignored", "parked", "kept"]);
    }

    #[test]
    fn a_new_leader_holds_replies_back_until_its_whole_log_is_committed() {
        let mut replay = Replay::<CounterMachine>::new(CounterState::default(), Offset::ZERO);
        replay.load(Offset::ZERO, &CounterRecord::LeaderStarted);
        replay.load(Offset(5), &CounterRecord::Added(2));
        let mut runner = replay.into_leader(START, Offset(1), LIMITS).runner;
        assert_eq!(runner.next_offset(), Offset(7));
        assert!(
            runner
                .step(START, CounterInput::Read, "read")
                .unwrap()
                .replies
                .is_empty()
        );
        assert!(runner.advance_commit(Offset(6)).is_empty());
        assert_eq!(
            released(runner.advance_commit(Offset(7))),
            vec![("read", CounterReply::Sum(2), 7)]
        );
    }
}
