//! `ottla cluster rebalance-leaders`.

use clap::Args;
use serde_json::json;

use ottla_client::health::checks::is_displaced;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;

/// Elect the preferred leader of each partition
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster rebalance-leaders")]
pub(crate) struct RebalanceLeadersArgs {
    /// Only count the partitions whose preferred leader could take over
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl RebalanceLeadersArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let (elected, failures) = if self.dry_run {
            let topics = client.admin().list_topics().await?;
            let partitions = topics.iter().flat_map(|topic| &topic.partitions);
            (partitions.filter(|it| is_displaced(it)).count(), Vec::new())
        } else {
            client.admin().elect_preferred_leaders().await?
        };
        let mut output = Output::new();
        if self.json {
            output.json(&json!({"elected": elected, "failed": failures.len()}))?
        } else if self.dry_run {
            message!("partitions that would get a new leader: {elected}")
        } else {
            message!("partitions with a new leader: {elected}")
        }
        output.finish()?;
        report_each(failures.into_iter().map(Err::<(), _>), |()| Ok(()))
    }
}
