//! What a broker knows of the rounds, and its answers to the controller's questions. They travel as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::extensions::store_command::RequestedRound;
use ottla_protocol::extensions::store_report::{BackupReport, RoundProgress};
use ottla_protocol::{NodeId, Offset};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};
use uuid::Uuid;

use super::repartition::DeferredDeletion;
use crate::context::BrokerContext;
use crate::metadata_runner::{ControllerRequest, METADATA_GROUP_ID, ask_peer};
use crate::partitions::PartitionId;
use crate::tiering::checkpoint::save_offsets;

const PEER_TIMEOUT: Duration = Duration::from_secs(5);
/// The backups are overdue when the last complete round began so many intervals ago.
const INTERVALS_UNTIL_OVERDUE: u32 = 3;
const OVERDUE_AGE_MIN: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) enum BackupQuestion {
    /// The broker is to save the offsets of its groups now.
    SaveOffsets,
    Poll(Announcement),
    /// For the controller: a round is to begin at or after this time, or now.
    Request {
        since_ms: Option<i64>,
    },
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Announcement {
    pub(super) round: Option<RoundRequest>,
    /// `None` if no topic is backed up.
    pub(super) status: Option<RoundStatus>,
    /// For each partition of a repartition topic, the lowest offset of a group in the last complete round.
    pub(super) consumed: Vec<(PartitionId, Offset)>,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
pub(super) struct RoundRequest {
    pub(super) id: Uuid,
    /// An operator has asked for the round, so the leaders also look for lost objects.
    pub(super) checks_objects: bool,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq, Serialize)]
pub(super) struct RoundStatus {
    /// When the last complete round began.
    pub(super) completed_ms: Option<i64>,
    /// Since when a topic has been waiting for its first round.
    pub(super) needed_since_ms: i64,
    pub(super) progress: RoundProgress,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct BackupAnswer {
    /// The partitions whose backup has all that was committed when the broker heard of the round.
    pub(super) confirmed: Vec<PartitionId>,
    /// The numbers of their manifests.
    #[serde(default)]
    pub(super) manifests: Vec<(PartitionId, u64)>,
    /// The partitions that no longer need the backup from which they were restored.
    pub(super) restored: Vec<PartitionId>,
    requested: Option<RequestedRound>,
}

#[derive(Default)]
pub(in crate::tiering) struct BackupBoard {
    /// The round that the controller is waiting for.
    pub(super) round: watch::Sender<Option<RoundRequest>>,
    /// Wakes the controller's task.
    pub(super) requests: Notify,
    /// Lock order: nothing else is locked while it is held.
    pub(super) state: Mutex<BoardState>,
}

#[derive(Clone, Copy)]
pub(super) struct Confirmation {
    pub(super) round: Uuid,
    /// `None` while the partition is being restored.
    pub(super) manifest: Option<u64>,
}

/// The collections have entries only for partitions that this broker leads.
#[derive(Default)]
pub(super) struct BoardState {
    /// The last round that each partition has confirmed.
    pub(super) confirmed: BTreeMap<PartitionId, Confirmation>,
    pub(super) restored: BTreeSet<PartitionId>,
    /// The names of the partitions whose backup has kept manifests.
    pub(super) kept: BTreeMap<PartitionId, String>,
    pub(super) deletions: BTreeMap<PartitionId, DeferredDeletion>,
    pub(super) consumed: BTreeMap<PartitionId, Offset>,
    pub(super) status: Option<RoundStatus>,
    /// On the controller, the time of an operator's latest request.
    pub(super) requested_ms: Option<i64>,
}

impl BackupBoard {
    pub(in crate::tiering) fn report(
        &self,
        now_ms: i64,
        interval: Duration,
    ) -> Option<BackupReport> {
        let status = self.state.lock().status.clone()?;
        let age = |since_ms: i64| u64::try_from(now_ms.saturating_sub(since_ms)).unwrap_or(0);
        let waited =
            Duration::from_millis(age(status.completed_ms.unwrap_or(status.needed_since_ms)));
        Some(BackupReport {
            age_ms: status.completed_ms.map(age),
            is_overdue: waited
                > interval
                    .saturating_mul(INTERVALS_UNTIL_OVERDUE)
                    .max(OVERDUE_AGE_MIN),
            round: status.progress,
        })
    }

    pub(in crate::tiering) fn kept_backups(&self) -> Vec<String> {
        self.state.lock().kept.values().cloned().collect()
    }

    pub(in crate::tiering) fn deferred_deletions(&self) -> usize {
        self.state.lock().deletions.len()
    }

    fn poll(&self, announced: Announcement) -> BackupAnswer {
        self.round
            .send_if_modified(|round| std::mem::replace(round, announced.round) != announced.round);
        let mut state = self.state.lock();
        state.status = announced.status;
        let consumed = announced
            .consumed
            .into_iter()
            .filter(|it| state.deletions.contains_key(&it.0));
        state.consumed = consumed.collect();
        let confirmed = state
            .confirmed
            .iter()
            .filter(|it| announced.round.is_some_and(|round| round.id == it.1.round));
        BackupAnswer {
            confirmed: confirmed.clone().map(|(id, _)| *id).collect(),
            manifests: confirmed
                .filter_map(|(id, it)| Some((*id, it.manifest?)))
                .collect(),
            restored: state.restored.iter().copied().collect(),
            requested: None,
        }
    }
}

/// `None` if the broker has no object store, or was taken for the controller.
pub(crate) async fn answer(
    broker: &Arc<BrokerContext>,
    question: BackupQuestion,
) -> Option<BackupAnswer> {
    let tiering = broker.storage.tiering.as_ref()?;
    match question {
        BackupQuestion::SaveOffsets => {
            let (broker, own) = (Arc::clone(broker), Arc::clone(tiering));
            let saving = tiering.run(|_| async move { save_offsets(&broker, &own).await });
            saving.await.ok().map(|()| BackupAnswer::default())
        }
        BackupQuestion::Poll(announced) => Some(tiering.backups.poll(announced)),
        BackupQuestion::Request { .. } if !broker.metadata.is_controller() => None,
        BackupQuestion::Request { since_ms } => {
            let partitions =
                super::rounds::backed_up_topics(broker, &broker.metadata_cache.current())
                    .values()
                    .sum();
            // A round that began in this millisecond may have read the offsets already.
            let next_ms = broker.clock.now_ms().saturating_add(1);
            let since_ms = since_ms.unwrap_or(next_ms).min(next_ms);
            let mut state = tiering.backups.state.lock();
            let status = state.status.clone().unwrap_or_default();
            let is_complete = status.completed_ms >= Some(since_ms);
            if !is_complete && state.requested_ms < Some(since_ms) {
                state.requested_ms = Some(since_ms);
                tiering.backups.requests.notify_one();
            }
            let requested = RequestedRound {
                since_ms,
                is_complete,
                partitions,
                progress: status.progress,
            };
            Some(BackupAnswer {
                requested: Some(requested),
                ..BackupAnswer::default()
            })
        }
    }
}

/// Asks all brokers that are running. Those that do not answer are left out.
pub(super) async fn ask_all(
    broker: &Arc<BrokerContext>,
    question: &BackupQuestion,
) -> Vec<BackupAnswer> {
    let image = broker.metadata_cache.current();
    let others = image
        .brokers()
        .map(|it| it.id)
        .filter(|node| broker.is_alive(*node));
    let nodes = BTreeSet::from_iter(others.chain([broker.node_id]));
    let asked = Vec::from_iter(
        nodes
            .into_iter()
            .map(|node| ask(broker, node, question.clone())),
    );
    futures::future::join_all(asked)
        .await
        .into_iter()
        .flatten()
        .collect()
}

async fn ask(
    broker: &Arc<BrokerContext>,
    node: NodeId,
    question: BackupQuestion,
) -> Option<BackupAnswer> {
    if node == broker.node_id {
        return tokio::time::timeout(PEER_TIMEOUT, answer(broker, question))
            .await
            .ok()?;
    }
    ask_peer(
        &broker.peers,
        node,
        &ControllerRequest::Backup(question),
        PEER_TIMEOUT,
    )
    .await
}

/// For `ottla store backup`.
pub(in crate::tiering) async fn request_round(
    broker: &Arc<BrokerContext>,
    since_ms: Option<i64>,
) -> io::Result<RequestedRound> {
    let controller = broker.peers.leader(METADATA_GROUP_ID).map(|it| it.node);
    let answered = match controller {
        Some(node) => ask(broker, node, BackupQuestion::Request { since_ms }).await,
        None => None,
    };
    let requested = answered.and_then(|it| it.requested);
    requested.ok_or_else(|| io::Error::other("the controller did not respond"))
}

#[cfg(test)]
mod tests {
    use ottla_protocol::TopicId;

    use super::*;

    #[test]
    fn a_confirmation_counts_only_for_its_own_round() {
        let (board, partition) = (BackupBoard::default(), (TopicId::ZERO, 0));
        board.state.lock().confirmed.insert(
            partition,
            Confirmation {
                round: Uuid::from_u128(1),
                manifest: None,
            },
        );
        let confirmed = |id| {
            let round = Some(RoundRequest {
                id: Uuid::from_u128(id),
                checks_objects: false,
            });
            board
                .poll(Announcement {
                    round,
                    ..Announcement::default()
                })
                .confirmed
        };
        assert_eq!([confirmed(1), confirmed(2)], [vec![partition], vec![]]);
    }

    #[test]
    fn backups_are_overdue_after_three_intervals_even_before_the_first_round() {
        let board = BackupBoard::default();
        let report = |completed_ms, now_ms| {
            board.state.lock().status = Some(RoundStatus {
                completed_ms,
                ..RoundStatus::default()
            });
            let report = board.report(now_ms, Duration::from_secs(60)).unwrap();
            (report.age_ms, report.is_overdue)
        };
        assert_eq!(
            [report(None, 180_000), report(None, 180_001)],
            [(None, false), (None, true)]
        );
        assert_eq!(report(Some(1), 180_001), (Some(180_000), false));
    }
}
