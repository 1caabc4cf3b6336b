//! `ottla topic grow`: asks the controller for one doubling, and follows its status.

use std::time::Duration;

use clap::Args;
use ottla_client::Client;
use ottla_protocol::extensions::growth::{GrowthState, GrowthStatus};
use serde_json::json;
use tokio::time::sleep;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;
use crate::topic_names::explained;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The request is withdrawn if the controller has not begun the doubling within this time.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Double the partitions of a topic, and keep the order of each key for active consumer groups
///
/// The new partitions take writes at once. Consumers can read them when all active groups have read the earlier records of the
/// keys that have moved. To have a topic grow by itself, set the topic config ottla.partitions.max.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic grow orders
  ottla topic grow orders --wait")]
pub(crate) struct GrowTopicArgs {
    /// The topic name
    #[arg(value_name = "TOPIC")]
    name: String,

    /// Wait until consumers can read the new partitions
    #[arg(long)]
    wait: bool,

    /// Print the result as a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl GrowTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let (admin, name) = (client.admin(), &self.name);
        let total = match admin.describe_topic(name).await {
            Ok(topic) => 2 * topic.partitions.len(),
            Err(error) => return Err(explained(&client, name, error).await.into()),
        };
        if let Some(status) = self.holding(&client).await? {
            return Err(CommandError::Failed(format!(
                "topic {name} is still {status}: try again when `ottla topic describe {name}` no longer shows that"
            )));
        }
        if let Some(reason) = admin.double_topic(name, total, START_TIMEOUT).await? {
            return Err(CommandError::Failed(format!(
                "topic {name} cannot grow, because {reason}"
            )));
        }
        if !self.json {
            message!("topic {name} now has {}", counted(total, "partition"));
        }
        if self.wait {
            self.await_release(&client).await?;
        }
        if self.json {
            let mut output = Output::new();
            output.json(&json!({"name": name, "partitions": total}))?;
            output.finish()?;
        }
        Ok(())
    }

    async fn holding(&self, client: &Client) -> Result<Option<GrowthStatus>, CommandError> {
        let status = client.admin().growth_status(&self.name).await?;
        Ok(status.filter(|it| it.state == GrowthState::Holding))
    }

    async fn await_release(&self, client: &Client) -> Result<(), CommandError> {
        let mut shown = None;
        loop {
            // The pause comes first, because the broker that is asked may not know of the hold yet.
            sleep(POLL_INTERVAL).await;
            let Some(status) = self.holding(client).await? else {
                break;
            };
            if status.reason.is_some() && shown.as_ref() != Some(&status) {
                message!("{status}");
                shown = Some(status);
            }
        }
        if !self.json {
            message!("consumers can read all partitions of topic {}", self.name);
        }
        Ok(())
    }
}
