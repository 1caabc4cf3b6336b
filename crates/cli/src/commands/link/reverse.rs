//! `ottla link switchover` and `ottla link rejoin`, which make a former source follow the other side.

use clap::Args;
use ottla_links::operator::{ChangeOptions, Switchover};

use super::handle::{ChangeArgs, LinkArgs, SourceArgs};
use super::promote::{check_dry_run, named, show_jobs};
use crate::confirm::ConfirmArgs;
use crate::escape::escaped;
use crate::failure::CommandError;

/// Swap the roles of two Ottla clusters without losing a record
///
/// The source needs a link to this cluster, created with --primary. This command closes the source's standby listeners, aborts
/// its open transactions, makes its topics mirrors, waits until all records are here, and promotes the mirrors here. Jobs
/// stop in the source and continue here. If the clusters differ, it names the differences and fails. It needs the ALTER
/// permission on both clusters. If it is interrupted, neither side is writable until you repeat it.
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
            let differences = switchover.differences().await?;
            let mirrors = switchover.link.mirrors(&options.topics)?;
            check_dry_run(&differences, &options)?;
            message!("would switch over {}", named(&mirrors));
            return Ok(());
        }
        if switchover.link.now.settings.is_primary && switchover.link.now.mirrors().next().is_none()
        {
            message!(
                "nothing was changed, because this cluster is already the primary: to swap the roles, run the command against the other cluster"
            );
            return Ok(());
        }
        let (mirrors, pause) = Box::pin(switchover.run()).await.inspect_err(|_| {
            if switchover.has_closed_source() {
                message!("warning: neither cluster accepts writes now: repeat this command, or run it against the other cluster to go back");
            }
        })?;
        message!(
            "switched over {} in {:.1} s",
            named(&mirrors),
            pause.as_secs_f64()
        );
        show_jobs(&switchover.link, &mirrors).await;
        Ok(())
    }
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
