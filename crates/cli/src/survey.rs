//! Surveys a whole cluster, for the commands that judge it.

use std::time::Duration;

use clap::Args;
use ottla_client::admin::DescribedBroker;
use ottla_client::health::{ClusterSurvey, Surveyor, Unanswered, ask};
use ottla_client::{Client, ClientConfig, ClientError};
use tokio::time::timeout;

use crate::connect::{ConnectArgs, open_client};
use crate::durations::parse_duration;
use crate::failure::CommandError;
use crate::layout::ClusterLayout;

#[derive(Args, Debug)]
pub(crate) struct SurveyArgs {
    /// How long to wait for each response
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    pub(crate) timeout: Duration,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl SurveyArgs {
    pub(crate) async fn take(&self) -> Result<(Client, ClusterSurvey), CommandError> {
        let client = timeout(self.timeout, self.connect.client_of_quickest()).await;
        let client = client.map_err(|_| {
            CommandError::Failed(format!(
                "no response within {} ms",
                self.timeout.as_millis()
            ))
        })??;
        let survey = self.take_from(&client).await?;
        // A broker that is cut off may have given some of the answers, and it knows less than one that has a controller.
        let knows_more = |it: &&DescribedBroker| {
            let network = survey.networks.get(&it.broker.id);
            !it.is_fenced && network.is_some_and(|it| it.has_controller)
        };
        // It may also have closed the connection before its own report, so those of the others count too.
        let lacks_leaders = survey.partitions().any(|(_, it)| it.leader.is_none());
        let mut networks = survey.networks.values();
        let is_cut_off =
            networks.any(|it| !it.has_controller || lacks_leaders && !it.broken.is_empty());
        if let Some(other) = survey
            .cluster
            .brokers
            .iter()
            .find(knows_more)
            .filter(|_| is_cut_off)
        {
            let config = ClientConfig {
                bootstrap: vec![other.broker.address.clone()],
                ..self.connect.settings()?
            };
            let client = open_client(config).await?;
            let survey = self.take_from(&client).await?;
            return Ok((client, survey));
        }
        Ok((client, survey))
    }

    pub(crate) async fn take_from(&self, client: &Client) -> Result<ClusterSurvey, CommandError> {
        let survey = self.with(client).take(None).await;
        survey.map_err(|error| CommandError::Failed(error.reason().to_owned()))
    }

    pub(crate) async fn ask<T>(
        &self,
        question: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, Unanswered> {
        ask(self.timeout, question).await
    }

    pub(crate) fn with<'a>(&self, client: &'a Client) -> Surveyor<'a> {
        Surveyor {
            client,
            wait_max: self.timeout,
            may_describe_cluster: true,
        }
    }
}

/// For plans with brokers that have failed. It leaves out the moves in progress.
pub(crate) fn layout_of(survey: &ClusterSurvey) -> ClusterLayout {
    let log_dirs = survey
        .log_dirs
        .keys()
        .map(|it| (*it, survey.log_dirs_of(*it).to_vec()));
    ClusterLayout {
        brokers: survey.cluster.brokers.clone(),
        topics: survey.topics.clone(),
        moves: Vec::new(),
        log_dirs: log_dirs.collect(),
        leaving: survey.down(),
        replicas_max: [].into(),
    }
}
