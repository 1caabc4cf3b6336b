//! `ottla link switchover` and `ottla link rejoin`, which make a former source follow the other side.

use clap::Args;
use ottla_links::operator::{ChangeOptions, Switchover};
use ottla_protocol::extensions::links::SwitchoverStep;

use super::handle::{ChangeArgs, LinkArgs, SourceArgs};
use super::promote::{check_dry_run, named, show_jobs};
use crate::confirm::ConfirmArgs;
use crate::escape::escaped;
use crate::failure::CommandError;

/// Swap the roles of two Ottla clusters without losing a record
///
/// The source needs a link to this cluster, created with --primary. This command compares the clusters, and lets this one catch
/// up while the source still accepts writes. It then makes the source read-only, aborts its open transactions, copies the last
/// records, and promotes the mirrors here. Jobs stop in the source and continue here. If a step before the promotion fails, the
/// source accepts writes again. If the command is killed, run it again against the cluster that is to be the primary. It needs the
/// ALTER permission on both clusters.
#[derive(Args, Debug)]
pub(crate) struct SwitchoverArgs {
    #[command(flatten)]
    source: SourceArgs,

    #[command(flatten)]
    change: ChangeArgs,

    /// Switch over even if the clusters differ
    #[arg(long)]
    accept_differences: bool,

    #[command(flatten)]
    link: LinkArgs,
}

/// After a failover, make the former source follow the other cluster
///
/// Records that the other cluster lacks are moved to the topic TOPIC.unsent. The topic keeps its configs and its other records,
/// and copies only the difference. The same is done with any other mirror that has stopped. No record is deleted.
#[derive(Args, Debug)]
pub(crate) struct RejoinArgs {
    #[command(flatten)]
    change: ChangeArgs,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    link: LinkArgs,
}

impl SwitchoverArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let link = self.link.open(self.change.timeout).await?;
        let options = ChangeOptions {
            accepts_differences: self.accept_differences,
            ..self.change.options()
        };
        let source = self.source.connect(&link.now).await?;
        let mut switchover = Switchover::new(link, source, options.clone()).await?;
        if self.change.dry_run {
            return Box::pin(show_plan(switchover, &options)).await;
        }
        let Some(done) = Box::pin(switchover.run()).await? else {
            message!(
                "this cluster is already the primary: to swap the roles, run the command against the other cluster"
            );
            return Ok(());
        };
        message!(
            "switched over {} in {:.1} s",
            named(&done.topics),
            done.pause.as_secs_f64()
        );
        show_jobs(&switchover.link, &done.topics).await;
        Ok(())
    }
}

async fn show_plan(
    mut switchover: Switchover,
    options: &ChangeOptions,
) -> Result<(), CommandError> {
    if let Some(part) = switchover.unfinished() {
        let action = match part.step {
            SwitchoverStep::Promoting => "complete",
            SwitchoverStep::Waiting | SwitchoverStep::Closing => "undo",
        };
        message!("would {action} an unfinished switchover, and then make this cluster the primary");
        return Ok(());
    }
    let differences = switchover.differences().await?;
    let mirrors = switchover.link.mirrors(&options.topics)?;
    check_dry_run(&differences, options)?;
    if let Some(left) = switchover.link.time_left().await? {
        message!("would first catch up while the primary accepts writes; time left: {left}");
    }
    message!("would switch over {}", named(&mirrors));
    message!(
        "writes would pause for about {} s",
        switchover.expected_pause().as_secs()
    );
    Ok(())
}

impl RejoinArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (mut link, patterns) = (
            self.link.open(self.change.timeout).await?,
            &self.change.topic,
        );
        let obstacles = Box::pin(link.plan_rejoin(patterns, !self.change.dry_run)).await?;
        if self.change.dry_run {
            for difference in link
                .now
                .report
                .iter()
                .flat_map(|it| &it.differences)
                .filter(|it| it.concerns(patterns))
            {
                message!("note: {}", escaped(&difference.text));
            }
            message!("would set aside records of {}", named(&obstacles));
            return Ok(());
        }
        if !obstacles.is_empty() {
            let question = format!(
                "set aside the records that the source lacks in {}",
                named(&obstacles)
            );
            self.confirm.ask_on_cluster(&link.client, &question)?;
        }
        message!(
            "rejoined {}",
            named(&Box::pin(link.rejoin(patterns)).await?)
        );
        Ok(())
    }
}
