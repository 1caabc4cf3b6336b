//! The task of a share partition: it loads it, and then saves its changes, fires its timers and writes its dead
//! letters, until this broker does not lead any more or nobody has fetched for a while.

use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::config::ShareOffsetReset;
use ottla_protocol::{ErrorCode, Offset};
use ottla_share::partition::SharePartition;
use ottla_share::state::{ShareSnapshot, ShareStateError, ShareStateOperation, StateWrite};
use tokio::time::sleep;

use super::coordinator::{ShareFailure, StateResult, operate};
use super::dead_letters;
use super::group_config::ShareGroupConfig;
use super::hosted::HostedSharePartition;
use crate::context::BrokerContext;
use crate::limits::{SHARE_PARTITION_IDLE_MS, SHARE_RETRY_BACKOFF};
use crate::tiering::ByTime;

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::share::task";

/// The end of a share partition that the next fetch loads again, if this broker leads.
const UNLOADED: ErrorCode = ErrorCode::NotLeaderOrFollower;

pub(super) async fn run(broker: Arc<BrokerContext>, hosted: Arc<HostedSharePartition>) {
    let failure = tokio::select! {
        biased;
        () = hosted.log.wait_until_leadership_lost(hosted.leader_epoch) => UNLOADED.into(),
        () = wait_until_closed(&broker, &hosted) => UNLOADED.into(),
        failure = serve(&broker, &hosted) => failure,
    };
    tracing::debug!(target: LOGGER, group = ?hosted.key.group_id, partition = %hosted.log.log().name(), reason = ?failure,
        "Unloaded a share partition from memory; its leader loads it again at the group's next fetch");
    broker.share.manager.remove(&hosted, failure);
}

/// A replica that is deleted or has stopped never learns of another leader, and its log cannot be opened again
/// while this task has it.
async fn wait_until_closed(broker: &BrokerContext, hosted: &HostedSharePartition) {
    let (key, mut changes) = (&hosted.key, broker.partitions.changes());
    while broker.partitions.find(key.topic_id, key.partition).is_ok()
        && changes.changed().await.is_ok()
    {}
}

async fn serve(broker: &Arc<BrokerContext>, hosted: &Arc<HostedSharePartition>) -> ShareFailure {
    let (stored, config) = match load(broker, hosted).await {
        Ok(loaded) => loaded,
        Err(failure) => return failure,
    };
    tokio::select! {
        biased;
        failure = save(broker, hosted, &stored) => failure,
        () = fire_timers(hosted) => UNLOADED.into(),
        () = follow_config(broker, hosted, config.settings.is_ordered_by_key) => UNLOADED.into(),
        never = dead_letters::write_all(broker, hosted, stored.created_ms) => match never {},
    }
}

async fn load(
    broker: &BrokerContext,
    hosted: &HostedSharePartition,
) -> Result<(ShareSnapshot, ShareGroupConfig), ShareFailure> {
    let leader_epoch = hosted.leader_epoch;
    let stored = insist(broker, hosted, ShareStateOperation::Read { leader_epoch }).await?;
    let mut stored = stored.ok_or(ShareFailure::Rejected(ShareStateError::Uninitialized))?;
    let config = ShareGroupConfig::of(broker, &hosted.key.group_id);
    let start_offset = match stored.progress.start_offset {
        offset if offset >= Offset::ZERO => offset,
        _ => first_offset(broker, hosted, &config).await?,
    };
    let batches = std::mem::take(&mut stored.progress.batches);
    let partition =
        SharePartition::load(start_offset, &batches, config.settings, hosted.time.now());
    let mut state = hosted.state.lock();
    (state.partition, state.isolation) = (Some(partition), config.isolation);
    Ok((stored, config))
}

