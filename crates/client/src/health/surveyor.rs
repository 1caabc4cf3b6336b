//! Asks a cluster about its state.
//!
//! A cluster in trouble does not answer everything. So each question has a time limit, and only the brokers and the
//! topics are required.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all, join3, join5};
use ottla_protocol::extensions::network_report::NetworkReport;
use ottla_protocol::{ErrorCode, NodeId};
use tokio::time::timeout;

use super::findings::CheckFinding;
use super::findings::FindingSeverity::Note;
use super::survey::{ClusterSurvey, TopicLimits, Unanswered};
use super::{UNCHECKED, job_checks, link_checks};
use crate::admin::{ClusterDescription, ConfigEntry, ConfigResource, Job};
use crate::cluster::{ClusterView, TopicMetadata};
use crate::{Client, ClientError, TopicPartition};

/// Most fenced brokers are not running, so they get little time to respond.
const FENCED_WAIT_MAX: Duration = Duration::from_secs(1);

pub struct Surveyor<'a> {
    pub client: &'a Client,
    /// For each response.
    pub wait_max: Duration,
    /// If it is false, nothing is asked that needs a permission on the cluster.
    pub may_describe_cluster: bool,
}

impl Surveyor<'_> {
    /// A caller that already knows which topics are in trouble can give only those, so that the survey of a large cluster is cheap.
    pub async fn take(
        &self,
        only: Option<Vec<Arc<TopicMetadata>>>,
    ) -> Result<ClusterSurvey, Unanswered> {
        let admin = self.client.admin();
        let cluster = self.ask(admin.describe_cluster()).await?;
        let chosen = only.as_deref().map(partitions_of);
        let topics = match only {
            Some(topics) => topics,
            None => self.ask(admin.list_topics()).await?,
        };
        // Before anything that may wait: a broker answers the requests of a connection in order.
        let limits = self.limits(&topics).await;
        let serving = Vec::from_iter(
            cluster
                .brokers
                .iter()
                .filter(|it| !it.is_fenced)
                .map(|it| it.broker.id),
        );
        let chosen = &chosen;
        let log_dirs = join_all(serving.into_iter().map(|node| async move {
            let described = match chosen {
                Some(partitions) => {
                    self.ask_cluster(admin.describe_log_dirs_of(node, partitions))
                        .await
                }
                None => self.ask_cluster(admin.describe_log_dirs(node)).await,
            };
            (node, described)
        }));
        let log_dirs = BTreeMap::from_iter(log_dirs.await);
        let responding = &Vec::from_iter(log_dirs.iter().filter(|it| it.1.is_ok()).map(|it| *it.0));
        let (stores, delays, backlogs, recoveries, networks) = join5(
            self.reports(responding, |node| admin.describe_store(node)),
            self.reports(responding, |node| admin.describe_delays(node)),
            self.reports(responding, |node| admin.describe_backlog(node)),
            self.reports(responding, |node| admin.describe_recovery(node)),
            self.networks(&cluster, responding),
        )
        .await;
        let (quorum, placement, reassigning) = join3(
            self.ask_cluster(admin.describe_quorum()),
            self.ask_cluster(admin.describe_placement()),
            self.ask_cluster(admin.list_reassignments()),
        )
        .await;
        let reassigning = reassigning.unwrap_or_default().into_iter();
        Ok(ClusterSurvey {
            cluster,
            topics,
            limits,
            quorum,
            log_dirs,
            stores,
            backlogs: backlogs.into_values().collect(),
            delays,
            networks,
            recoveries,
            placement: placement.ok().flatten().unwrap_or_default(),
            reassigning: reassigning
                .map(|it| TopicPartition::new(it.topic, it.partition))
                .collect(),
        })
    }

    /// All that is wrong with the surveyed cluster, with these jobs and with the links.
    pub async fn findings(
        &self,
        survey: &ClusterSurvey,
        jobs: impl Future<Output = Result<Vec<Job>, ClientError>>,
    ) -> Vec<CheckFinding> {
        let mut found = super::checks::check(survey);
        // A broker that does not respond would delay the result again.
        if survey.log_dirs.values().any(|it| {
            matches!(
                it,
                Err(Unanswered::Failed(_) | Unanswered::Unauthenticated(_))
            )
        }) {
            return found;
        }
        let of_jobs = async {
            let described = self.client.admin().describe_jobs(jobs.await?).await;
            Ok(job_checks::check(described.into_iter().flatten()))
        };
        let of_links = async {
            if self.may_describe_cluster {
                link_checks::ask(self.client).await
            } else {
                Ok(Vec::new())
            }
        };
        let (of_jobs, of_links) = join(
            timeout(self.wait_max, of_jobs),
            timeout(self.wait_max, of_links),
        )
        .await;
        for (part, checked) in [("jobs", of_jobs), ("links", of_links)] {
            match checked {
                // Other clusters have neither, and the user may lack the permission to see them.
                Ok(checked) => found.extend(checked.unwrap_or_default()),
                Err(_) => found.push(Note.finding(
                    UNCHECKED,
                    format!(
                        "the {part} could not be checked ({})",
                        silence(self.wait_max)
                    ),
                    "run `ottla cluster health` with a longer --timeout",
                )),
            }
        }
        found
    }

    /// The reports of those brokers that have one.
    async fn reports<T, F>(
        &self,
        nodes: &[NodeId],
        describe: impl Fn(NodeId) -> F,
    ) -> BTreeMap<NodeId, T>
    where
        F: Future<Output = Result<Option<T>, ClientError>>,
    {
        let asked = Vec::from_iter(nodes.iter().map(|node| self.ask(describe(*node))));
        let responses = join_all(asked).await;
        nodes
            .iter()
            .zip(responses)
            .filter_map(|(node, it)| Some((*node, it.ok()??)))
            .collect()
    }

    async fn networks(
        &self,
        cluster: &ClusterDescription,
        responding: &[NodeId],
    ) -> BTreeMap<NodeId, NetworkReport> {
        let mut view = ClusterView::clone(&self.client.view());
        view.brokers.extend(
            cluster
                .brokers
                .iter()
                .map(|it| (it.broker.id, it.broker.clone())),
        );
        let with_fenced = self.client.with_view(view);
        let admin = with_fenced.admin();
        // A fenced broker may be running, but cut off from the others.
        let fenced = Vec::from_iter(
            cluster
                .brokers
                .iter()
                .filter(|it| it.is_fenced && self.may_describe_cluster)
                .map(|it| it.broker.id),
        );
        let impatient = Surveyor {
            wait_max: FENCED_WAIT_MAX,
            ..*self
        };
        let (mut reports, of_fenced) = join(
            self.reports(responding, |node| admin.describe_network(node)),
            impatient.reports(&fenced, |node| admin.describe_network(node)),
        )
        .await;
        reports.extend(of_fenced);
        reports
    }

    async fn limits(&self, topics: &[Arc<TopicMetadata>]) -> BTreeMap<Arc<str>, TopicLimits> {
        let resources = Vec::from_iter(
            topics
                .iter()
                .map(|it| ConfigResource::Topic(it.name.to_string())),
        );
        let (mut names, mut limits) = (topics.iter(), BTreeMap::new());
        let visit = |_: &ConfigResource, entries: Result<Vec<ConfigEntry>, ClientError>| {
            if let (Some(topic), Ok(entries)) = (names.next(), entries) {
                limits.insert(topic.name.clone(), TopicLimits::new(&entries));
            }
        };
        let admin = self.client.admin();
        // What has come until then is used.
        let _ = timeout(
            self.wait_max,
            admin.describe_each_configs(&resources, visit),
        )
        .await;
        limits
    }

    async fn ask_cluster<T>(
        &self,
        question: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, Unanswered> {
        if self.may_describe_cluster {
            self.ask(question).await
        } else {
            Err(Unanswered::Rejected(
                "DESCRIBE on the cluster is required".to_owned(),
            ))
        }
    }

    async fn ask<T>(
        &self,
        question: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, Unanswered> {
        ask(self.wait_max, question).await
    }
}

pub async fn ask<T>(
    wait_max: Duration,
    question: impl Future<Output = Result<T, ClientError>>,
) -> Result<T, Unanswered> {
    match timeout(wait_max, question).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(error)) if is_rejection(&error) => Err(Unanswered::Rejected(error.to_string())),
        Ok(Err(error)) if error.is_authentication() => {
            Err(Unanswered::Unauthenticated(error.to_string()))
        }
        Ok(Err(error)) => Err(Unanswered::Failed(error.to_string())),
        Err(_) => Err(Unanswered::Failed(silence(wait_max))),
    }
}

fn silence(wait_max: Duration) -> String {
    format!("no response within {} ms", wait_max.as_millis())
}

fn is_rejection(error: &ClientError) -> bool {
    error.is_unsupported() || error.code() == Some(ErrorCode::ClusterAuthorizationFailed)
}

fn partitions_of(topics: &[Arc<TopicMetadata>]) -> BTreeSet<TopicPartition> {
    let all = topics.iter().flat_map(|topic| {
        (0..)
            .take(topic.partitions.len())
            .map(|number| TopicPartition::new(topic.name.clone(), number))
    });
    all.collect()
}
