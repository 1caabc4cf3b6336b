//! `ottla store backup`.

use std::time::Duration;

use clap::Args;
use ottla_protocol::extensions::store_command::{RequestedRound, StoreCommand};
use ottla_protocol::extensions::store_report::RoundProgress;
use tokio::time::{Instant, sleep};

use super::session::{POLL_INTERVAL, send_command};
use crate::connect::ConnectArgs;
use crate::countdown::Countdown;
use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::quantities::counted;

/// How long nothing may happen before the command says what it is waiting for.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Back up the topics that have ottla.remote.backup=true now, and wait until that is done
///
/// The brokers back up these topics every five minutes anyway. When the command succeeds, the object store has all
/// records that were acknowledged before it began, together with the metadata and the offsets of groups.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla config alter broker --default --set ottla.remote.backup=true     switch backups on
  ottla store backup")]
pub(crate) struct BackupArgs {
    /// Fail if the backup is not complete after this time; the brokers continue with it
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_duration)]
    timeout: Duration,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl BackupArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let brokers = client.admin().describe_cluster().await?.brokers;
        let nodes = Vec::from_iter(
            brokers
                .iter()
                .filter(|it| !it.is_fenced)
                .map(|it| it.broker.id),
        );
        let mut nodes = nodes.into_iter().cycle().peekable();
        let (began_at, mut changed_at) = (Instant::now(), Instant::now());
        let (mut since_ms, mut shown, mut countdown) = (None, RoundProgress::default(), None);
        loop {
            let node = *nodes
                .peek()
                .ok_or_else(|| CommandError::failed("no broker is in service"))?;
            let round: RequestedRound =
                match send_command(&client, node, &StoreCommand::BackUp { since_ms }).await {
                    Ok(round) => round,
                    // The request has been accepted before, so a broker or the controller is being replaced.
                    Err(CommandError::Failed(error)) if since_ms.is_some() => {
                        nodes.next();
                        let progress = RoundProgress {
                            error: Some(error),
                            ..shown.clone()
                        };
                        RequestedRound {
                            since_ms: since_ms.unwrap_or(0),
                            is_complete: false,
                            partitions: 1,
                            progress,
                        }
                    }
                    Err(error) => return Err(error),
                };
            if round.partitions == 0 {
                return Err(CommandError::failed(
                    "no topic is backed up: set ottla.remote.backup=true on a topic, or on all of them \
                     with `ottla config alter broker --default --set ottla.remote.backup=true`",
                ));
            } else if round.is_complete {
                drop(countdown);
                message!("backed up {}", counted(round.partitions, "partition"));
                return Ok(());
            }
            let progress = round.progress;
            if progress.partitions > 0 {
                let shows = countdown.get_or_insert_with(|| {
                    Countdown::start("backing up", progress.partitions as u64)
                });
                shows.set(progress.partitions.saturating_sub(progress.remaining) as u64);
            }
            if began_at.elapsed() >= self.timeout {
                return Err(CommandError::Failed(escaped(&format!(
                    "the backup is not complete: {}",
                    obstacle(&progress)
                ))));
            } else if progress != shown {
                (shown, changed_at) = (progress, Instant::now());
            } else if changed_at.elapsed() >= SILENCE_MAX {
                message!("still waiting: {}", escaped(&obstacle(&progress)));
                changed_at = Instant::now() + 5 * SILENCE_MAX;
            }
            since_ms = Some(round.since_ms);
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn obstacle(progress: &RoundProgress) -> String {
    match &progress.error {
        Some(error) => error.clone(),
        None if progress.delaying.is_empty() => {
            "the controller has not begun the round yet".to_owned()
        }
        None => format!(
            "these partitions are still being uploaded, or have an open transaction, no leader or an error that \
             `ottla cluster health` shows: {}",
            some_of(&progress.delaying)
        ),
    }
}
