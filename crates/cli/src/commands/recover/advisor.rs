//! `ottla recover` without a subcommand. It gathers the facts for the [`advice`](super::advice), and changes nothing.

use clap::Args;
use ottla_client::Client;
use ottla_client::admin::ConfigResource;
use ottla_client::health::ClusterSurvey;
use ottla_client::health::link_checks;

use super::advice::{Advice, Incident};
use super::stuck::StuckRestore;
use crate::failure::CommandError;
use crate::output::Output;
use crate::survey::SurveyArgs;

#[derive(Args, Debug)]
pub(super) struct AdvisorArgs {
    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    survey: SurveyArgs,
}

impl AdvisorArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (advice, result) = match self.survey.take().await {
            Ok((client, survey)) => (self.examine(&client, survey).await.advice(), Ok(())),
            Err(CommandError::Failed(reason)) => (
                Advice::without_cluster(&reason),
                Err(CommandError::PartlyFailed),
            ),
            Err(other) => return Err(other),
        };
        let mut output = Output::new();
        if self.json {
            output.json(&advice)?;
        } else {
            output.lines(&advice.lines())?;
        }
        output.finish()?;
        result
    }

    async fn examine(&self, client: &Client, survey: ClusterSurvey) -> Incident {
        // A broker answers in order, and may still be busy with a request of the survey that needs a controller.
        let client = &client.with_own_connections();
        let admin = client.admin();
        let is_stuck = survey
            .stores
            .values()
            .flat_map(|it| it.restores.values())
            .any(|it| it.error.is_some());
        let stuck = async {
            let found = tokio::time::timeout(self.survey.timeout, StuckRestore::find(client));
            if is_stuck {
                found.await.ok()?.ok()
            } else {
                None
            }
        };
        let url = async {
            let broker = ConfigResource::Broker(*survey.stores.keys().next()?);
            let configs = self
                .survey
                .ask(admin.describe_configs(&broker, false))
                .await
                .ok()?;
            configs
                .into_iter()
                .find(|it| it.name == "ottla.remote.url")?
                .value
        };
        let (links, store_url, stuck) = tokio::join!(
            self.survey.ask(link_checks::describe_all(client)),
            url,
            stuck
        );
        let plans = match survey.recoveries.keys().next() {
            Some(node) => {
                self.survey
                    .ask(admin.plan_unclean_elections_on(*node))
                    .await
            }
            None => self.survey.ask(admin.plan_unclean_elections()).await,
        };
        Incident {
            plans: plans.map(Option::unwrap_or_default),
            stuck: stuck.unwrap_or_default(),
            links,
            store_url,
            survey,
        }
    }
}
