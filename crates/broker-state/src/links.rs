//! What the links on this broker are doing, for DescribeConfigs and the metrics.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use ottla_metadata::config::MirrorConfig;
use ottla_metadata::image::TopicImage;
use ottla_protocol::extensions::links::{LinkReport, MirrorState, MirrorStatus};
use ottla_protocol::{ErrorCode, Offset};
use ottla_replication::Partition;
use ottla_storage::{MirrorLog, MirrorPhase};
use parking_lot::Mutex;

use crate::context::BrokerContext;
use crate::partitions::PartitionId;

/// After this time without a response from the source, the lag is unknown.
const SILENCE_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct LinkStatuses {
    /// Of the mirrors that this broker leads.
    pub progress: Mutex<BTreeMap<PartitionId, CopyProgress>>,
    /// By link. Only the controller has them.
    pub reports: Mutex<BTreeMap<String, LinkReport>>,
}

#[derive(Clone, Debug, Default)]
pub struct CopyProgress {
    /// Why the last attempt has failed.
    pub obstacle: Option<String>,
    /// The obstacle is that the source has no such partition, or one that is no copy of this one.
    pub is_unrelated: bool,
    /// The source has rejected this offset as out of range.
    pub rejected_offset: Option<Offset>,
    pub source_end: Option<Offset>,
    /// When the source last confirmed that end, in milliseconds of the boot time. The partitions of one fetch share it.
    pub contact: Arc<AtomicI64>,
    /// Of the newest copied batch.
    pub timestamp_ms: Option<i64>,
}

impl BrokerContext {
    /// The partitions of a topic that this broker leads.
    pub fn mirror_statuses(
        &self,
        topic: &TopicImage,
        config: &MirrorConfig,
        is_paused: bool,
    ) -> Vec<(i32, MirrorStatus)> {
        let status = |number| {
            let partition = self.partitions.find(topic.id, number).ok()?.partition;
            let progress = self
                .statuses
                .links
                .progress
                .lock()
                .get(&(topic.id, number))
                .cloned();
            partition.is_leader().then(|| {
                (
                    number,
                    self.mirror_status(&partition, config, progress.unwrap_or_default(), is_paused),
                )
            })
        };
        (0..)
            .take(topic.partitions.len())
            .filter_map(status)
            .collect()
    }

    fn mirror_status(
        &self,
        partition: &Partition,
        config: &MirrorConfig,
        progress: CopyProgress,
        is_paused: bool,
    ) -> MirrorStatus {
        let (log, watermarks) = (partition.log(), partition.watermarks());
        let mirror = log
            .mirror()
            .filter(|it| it.mark.generation == config.generation);
        let is_committed =
            |it: &MirrorLog| log.read_committed().is_some_and(|id| id.index >= it.index);
        let contact_age_ms = progress.source_end.map(|_| {
            self.clock.boottime().as_millis() as i64 - progress.contact.load(Ordering::Relaxed)
        });
        let (state, reason) = match mirror.map(|it| it.mark.phase) {
            Some(MirrorPhase::Promoted) if mirror.as_ref().is_some_and(is_committed) => {
                (MirrorState::Promoted, None)
            }
            _ if !config.is_mirror => (MirrorState::Promoting, None),
            Some(MirrorPhase::Promoting | MirrorPhase::Promoted) => (MirrorState::Promoting, None),
            Some(MirrorPhase::Diverged) => (
                MirrorState::Stopped,
                Some("it has records that the source lacks"),
            ),
            Some(MirrorPhase::Overtaken) => (
                MirrorState::Stopped,
                Some("the source has deleted the end of a transaction that is open here"),
            ),
            Some(MirrorPhase::Outdated) => (
                MirrorState::Stopped,
                Some(
                    "it was behind for longer than delete.retention.ms, so it may have missed tombstones: raise that config in the source, or accept the risk with `ottla link alter --accept-missed-tombstones`, and then run `ottla link rejoin`",
                ),
            ),
            None if watermarks.last_stable_offset < watermarks.high_watermark => {
                (MirrorState::Waiting, Some("a transaction is still open"))
            }
            _ if is_paused => (MirrorState::Paused, None),
            _ if progress.obstacle.is_some() => {
                (MirrorState::Waiting, progress.obstacle.as_deref())
            }
            Some(MirrorPhase::Following)
                if contact_age_ms.is_some_and(|it| it > SILENCE_MAX.as_millis() as i64) =>
            {
                (MirrorState::Waiting, Some("the source does not respond"))
            }
            Some(MirrorPhase::Following) if contact_age_ms.is_some() => {
                (MirrorState::Following, None)
            }
            Some(MirrorPhase::Following) | None => (MirrorState::Starting, None),
        };
        let promotion = mirror
            .and_then(|it| it.promotion)
            .filter(|_| !config.is_mirror);
        let mut status = MirrorStatus {
            state,
            reason: reason.map(str::to_owned),
            is_read_only: config.is_mirror && mirror.as_ref().is_some_and(is_committed),
            leader_epoch: partition.leader_epoch(),
            diverged_epoch: mirror
                .filter(|it| it.mark.phase == MirrorPhase::Diverged)
                .map(|it| it.mark.batch_epoch),
            is_unrelated: state == MirrorState::Waiting
                && progress.obstacle.is_some()
                && progress.is_unrelated,
            end_offset: promotion.map_or(watermarks.high_watermark, |it| it.start_offset),
            source_end_offset: progress.source_end,
            contact_age_ms,
            lag_ms: None,
        };
        status.lag_ms = status.lag().and_then(|lag| match lag {
            0 => Some(0),
            _ => Some(
                self.clock
                    .now_ms()
                    .saturating_sub(progress.timestamp_ms?)
                    .max(0),
            ),
        });
        status
    }

    /// The error for a heartbeat of a member with this epoch. A member that has moved here from a linked cluster joins again
    /// after UNKNOWN_MEMBER_ID, but stops after GROUP_ID_NOT_FOUND.
    pub fn error_for_member(&self, error: ErrorCode, member_epoch: i32) -> ErrorCode {
        let may_have_moved = error == ErrorCode::GroupIdNotFound
            && member_epoch > 0
            && self.metadata_cache.current().uses_links();
        if may_have_moved {
            ErrorCode::UnknownMemberId
        } else {
            error
        }
    }
}
