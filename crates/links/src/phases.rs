//! Moves the logs that this broker leads through the phases of a mirror. Any leader can continue what another has begun.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::partitions::PartitionId;
use ottla_metadata::image::MetadataImage;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::records::{CheckedBatch, EndTransactionMarker};
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_replication::Partition;
use ottla_storage::{AppendCondition, MirrorChange, MirrorMark, MirrorPhase};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use crate::rules::logs::{LogFacts, PhaseStep, next_step};

const STEP_TIMEOUT: Duration = Duration::from_secs(5);
const FAILURE_PAUSE: Duration = Duration::from_millis(100);
/// Each promotion needs an election.
const STEPS_AT_ONCE_MAX: usize = 200;

#[derive(Default)]
pub(crate) struct PhaseKeeper {
    tasks: JoinSet<()>,
    running: BTreeMap<PartitionId, AbortHandle>,
}

impl PhaseKeeper {
    /// Starts the steps that are due. Returns whether a log on this broker has yet to reach its phase.
    pub(crate) fn advance_all(&mut self, broker: &BrokerContext, image: &MetadataImage) -> bool {
        while self.tasks.try_join_next().is_some() {}
        self.running.retain(|_, task| !task.is_finished());
        let mut is_busy = false;
        for (topic, config) in image.linked_topics() {
            for number in (0..).take(topic.partitions.len()) {
                let Ok(replica) = broker.partitions.find(topic.id, number) else {
                    continue;
                };
                let (partition, id) = (replica.partition, (topic.id, number));
                // The end is read first, so that the frame is void if a batch arrives meanwhile.
                let (end, mark) = (
                    partition.log().state().log_end_offset,
                    partition.log().mirror().map(|it| it.mark),
                );
                let facts = LogFacts {
                    mark,
                    term: partition.leader_epoch(),
                    is_empty: end == Offset::ZERO,
                    has_open_transaction: false,
                };
                if next_step(&config, facts).is_none() {
                    continue;
                }
                is_busy = true;
                if partition.is_leader()
                    && self.running.len() < STEPS_AT_ONCE_MAX
                    && !self.running.contains_key(&id)
                    && let Some(step) = next_step(
                        &config,
                        LogFacts {
                            has_open_transaction: has_open_transaction(&partition),
                            ..facts
                        },
                    )
                {
                    let now_ms = broker.clock.now_ms();
                    let task = self.tasks.spawn(async move {
                        if timeout(
                            STEP_TIMEOUT,
                            take_step(&partition, step, (end, facts.term), now_ms),
                        )
                        .await
                            != Ok(true)
                        {
                            sleep(FAILURE_PAUSE).await;
                        }
                    });
                    self.running.insert(id, task);
                }
            }
        }
        is_busy
    }
}

pub(crate) fn has_open_transaction(partition: &Partition) -> bool {
    partition
        .log()
        .producers()
        .iter()
        .any(|it| it.transaction_start.is_some())
}

async fn take_step(
    partition: &Partition,
    step: PhaseStep,
    (mut end, term): (Offset, LeaderEpoch),
    now_ms: i64,
) -> bool {
    let mark = match step {
        PhaseStep::Mark(mark) => mark,
        PhaseStep::RaiseEpoch(epoch) => {
            partition.raise_epoch(epoch).await;
            return true;
        }
        PhaseStep::Finish(mark) => {
            if !abort_all(partition, &mark, (&mut end, term), now_ms).await {
                return false;
            }
            mark
        }
    };
    let is_committed = partition
        .change_mirror(MirrorChange {
            log_end_offset: end,
            mark,
        })
        .await
        .is_ok();
    if is_committed && mark.phase == MirrorPhase::Promoted {
        tracing::info!(partition = %partition.log().name(), end_offset = end.0, "Promoted a mirror; producers can now write to it");
    }
    is_committed
}

/// The source's coordinators can no longer end these transactions here.
async fn abort_all(
    partition: &Partition,
    mark: &MirrorMark,
    (end, term): (&mut Offset, LeaderEpoch),
    now_ms: i64,
) -> bool {
    let mut open = partition.log().producers();
    open.retain(|it| it.transaction_start.is_some() && !PlantedBug::NoAbortAtPromotion.is_active());
    let tickets = open.iter().map(|producer| {
        let marker = EndTransactionMarker {
            commits: false,
            coordinator_epoch: producer.coordinator_epoch,
        };
        let mirror = Some((mark.generation, MirrorPhase::Promoting));
        let condition = AppendCondition {
            term: Some(term),
            base_offset: Some(*end),
            mirror,
            ..AppendCondition::default()
        };
        *end = end.next();
        partition.propose(
            CheckedBatch::trusted(marker.batch(producer.producer_id, producer.epoch, now_ms)),
            Some(condition),
        )
    });
    join_all(Vec::from_iter(tickets))
        .await
        .iter()
        .all(Result::is_ok)
}
