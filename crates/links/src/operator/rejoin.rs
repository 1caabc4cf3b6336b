//! Makes a former primary follow the other cluster, and a mirror that has stopped follow its source. The controller sets aside
//! the records that are in the way.

use std::collections::BTreeSet;
use std::time::Duration;

use ottla_client::admin::AlterConfigOp;
use ottla_protocol::extensions::links::{CLUSTER_ID, LinkReport, PAUSED, ROLE, Remedy, RoundKind};
use ottla_protocol::extensions::state::StateKind;

use super::error::OperatorError;
use super::handle::{LinkHandle, Patience, not_following};

/// The command fails if this many rounds in a row leave the same topics behind.
const ATTEMPTS: usize = 3;
const ROUND_PAUSE: Duration = Duration::from_millis(300);
/// With this many obstacles, a report may lack others, whose mirrors would never follow.
const REPORTED_MAX: usize = 20;

impl LinkHandle {
    /// Lets a primary that copies nothing pair with the cluster that its address leads to now. Returns that cluster's ID if it is
    /// another one than before.
    pub async fn accept_new_standby(&mut self) -> Result<Option<String>, OperatorError> {
        if !self.now.settings.is_primary || self.now.mirrors().next().is_some() {
            return Ok(None);
        }
        let found = self.round(RoundKind::Check, &[]).await?.other_cluster_id;
        if let Some(id) = &found {
            self.alter(&[AlterConfigOp::new(CLUSTER_ID, Some(id))], false)
                .await?;
        }
        Ok(found)
    }

    /// The topics whose records a rejoin would set aside. With `prepares`, it makes the link a standby and aborts the open
    /// transactions of its mirrors, so that all of them can tell.
    pub async fn plan_rejoin(
        &mut self,
        patterns: &[String],
        prepares: bool,
    ) -> Result<Vec<String>, OperatorError> {
        // Every round makes mirrors of the topics that the other side has promoted.
        let report = self.checked_round(RoundKind::Check, patterns).await?;
        self.wait(|_| Ok(None)).await?;
        let mirrors = self.mirrors(patterns)?;
        // If the new primary has deleted all shared topics, only the operator can tell that this cluster is the former one.
        if mirrors.is_empty() && (report.leads_shared_topics || !report.is_source_primary) {
            return Err(OperatorError::NothingToRejoin);
        }
        if prepares {
            if patterns.is_empty() {
                self.alter(
                    &[ROLE, PAUSED].map(|it| AlterConfigOp::new(it, None)),
                    false,
                )
                .await?;
            }
            self.end_transactions(&mirrors).await?;
        }
        Ok(self.settled_obstacles(patterns).await?.0)
    }

    /// Returns the topics that follow the source now.
    pub async fn rejoin(&mut self, patterns: &[String]) -> Result<Vec<String>, OperatorError> {
        let (mut shown, mut before, mut attempts) = (Vec::new(), Vec::new(), 0);
        loop {
            let report = self.checked_round(RoundKind::SetAside, patterns).await?;
            let results = report.notes.iter().filter(|it| {
                report
                    .differences
                    .iter()
                    .all(|difference| difference.text != **it)
            });
            for note in Vec::from_iter(results.filter(|it| !shown.contains(*it))) {
                (self.notify)(&format!("note: {note}"));
                shown.push(note.clone());
            }
            let (left, last) = self.settled_obstacles(patterns).await?;
            if left.is_empty() {
                self.warn_of(&last, &shown);
                return Ok(self.current_mirrors(patterns));
            }
            attempts = if left == before { attempts + 1 } else { 1 };
            if attempts == ATTEMPTS {
                let failed = report
                    .differences
                    .into_iter()
                    .filter(|it| it.remedy == Remedy::Rejoin && it.concerns(patterns));
                return Err(OperatorError::Rejected(failed.map(|it| it.text).collect()));
            }
            before = left;
        }
    }

    async fn checked_round(
        &mut self,
        kind: RoundKind,
        patterns: &[String],
    ) -> Result<LinkReport, OperatorError> {
        let report = self.round(kind, patterns).await?;
        report
            .source_error
            .clone()
            .map_or(Ok(report), |it| Err(OperatorError::SourceUnreadable(it)))
    }

    /// Waits until each mirror follows the source or cannot. Returns the topics that cannot, and the last report.
    async fn settled_obstacles(
        &mut self,
        patterns: &[String],
    ) -> Result<(Vec<String>, LinkReport), OperatorError> {
        let mut patience = Patience::new();
        loop {
            let report = self.checked_round(RoundKind::Check, patterns).await?;
            let reported = report
                .differences
                .iter()
                .filter(|it| it.remedy == Remedy::Rejoin && it.concerns(patterns));
            let mut obstacles = BTreeSet::from_iter(reported.filter_map(|it| it.topic.clone()));
            let (stopped, mut others): (Vec<_>, Vec<_>) = self
                .current_mirrors(patterns)
                .into_iter()
                .partition(|it| self.now.topics[it].needs_rejoin());
            obstacles.extend(stopped);
            others.retain(|it| !obstacles.contains(it));
            let passing = report
                .differences
                .iter()
                .find(|it| it.kind == StateKind::Topics && it.remedy == Remedy::Wait);
            match not_following(&self.now, &others)?
                .or(passing.map(|it| it.text.clone()))
                .filter(|_| obstacles.len() < REPORTED_MAX)
            {
                Some(why) => patience.wait(self, why, ROUND_PAUSE).await?,
                None => return Ok((Vec::from_iter(obstacles), report)),
            }
        }
    }
}