/// By `share.auto.offset.reset`.
async fn first_offset(
    broker: &BrokerContext,
    hosted: &HostedSharePartition,
    config: &ShareGroupConfig,
) -> Result<Offset, ErrorCode> {
    let watermarks = hosted.log.watermarks();
    let end = watermarks.high_watermark;
    match config.offset_reset {
        ShareOffsetReset::Earliest => Ok(watermarks.log_start_offset),
        ShareOffsetReset::Latest => Ok(end),
        ShareOffsetReset::ByDuration { age_ms } => {
            let since_ms = broker.clock.now_ms().saturating_sub(age_ms).max(0);
            let found = broker
                .search_by_time(&hosted.log, ByTime::AtOrAfter(since_ms), end)
                .await;
            let found = found.map_err(|_| ErrorCode::KafkaStorageError)?;
            Ok(found.map_or(end, |it| it.offset))
        }
    }
}

/// Tries until the coordinator has decided.
async fn insist(
    broker: &BrokerContext,
    hosted: &HostedSharePartition,
    operation: ShareStateOperation,
) -> StateResult {
    let (began, mut pause) = (hosted.time.now(), SHARE_RETRY_BACKOFF);
    let mut has_warned = false;
    loop {
        // Boxed, so that a share partition that does not write has no memory for that.
        match Box::pin(operate(broker, &hosted.key, operation.clone())).await {
            Err(ShareFailure::Failed(_)) => hosted.state.lock().is_stalled = true,
            decided => return decided,
        }
        if hosted.time.now().since_ms(began) > 10_000 && !std::mem::replace(&mut has_warned, true) {
            tracing::warn!(
                target: LOGGER, group = ?hosted.key.group_id, partition = %hosted.log.log().name(),
                "The share coordinator has not responded for 10 s, so no records are being delivered; check \
                 that all partitions of __share_group_state have leaders"
            );
        }
        sleep(pause).await;
        pause = (pause * 2).min(Duration::from_millis(500));
    }
}

/// One write at a time, with all that has changed during the one before.
async fn save(
    broker: &BrokerContext,
    hosted: &HostedSharePartition,
    stored: &ShareSnapshot,
) -> ShareFailure {
    loop {
        let changes = hosted.change(|it, _| (!it.is_saved()).then(|| it.take_changes()));
        let Some((version, progress)) = changes.flatten() else {
            hosted.unsaved_changes.notified().await;
            continue;
        };
        let write = ShareStateOperation::Write(StateWrite {
            state_epoch: stored.state_epoch,
            leader_epoch: hosted.leader_epoch,
            created_ms: Some(stored.created_ms),
            progress,
        });
        match insist(broker, hosted, write).await {
            Ok(_) => hosted.confirm_saved(version),
            Err(failure) => return failure,
        }
    }
}

/// Returns when the share partition is idle.
async fn fire_timers(hosted: &HostedSharePartition) {
    loop {
        hosted.change(SharePartition::expire);
        let now = hosted.time.now();
        let deadline = {
            let state = &mut *hosted.state.lock();
            let Some(partition) = &state.partition else {
                return;
            };
            let statistics = partition.statistics();
            let is_busy = statistics.acquired + statistics.archiving > 0 || !partition.is_saved();
            if !is_busy && now.since_ms(state.used_at) >= SHARE_PARTITION_IDLE_MS {
                return;
            }
            let next_look = now.plus_ms(SHARE_PARTITION_IDLE_MS);
            let deadline = partition
                .next_deadline()
                .map_or(next_look, |it| it.min(next_look));
            state.deadline = Some(deadline);
            deadline
        };
        let left = Duration::from_millis(deadline.since_ms(now).max(0).unsigned_abs());
        let _ = tokio::time::timeout(left, hosted.earlier_deadline.notified()).await;
    }
}

/// Returns when the order changes, for which the share partition has to be loaded again.
async fn follow_config(broker: &BrokerContext, hosted: &HostedSharePartition, is_ordered: bool) {
    let mut images = broker.metadata_cache.subscribe();
    loop {
        let config = ShareGroupConfig::of(broker, &hosted.key.group_id);
        if config.settings.is_ordered_by_key != is_ordered {
            return;
        }
        hosted.state.lock().isolation = config.isolation;
        hosted.change(|partition, _| partition.set_settings(config.settings));
        if images.changed().await.is_err() {
            return;
        }
    }
}
