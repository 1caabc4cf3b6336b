//! `ottla store prune`.

use clap::Args;
use futures::{StreamExt, stream};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::store_command::{PrunedDirectory, StoreCommand, StoreDirectory};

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
/// deleted at once and cannot be restored.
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
        let targets = find_targets(&session, self.topic.as_deref()).await?;
        if targets.is_empty() {
            message!("the object store has no unexplained objects; nothing was changed");
            return Ok(());
        }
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
        if !session.proceeds(&what)? {
            return Ok(());
        }
        let (mut countdown, mut deleted) = (Countdown::start("deleting", objects as u64), 0);
        for PruneTarget {
            directory, broker, ..
        } in &targets
        {
            let command = StoreCommand::Prune {
                directory: directory.id,
                dry_run: false,
            };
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
    session: &StoreSession<'_>,
    topic: Option<&str>,
) -> Result<Vec<PruneTarget>, CommandError> {
    let mut directories: Vec<StoreDirectory> = session.send(&StoreCommand::ListDirectories).await?;
    if let Some(topic) = topic {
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
        let command = StoreCommand::Prune {
            directory: directory.id,
            dry_run: true,
        };
        let found: PrunedDirectory = session.send_to(broker, &command).await?;
        Ok::<_, CommandError>((found.objects > 0).then_some(PruneTarget {
            directory,
            broker,
            found,
        }))
    });
    let (mut searches, mut targets) = (searches.buffered(DIRECTORIES_AT_ONCE), Vec::new());
    while let Some(target) = searches.next().await {
        targets.extend(target?);
        countdown.add(1);
    }
    Ok(targets)
}

impl PruneTarget {
    fn row(&self) -> Vec<String> {
        let (directory, found) = (&self.directory, self.found);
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
