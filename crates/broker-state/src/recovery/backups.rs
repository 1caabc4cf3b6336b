//! Lets a partition that would lose records continue from its backup in the object store, if that reaches further.
//!
//! This only reads the store, which a cluster that has lost its majority may have to adopt again.

use std::io::{self, ErrorKind};

use futures::{StreamExt, stream};
use ottla_metadata::config::{MirrorConfig, is_true};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::record::BACKUP_CONTINUATION_LEVEL;
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::extensions::recovery::{BackupContinuation, PlannedBackup};
use ottla_protocol::extensions::store_report::BACKUP;
use ottla_tiering::Store;
use ottla_tiering::backup::BackupDirectory;

use super::Recovery;
use super::elections::UncleanElection;

const PARTITIONS_AT_ONCE: usize = 64;

impl Recovery {
    pub(super) async fn continue_from_backups(
        &self,
        image: &MetadataImage,
        elections: &mut [UncleanElection],
    ) {
        let mut lossy = Vec::from_iter(
            elections
                .iter_mut()
                .filter(|it| it.plan.lossy_end().is_some()),
        );
        // What an earlier recovery has decided was for another log.
        for chosen in lossy.iter_mut().filter_map(|it| it.chosen.as_mut()) {
            chosen.continuation = None;
        }
        lossy.retain(|it| image.has_used_backups() && may_have_backup(it));
        let Some(tiering) = self.parts.tiering.as_ref().filter(|_| !lossy.is_empty()) else {
            return;
        };
        match tiering
            .is_owned_by(&self.parts.peers.identity().cluster_id)
            .await
        {
            Ok(true) => {}
            Ok(false) => return,
            Err(error) => return lossy.into_iter().for_each(|it| wait_for_store(it, &error)),
        }
        let outdated = image
            .broker_below(BACKUP_CONTINUATION_LEVEL)
            .map(|it| it.id);
        let reads = lossy.into_iter().map(|election| async move {
            let asked = election.clone();
            match tiering.run(|store| find_backup(store, asked)).await {
                Ok(mut backup) => {
                    if let Some((backup, broker)) = backup.as_mut().zip(outdated) {
                        backup.obstacle = Some(format!("broker {broker} runs an older release"));
                    }
                    election.plan.backup = backup;
                    if let Some(chosen) = &mut election.chosen {
                        chosen.continuation =
                            election.plan.loaded_backup().map(|it| it.continuation);
                    }
                }
                Err(error) => wait_for_store(election, &error),
            }
        });
        stream::iter(Vec::from_iter(reads))
            .buffer_unordered(PARTITIONS_AT_ONCE)
            .collect::<()>()
            .await;
    }
}

/// A mirror gets the missing records from its source.
fn may_have_backup(election: &UncleanElection) -> bool {
    let configs = &election.topic.configs;
    !is_internal(&election.topic.name)
        && configs.get(BACKUP).is_none_or(|it| is_true(Some(it)))
        && !MirrorConfig::of(configs).is_some_and(|it| it.is_mirror)
}

fn wait_for_store(election: &mut UncleanElection, error: &io::Error) {
    election.stay_offline(format!(
        "its backup may have newer records, but the object store cannot be read ({error}); try again when it is \
         available, or set {BACKUP}=false on the topic to continue without the backup"
    ));
}

/// `None` unless the partition has a backup that reaches beyond the chosen replica.
async fn find_backup(store: Store, election: UncleanElection) -> io::Result<Option<PlannedBackup>> {
    let UncleanElection {
        topic, log, plan, ..
    } = election;
    let directory = BackupDirectory {
        topic_id: topic.id.0,
        partition: plan.partition,
    };
    let manifest = match directory.read_newest(&store).await {
        // The new leader keeps the objects of a damaged manifest, and reports them.
        Err(error) if error.kind() == ErrorKind::InvalidData => None,
        read => read?,
    };
    let Some(manifest) = manifest.filter(|it| it.end > log.end_offset) else {
        return Ok(None);
    };
    let is_loading = topic.restored_end(plan.partition) == Some(manifest.end);
    let obstacle = manifest.obstacle_to_continuing(&store, plan.partition, &log, is_loading);
    Ok(Some(PlannedBackup {
        obstacle: Box::pin(obstacle).await?,
        continuation: BackupContinuation {
            manifest: manifest.number,
            end_offset: manifest.end,
        },
        time_ms: manifest.time_ms,
    }))
}
