//! Acts on what handshakes reveal about this broker, repairs what can be repaired without a loss, and reports the rest.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ottla_metadata::image::MetadataImage;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::recovery::RecoveryReport;
use ottla_protocol::extensions::store_report::REPORTED_NAMES_MAX;
use ottla_replication::transport::PeerNotices;
use tokio::time::{Instant, sleep, timeout};

use super::elections::all_partitions;
use super::{Recovery, Retirement};
use crate::metadata_runner::METADATA_GROUP_ID;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long a broker may see no leader at all before it is not ready. An election takes less.
const LEADERLESS_MAX: Duration = Duration::from_secs(5);
/// The time between two searches for partitions that can be repaired, and between two for saved logs.
const REPAIR_INTERVAL: Duration = Duration::from_secs(2);
const SAVED_LOGS_INTERVAL: Duration = Duration::from_secs(60);
/// How long the call of another cluster stops a broker that has founded its own. An older cluster may be in real use.
const NEW_CLUSTER_MS: i64 = 24 * 60 * 60 * 1000;

#[derive(Debug, Default)]
pub(super) struct Observations {
    /// Since when this broker has seen no leader of any partition.
    leaderless_since: Option<Instant>,
    saved_log_count: usize,
}

impl Recovery {
    /// Runs until this broker has to stop permanently, and returns why.
    pub fn monitor(self: Arc<Self>) -> BoxFuture<'static, Retirement> {
        Box::pin(async move {
            tokio::select! {
                biased;
                retirement = self.watch_notices() => retirement,
                never = self.parts.discovery.ask_seeds() => match never {},
                never = self.repair_partitions() => match never {},
                never = self.count_saved_logs() => match never {},
            }
        })
    }

    async fn watch_notices(&self) -> Retirement {
        let (parts, admission) = (&self.parts, self.parts.peers.admission());
        loop {
            parts.discovery.learn_addresses(admission.take_addresses());
            let image = parts.metadata_cache.current();
            let age_ms = parts
                .state
                .get()
                .founded_ms
                .map(|it| parts.clock.now_ms() - it);
            let is_alone = image.brokers().all(|it| it.id == self.me);
            if let Some(retirement) = retirement(&admission.notices(), age_ms.filter(|_| is_alone))
            {
                let saved = Some(retirement.clone());
                // If this fails, the next start is told again.
                let _ = parts.state.update(|it| it.retirement = saved).await;
                return retirement;
            }
            let sees_leader = self.sees_leader(&image);
            {
                let since = &mut self.observations.lock().leaderless_since;
                *since = (!sees_leader).then(|| since.unwrap_or_else(Instant::now));
            }
            // Either is a reason to check again.
            let _ = timeout(CHECK_INTERVAL, admission.noticed()).await;
        }
    }

    fn sees_leader(&self, image: &MetadataImage) -> bool {
        let groups = image
            .topics()
            .flat_map(|topic| &topic.partitions)
            .map(|it| it.group_id);
        let mut groups = std::iter::once(METADATA_GROUP_ID).chain(groups);
        groups.any(|group| self.parts.peers.leader(group).is_some())
    }

    /// Why this broker can serve no client, if that is because of the other brokers.
    pub fn why_not_ready(&self) -> Option<String> {
        let since = self.observations.lock().leaderless_since?;
        let lasts = since.elapsed() >= self.parts.peers.delays().at_least(LEADERLESS_MAX);
        let rejection = self.parts.peers.admission().notices().own_rejection;
        rejection.or_else(|| {
            let reason = "this broker cannot reach a majority of the cluster: start the other brokers, or check \
                the network and ottla.peer.seeds. `ottla cluster health` shows which brokers are running, and what to do";
            lasts.then(|| reason.to_owned())
        })
    }

    /// A witness does not vote for a replica that lacks its last entries, even if none of them is a record. If the other
    /// replica is lost, the controller therefore chooses the leader.
    async fn repair_partitions(&self) -> Infallible {
        let mut before = BTreeSet::new();
        loop {
            sleep(REPAIR_INTERVAL).await;
            let image = self.parts.metadata_cache.current();
            let is_controller = self.parts.metadata.is_controller();
            let damaged = image.moving().filter(|(.., it)| {
                let lacks_replica = !it.possibly_empty.is_empty() || it.has_replica_to_rebuild();
                is_controller && lacks_replica && !it.witnesses.is_empty()
            });
            let damaged = damaged
                .map(|(topic, number, _)| (Arc::clone(topic), number))
                .collect();
            let mut elections = self.plan_elections(&image, &[], damaged).await;
            elections.retain(|it| it.is_lossless());
            // A single survey can overlap with an election.
            let earlier = std::mem::replace(
                &mut before,
                elections.iter().map(|it| it.group_id).collect(),
            );
            elections.retain(|it| earlier.contains(&it.group_id));
            // What fails now is tried again.
            self.force_leaders(&elections).await;
        }
    }

    async fn count_saved_logs(&self) -> Infallible {
        loop {
            self.saved_logs().await;
            sleep(SAVED_LOGS_INTERVAL).await;
        }
    }

    /// The directories with logs that were saved before committed records were truncated.
    async fn saved_logs(&self) -> Vec<String> {
        let directories = self.parts.groups.dirs().clone();
        let listing = blocking(move || {
            // A directory that has failed is reported as such.
            let paths = directories
                .iter()
                .flat_map(|it| it.saved_copies().unwrap_or_default());
            paths.map(|it| it.display().to_string()).collect::<Vec<_>>()
        });
        let saved = listing.await.unwrap_or_default();
        self.observations.lock().saved_log_count = saved.len();
        saved
    }

    /// The number of such directories, as of the last search.
    pub fn saved_log_count(&self) -> usize {
        self.observations.lock().saved_log_count
    }

    /// What `ottla cluster health` shows. The plans of elections take requests to other brokers.
    pub fn report(self: Arc<Self>, plans_elections: bool) -> BoxFuture<'static, RecoveryReport> {
        Box::pin(async move {
            let (image, notices) = (
                self.parts.metadata_cache.current(),
                self.parts.peers.admission().notices(),
            );
            let mut saved_logs = self.saved_logs().await;
            saved_logs.truncate(REPORTED_NAMES_MAX);
            let forced = image.moving().filter(|(.., it)| it.forced_leader.is_some());
            let forced = forced
                .map(|(topic, number, _)| (topic.name.to_string(), number))
                .collect();
            let wanted = if plans_elections {
                all_partitions(&image)
            } else {
                Vec::new()
            };
            // Without a controller, nobody fences the brokers that are down.
            let peers = &self.parts.peers;
            let others = image.brokers().map(|it| it.id).filter(|it| *it != self.me);
            let lacks_controller = peers.leader(METADATA_GROUP_ID).is_none();
            let lost = Vec::from_iter(others.filter(|it| lacks_controller && !peers.is_alive(*it)));
            let elections = self.plan_elections(&image, &lost, wanted).await;
            RecoveryReport {
                saved_logs,
                lacks_seeds: self.parts.discovery.lacks_seeds(),
                calling_cluster: notices.calling_cluster.map(|it| it.to_string()),
                rejected_copies: notices
                    .rejected_copies
                    .into_iter()
                    .take(REPORTED_NAMES_MAX)
                    .collect(),
                forced,
                elections: elections.into_iter().map(|it| it.plan).collect(),
            }
        })
    }
}

/// Why a broker has to stop. `alone_for_ms` is the age of a cluster that it has founded, and that nobody has joined.
fn retirement(notices: &PeerNotices, alone_for_ms: Option<i64>) -> Option<Retirement> {
    if notices.is_revoked {
        return Some(Retirement::Revoked);
    }
    let calling_cluster = notices.calling_cluster.as_ref()?.to_string();
    (alone_for_ms? < NEW_CLUSTER_MS).then_some(Retirement::FoundedByMistake { calling_cluster })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_call_of_another_cluster_stops_only_a_new_broker_that_is_alone() {
        let called = PeerNotices {
            calling_cluster: Some("theirs".into()),
            ..PeerNotices::default()
        };
        let mistake = Retirement::FoundedByMistake {
            calling_cluster: "theirs".to_owned(),
        };
        assert_eq!(retirement(&called, Some(5_000)), Some(mistake));
        assert_eq!(retirement(&called, Some(NEW_CLUSTER_MS)), None);
        assert_eq!(retirement(&called, None), None);
        assert_eq!(retirement(&PeerNotices::default(), Some(5_000)), None);
    }
}
