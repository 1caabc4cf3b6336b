//! Tickets: the future result of an append. Each ticket is answered exactly once.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use ottla_protocol::Offset;
use ottla_storage::{NoRoom, Rejection};
use tokio::sync::oneshot;

use crate::direct::RaftTurn;

/// Where a batch was appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AppendedBatch {
    /// Offset of the batch's first record; the original's for a duplicate.
    pub base_offset: Offset,
    /// The broker's timestamp under log append time, ms since the epoch; −1 under create time. For a
    /// duplicate, the original's largest timestamp in both cases.
    pub log_append_time_ms: i64,
    /// Log start offset at that time.
    pub log_start_offset: Offset,
}

/// Why records were not appended, or may not have been.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    #[error("this broker is not the leader of the partition")]
    NotLeader,
    /// The log rejects the batch: sequence numbers, producer epoch, conditions.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error(transparent)]
    NoRoom(#[from] NoRoom),
    /// More proposals are in flight than the group accepts.
    #[error("too many writes to the partition are in progress: try again later")]
    Busy,
    /// Leadership was lost or the group was closed while the batch was in flight; it may yet be committed.
    #[error("the write was interrupted and may or may not have been committed")]
    OutcomeUnknown,
}

/// Resolves when the records are committed: a majority has them, durably unless the partition flushes
/// asynchronously. Dropping it does not cancel the append.
#[derive(Debug)]
pub struct AppendTicket(oneshot::Receiver<Result<AppendedBatch, AppendError>>);

/// Answers a [`AppendTicket`]; [`AppendError::OutcomeUnknown`] if it is dropped.
#[derive(Debug)]
pub(crate) struct AppendTicketSender {
    to: oneshot::Sender<Result<AppendedBatch, AppendError>>,
    turn: Option<RaftTurn>,
}

impl AppendTicket {
    pub(crate) fn new() -> (AppendTicketSender, AppendTicket) {
        let (to, from) = oneshot::channel();
        (AppendTicketSender { to, turn: None }, AppendTicket(from))
    }

    /// A ticket that is already answered.
    pub(crate) fn ready(result: Result<AppendedBatch, AppendError>) -> AppendTicket {
        let (sender, ticket) = AppendTicket::new();
        sender.answer(result);
        ticket
    }
}

impl Future for AppendTicket {
    type Output = Result<AppendedBatch, AppendError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0)
            .poll(context)
            .map(|answer| answer.unwrap_or(Err(AppendError::OutcomeUnknown)))
    }
}

impl AppendTicketSender {
    /// If the receiver is gone, the result is dropped.
    pub(crate) fn answer(self, result: Result<AppendedBatch, AppendError>) {
        // First, so that the caller's next batch can be appended directly.
        drop(self.turn);
        let _ = self.to.send(result);
    }

    pub(crate) fn hold(&mut self, turn: RaftTurn) {
        self.turn = Some(turn);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_dropped_sender_leaves_the_outcome_unknown() {
        let (sender, ticket) = AppendTicket::new();
        drop(sender);
        assert_eq!(ticket.await, Err(AppendError::OutcomeUnknown));
    }
}
