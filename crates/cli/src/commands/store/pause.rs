//! `ottla store pause`.

use clap::Args;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::store_command::{StoreCommand, StoreDescription};
use tokio::time::sleep;

use super::session::{POLL_INTERVAL, StoreArgs, StoreSession, print_plan};
use crate::failure::CommandError;

/// How many polls pass between two messages about a broker that is still writing.
const POLLS_BETWEEN_MESSAGES: u32 = 40;

/// Stop all writes to the object store and all deletions from it, so that it can be copied
///
/// Clients are not affected, but new records stay on the brokers' disks. The pause lasts, also across restarts, until
/// you run `ottla store adopt`. The command returns when no broker is writing any more.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla store pause --dry-run
  ottla store pause --yes")]
pub(crate) struct PauseArgs {
    #[command(flatten)]
    store: StoreArgs,
}

impl PauseArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let session = self.store.connect().await?;
        let described: StoreDescription = session.send(&StoreCommand::Describe).await?;
        if !described.is_paused {
            print_plan(&[
                format!("The brokers will stop writing to {} and deleting from it.", described.url),
                "Until you run `ottla store adopt`, new records stay on the brokers' disks, which can fill up, and a \
                 restore from the store would not have those records."
                    .to_owned(),
            ])?;
            if !self.store.proceeds(&session, "pause the object store")? {
                return Ok(());
            }
            session.send::<()>(&StoreCommand::Pause).await?;
        }
        for &node in &session.brokers {
            wait_until_idle(&session, node).await?;
        }
        for node in &session.fenced {
            message!(
                "broker {node} is out of service; make sure that it is stopped before you copy the store"
            );
        }
        message!("the object store is paused; `ottla store adopt` resumes it");
        Ok(())
    }
}

async fn wait_until_idle(session: &StoreSession, node: NodeId) -> Result<(), CommandError> {
    for polls in 1_u32.. {
        let report = session.client.admin().describe_store(node).await.map_err(|error| {
            CommandError::failed(format!(
                "the object store is paused, but broker {node} may still be writing to it, so run the command \
                 again: {error}"
            ))
        })?;
        // A broker without a report has no object store.
        if report.is_none_or(|report| report.is_paused && !report.is_writing) {
            break;
        } else if polls.is_multiple_of(POLLS_BETWEEN_MESSAGES) {
            message!("waiting for broker {node} to finish its uploads");
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
