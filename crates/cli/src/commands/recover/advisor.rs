//! `ottla recover` without a subcommand. It gathers the facts for the [`advice`](super::advice), and changes nothing.

use std::time::Duration;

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

const ELECTION_WAIT: Duration = Duration::from_secs(5);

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
        let mut incident = self.examine_cluster().await;
        // During an election, running brokers can seem to be lost.
        if incident.as_ref().is_ok_and(Incident::lacks_quorum) {
            message!(
                "the cluster has no controller; checking again in {} s",
                ELECTION_WAIT.as_secs()
            );
            tokio::time::sleep(ELECTION_WAIT).await;
            incident = self.examine_cluster().await;
        }
        let (advice, result) = match incident {
            Ok(incident) => (incident.advice(), Ok(())),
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

    async fn examine_cluster(&self) -> Result<Incident, CommandError> {
        let (client, survey) = self.survey.take().await?;
        Ok(self.examine(&client, survey).await)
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
