//! Ends a switchover that has failed or was interrupted, whichever way it went.
//!
//! There are never two primaries, because of two rules. The standby stores the step `Promoting` before it promotes anything. And
//! a command reads that step only under a new claim, with which both controllers reject all that was sent before. If the step is
//! still `Waiting`, the standby has therefore not been promoted, and no longer can be.

use std::time::Duration;

use ottla_client::admin::AlterConfigOp;
use ottla_protocol::extensions::links::{
    Claim, PART, PRIMARY, ROLE, RoundKind, SwitchoverPart, SwitchoverStep,
};
use tokio::time::timeout;

use super::error::OperatorError;
use super::handle::{LinkHandle, not_following};
use super::switchover::Switchover;

/// A short timeout of the command must not leave both clusters closed.
const STEP_TIMEOUT_MIN: Duration = Duration::from_secs(60);
/// A partition accepts writes again only when its open transactions have ended, but the others need not wait for that.
const ABORT_WAIT_MAX: Duration = Duration::from_secs(5);
/// A mirror tries its source again at least twice in this time.
const FOLLOW_WAIT_MAX: Duration = Duration::from_millis(4500);

pub(super) enum Ending {
    Completed,
    Undone,
}

impl Switchover {
    /// The standby's part in a switchover that has been begun and not ended.
    pub fn unfinished(&self) -> Option<&SwitchoverPart> {
        let own = self.link.now.switchover.as_ref()?;
        own.unfinished(self.back.now.switchover.as_ref()?)
    }

    /// Takes over from all earlier commands. The clock orders those whose claims are not visible yet.
    pub(super) async fn claim(&mut self) -> Result<(), OperatorError> {
        let stored =
            [&self.link, &self.back].map(|it| Some(it.now.switchover.as_ref()?.claim.number));
        let newest = stored
            .into_iter()
            .flatten()
            .fold(self.link.request_number, u64::max);
        self.claim_after(newest).await
    }

    async fn claim_after(&mut self, number: u64) -> Result<(), OperatorError> {
        let claim = Claim {
            number: number.saturating_add(1),
            random: self.link.client.random_u64(),
        };
        for side in [&mut self.link, &mut self.back] {
            side.claim = Some(claim);
            side.alter(&[], false).await?;
            side.wait(|_| Ok(None)).await?;
        }
        Ok(())
    }

    /// Ends this command's own switchover. Its requests may still be on their way, so it needs a new claim too.
    pub(super) async fn recover(&mut self) -> Result<Option<Ending>, OperatorError> {
        let number = self.link.claim.unwrap_or_default().number;
        self.claim_after(number).await.map_err(as_unfinished)?;
        self.end_unfinished().await
    }

    /// The caller has just claimed both links.
    pub(super) async fn end_unfinished(&mut self) -> Result<Option<Ending>, OperatorError> {
        let Some(part) = self.unfinished().cloned() else {
            return Ok(None);
        };
        let own = self.link.timeout;
        (self.link.timeout, self.back.timeout) =
            (own.max(STEP_TIMEOUT_MIN), own.max(STEP_TIMEOUT_MIN));
        let ended = Box::pin(self.end(&part)).await;
        (self.link.timeout, self.back.timeout) = (own, own);
        ended.map(Some).map_err(as_unfinished)
    }

    async fn end(&mut self, part: &SwitchoverPart) -> Result<Ending, OperatorError> {
        let status = self.link.now.switchover.as_ref();
        let (primary, standby) = match status.and_then(|it| it.closing()) {
            Some(_) => (&mut self.link, &mut self.back),
            None => (&mut self.back, &mut self.link),
        };
        let mut closed = primary.current_mirrors(&part.topics);
        closed.retain(|name| standby.now.topics.get(name).is_some_and(|it| it.is_mirror));
        let (ending, text) = if part.step == SwitchoverStep::Promoting {
            complete(standby, &closed, &part.topics).await?;
            primary.take_over().await;
            (
                Ending::Completed,
                "completed, because its promotion had begun",
            )
        } else {
            let had_role = part.topics.is_empty() && !standby.now.settings.is_primary;
            reopen(primary, &closed, had_role).await?;
            standby
                .alter(&[AlterConfigOp::new(PART, None)], false)
                .await?;
            (
                Ending::Undone,
                "undone, and the primary accepts writes again",
            )
        };
        (self.link.notify)(&format!("note: the unfinished switchover has been {text}"));
        // The next steps must not see the state from before.
        self.claim_after(self.link.claim.unwrap_or_default().number)
            .await?;
        Ok(ending)
    }
}

fn as_unfinished(error: OperatorError) -> OperatorError {
    match error {
        OperatorError::TakenOver => error,
        error => OperatorError::Unfinished(Box::new(error)),
    }
}

/// Promotes the standby. Clients are let in last, because they would take the old leader epochs for a truncation.
pub(super) async fn complete(
    standby: &mut LinkHandle,
    mirrors: &[String],
    patterns: &[String],
) -> Result<(), OperatorError> {
    standby.order_promotion(mirrors).await?;
    standby.wait_until_promoted(mirrors).await?;
    let mut changes = vec![AlterConfigOp::new(PART, None)];
    changes.extend(
        patterns
            .is_empty()
            .then(|| AlterConfigOp::new(ROLE, Some(PRIMARY))),
    );
    standby.alter(&changes, false).await
}

/// The leader epochs stay as they are, so clients can return at once.
async fn reopen(
    primary: &mut LinkHandle,
    closed: &[String],
    had_role: bool,
) -> Result<(), OperatorError> {
    let _ = timeout(ABORT_WAIT_MAX, primary.end_transactions(closed)).await;
    primary.order_promotion(closed).await?;
    if had_role {
        primary
            .alter(&[AlterConfigOp::new(ROLE, Some(PRIMARY))], false)
            .await?;
    }
    primary.wait_until_promoted(closed).await?;
    primary
        .alter(&[AlterConfigOp::new(PART, None)], false)
        .await
}

impl LinkHandle {
    /// Lets the link of the former primary begin its work. Until it has run a round, it could not tell a deleted schema from one
    /// that was never sent, and until its mirrors follow, the clusters would seem to differ.
    pub(super) async fn take_over(&mut self) {
        if self.now.settings.is_paused {
            return;
        }
        if let Err(error) = self.round(RoundKind::Check, &[]).await {
            (self.notify)(&format!(
                "warning: the link of the former primary has not responded: {error}"
            ));
            return;
        }
        let mirrors = self.current_mirrors(&[]);
        let following = self.wait(|link| not_following(link, &mirrors));
        let _ = timeout(FOLLOW_WAIT_MAX, following).await;
    }
}
