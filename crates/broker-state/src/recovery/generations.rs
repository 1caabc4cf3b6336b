//! Advances this broker's generation. Every copy of its log directory from before an advance is outdated afterwards.
//!
//! The generation advances with the broker's registration, at a clean stop, and regularly while records are written.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ottla_protocol::generation::Generation;
use ottla_storage::{LogDir, LogDirSet};
use tokio::time::{sleep, timeout};

use super::{LOGGER, Recovery};
use crate::metadata_runner::METADATA_GROUP_ID;

/// The time between two advances while records are written.
const ADVANCE_INTERVAL: Duration = Duration::from_secs(600);
/// The pause before an advance that has failed is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How long a broker that is stopping waits for its advance. The rest of the cluster may be stopping too.
const STOP_TIMEOUT: Duration = Duration::from_millis(500);

impl Recovery {
    /// Notes that the controller has committed a generation, and the cluster ID with it.
    pub async fn confirm_generation(&self, committed: Generation) {
        let saving = self.parts.state.update(move |state| {
            state.generations.confirm(committed);
            state.copied_from = None;
        });
        match saving.await {
            Ok(saved) => self
                .parts
                .peers
                .admission()
                .set_own_generations(saved.generations),
            // The proposal stays valid.
            Err(error) => tracing::warn!(
                target: LOGGER, %error,
                "Could not save the generation of the log directory; check the disk"
            ),
        }
    }

    /// Runs forever, from the registration on. `is_due` says that the registration has committed the proposal of an
    /// earlier process, which a copy may have too.
    pub fn advance_generations(self: Arc<Self>, mut is_due: bool) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let directories = self.parts.groups.dirs();
            let mut written = entries_written(directories);
            loop {
                while is_due && !self.advance().await {
                    sleep(RETRY_PAUSE).await;
                }
                sleep(ADVANCE_INTERVAL).await;
                is_due = std::mem::replace(&mut written, entries_written(directories)) != written;
            }
        })
    }

    /// Makes the copies that were taken while this process ran outdated, if the controller responds promptly.
    pub async fn advance_before_stop(&self) {
        // Otherwise the next registration does it.
        let _ = timeout(STOP_TIMEOUT, self.advance()).await;
    }

    /// Returns `false` if it has to be tried again.
    async fn advance(&self) -> bool {
        let (parts, image) = (&self.parts, self.parts.metadata_cache.current());
        // Nobody would check the generation of an only broker, or of one that was decommissioned.
        if image.brokers().nth(1).is_none() || image.broker(self.me).is_none() {
            return true;
        }
        if parts.peers.leader(METADATA_GROUP_ID).is_none() {
            return false;
        }
        let id = self.random.lock().next_u64();
        let Ok(saved) = parts
            .state
            .update(move |it| it.generations.propose(id))
            .await
        else {
            return false;
        };
        let proposal = saved.generations.proposal().expect("it was just made");
        parts
            .peers
            .admission()
            .set_own_generations(saved.generations.clone());
        match parts.metadata.advance_generation(saved.generations).await {
            Ok(Ok(())) => self.confirm_generation(proposal).await,
            Ok(Err(error)) => tracing::warn!(
                target: LOGGER, %error,
                "The controller rejected the generation of this broker's log directory; check whether \
                 another broker runs with the same node.id"
            ),
            Err(_no_controller) => return false,
        }
        true
    }
}

/// A number that changes when the log of a partition grows. The metadata log is left out, because advances are in it.
fn entries_written(directories: &LogDirSet) -> u64 {
    let of_directory = |dir: &LogDir| {
        let logs = dir.open_logs().into_iter();
        let logs = logs.filter(|it| it.group_id != METADATA_GROUP_ID);
        let lengths = logs.filter_map(|it| Some(dir.log(it)?.state().next_index.0));
        lengths.fold(0, u64::wrapping_add)
    };
    directories
        .iter()
        .map(of_directory)
        .fold(0, u64::wrapping_add)
}
