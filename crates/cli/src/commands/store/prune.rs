//! `ottla store prune`.

use clap::Args;
use futures::{StreamExt, stream};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::store_command::{
    DirectoryId, PrunedDirectory, StoreCommand, StoreDirectory,
};

use super::kept::{self, KeptName, parse_kept};
use super::session::{StoreArgs, StoreSession, partition_name, print_plan};
use crate::countdown::Countdown;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::quantities::counted;
use crate::table;

const DIRECTORIES_AT_ONCE: usize = 8;

/// Delete the objects in the object store that the cluster neither uses nor has decided to delete
///
/// These are the topics that the cluster does not know, the segments that an earlier owner of the store wrote beyond
/// the end of a partition, and the earlier backups that were kept because a partition had lost records. They are
/// deleted at once and cannot be restored. A kept backup is deleted only if it has been restored, or if you name it.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla store prune --dry-run      list the objects
  ottla store prune
  ottla store prune --topic orders")]
pub(crate) struct PruneArgs {
    /// Delete only the objects of topics with this name
    #[arg(long)]
    topic: Option<String>,

    /// Also delete these kept backups of the topic, although they were never restored
    #[arg(long, value_name = "PARTITION:NUMBER,…", requires = "topic", value_delimiter = ',', value_parser = parse_kept)]
    kept: Vec<KeptName>,

    #[command(flatten)]
    store: StoreArgs,
}

/// A directory with objects to delete, and the broker that deletes them.
struct PruneTarget {
    directory: StoreDirectory,
    broker: NodeId,
    found: PrunedDirectory,
}

impl PruneArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let session = self.store.connect().await?;
        let mut targets = find_targets(&session, &self).await?;
        let spared = Vec::from_iter(targets.iter().flat_map(PruneTarget::spared_lines));
        targets.retain(|it| it.found.objects > 0);
        print_plan(&spared)?;
        if !targets.is_empty() {
            self.delete(&session, &targets).await?;
        } else if spared.is_empty() {
            message!("the object store has no unexplained objects; nothing was changed");
        }
        if spared.is_empty() || !self.kept.is_empty() || self.store.dry_run {
            return Ok(());
        }
        Err(CommandError::failed(
            "kept backups that were never restored have not been deleted: restore each with `ottla restore --topic \
             TOPIC --kept=PARTITION:NUMBER --as NAME`, or give it up with `ottla store prune --topic TOPIC --kept \
             PARTITION:NUMBER`",
        ))
    }

    fn command(&self, directory: DirectoryId, dry_run: bool) -> StoreCommand {
        let named = self
            .kept
            .iter()
            .filter(|(partition, _)| *partition == directory.partition);
        StoreCommand::Prune {
            directory,
            dry_run,
            kept: named.map(|(_, number)| *number).collect(),
        }
    }

    async fn delete(
        &self,
        session: &StoreSession,
        targets: &[PruneTarget],
    ) -> Result<(), CommandError> {
        let rows: Vec<_> = targets.iter().map(PruneTarget::row).collect();
        let heads = [
            "DIRECTORY",
            "PARTITION",
            ">OBJECTS",
            ">SEGMENTS",
            ">FIRST OFFSET",
        ];
        print_plan(&table::lines(&heads, &rows))?;
        let objects: usize = targets.iter().map(|target| target.found.objects).sum();
        let what = format!(
            "permanently delete {} and all records in them",
            counted(objects, "object")
        );
        if !self.store.proceeds(session, &what)? {
            return Ok(());
        }
        let (mut countdown, mut deleted) = (Countdown::start("deleting", objects as u64), 0);
        for PruneTarget {
            directory, broker, ..
        } in targets
        {
            let command = self.command(directory.id, false);
            loop {
                let step: PrunedDirectory = session.send_to(*broker, &command).await?;
                if step.objects == 0 {
                    break;
                }
                deleted += step.objects;
                countdown.set(deleted as u64);
            }
        }
        drop(countdown);
        message!("deleted {}", counted(deleted, "object"));
        Ok(())
    }
}

async fn find_targets(
    session: &StoreSession,
    args: &PruneArgs,
) -> Result<Vec<PruneTarget>, CommandError> {
    let mut directories: Vec<StoreDirectory> = session.send(&StoreCommand::ListDirectories).await?;
    if let Some(topic) = args.topic.as_deref() {
        directories.retain(|it| it.topic.as_deref() == Some(topic));
        if directories.is_empty() {
            return Err(CommandError::Failed(format!(
                "the object store has no topic named {}; `ottla store prune --dry-run` lists what can be deleted",
                escaped(topic)
            )));
        }
    }
    let mut countdown = Countdown::start("searching the object store", directories.len() as u64);
    let searches = stream::iter(directories).map(|directory| async move {
        let broker = if directory.is_used {
            directory.leader
        } else {
            Some(session.brokers[0])
        };
        let Some(broker) = broker else {
            message!(
                "skipping {}, because it has no leader",
                escaped(&partition_name(&directory))
            );
            return Ok(None);
        };
        let command = args.command(directory.id, true);
        let found: PrunedDirectory = session.send_to(broker, &command).await?;
        Ok::<_, CommandError>((found.objects > 0 || !found.spared.is_empty()).then_some(
            PruneTarget {
                directory,
                broker,
                found,
            },
        ))
    });
    let (mut searches, mut targets) = (searches.buffered(DIRECTORIES_AT_ONCE), Vec::new());
    while let Some(target) = searches.next().await {
        targets.extend(target?);
        countdown.add(1);
    }
    Ok(targets)
}

impl PruneTarget {
    fn spared_lines(&self) -> impl Iterator<Item = String> {
        let (name, partition) = (partition_name(&self.directory), self.directory.id.partition);
        let spared = self.found.spared.iter();
        spared.map(move |it| {
            format!(
                "{name}: the {}, so it stays.",
                kept::describe(partition, it)
            )
        })
    }

    fn row(&self) -> Vec<String> {
        let (directory, found) = (&self.directory, &self.found);
        vec![
            directory.id.to_string(),
            directory
                .topic
                .as_ref()
                .map_or("-".to_owned(), |_| partition_name(directory)),
            found.objects.to_string(),
            found.segments.to_string(),
            found
                .first_offset
                .map_or("-".to_owned(), |offset| offset.to_string()),
        ]
    }
}
