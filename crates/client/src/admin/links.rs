//! Listing, describing and changing Ottla's links. All of it is done with configs.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use ottla_protocol::extensions::links::{
    LINK_RESOURCE, LinkReport, LinkSettings, LinkedTopicStatus, MirrorState, MirrorStatus,
    PARTITION_STATUS_PREFIX, REPORT, SCHEMAS_TAG, SWITCHOVER_STATUS, SwitchoverStatus,
    TOPIC_STATUS_PREFIX,
};
use ottla_protocol::messages::incremental_alter_configs_request::AlterConfigsResource;
use ottla_protocol::messages::{
    DescribeClusterRequest, IncrementalAlterConfigsRequest, ListConfigResourcesRequest,
};
use ottla_protocol::{ErrorCode, TopicId};
use tokio::time::timeout;

use super::authorization::check;
use super::{Admin, AlterConfigOp, ConfigEntry, ConfigResource};
use crate::error::ClientError;
use crate::wire::str_bytes;

/// A broker that is down must not hide the other partitions.
const STATUS_WAIT_MAX: Duration = Duration::from_secs(2);
const TOPIC_RESOURCE: i8 = 2;
const TOPICS_AT_ONCE_MAX: usize = 1000;

#[derive(Clone)]
pub struct LinkDescription {
    pub name: String,
    /// Secrets have no value.
    pub configs: BTreeMap<String, Option<String>>,
    /// Without secrets.
    pub settings: LinkSettings,
    /// `None` before the first round, while the link is paused, and if the controller does not respond.
    pub report: Option<LinkReport>,
    /// Its mirrors and former mirrors, by name.
    pub topics: BTreeMap<String, LinkedTopic>,
    /// It is as old as the settings and the list of topics. `None` if a broker runs an older release.
    pub switchover: Option<SwitchoverStatus>,
}

#[derive(Clone, Debug, Default)]
pub struct LinkedTopic {
    pub is_mirror: bool,
    pub partitions: Vec<MirrorStatus>,
    /// The ID of the topic that it copies or has copied.
    pub source_id: Option<TopicId>,
}

impl LinkedTopic {
    /// The state of the partition that needs the most attention.
    pub fn state(&self) -> MirrorState {
        self.partitions
            .iter()
            .map(|it| it.state)
            .max()
            .unwrap_or_default()
    }

    pub fn needs_rejoin(&self) -> bool {
        self.partitions.iter().any(MirrorStatus::needs_rejoin)
    }

    /// It is `None` if the lag of a partition is unknown.
    pub fn lag(&self) -> Option<u64> {
        self.partitions
            .iter()
            .try_fold(0_u64, |sum, it| Some(sum.saturating_add(it.lag()?)))
    }

    pub fn lag_ms(&self) -> Option<i64> {
        self.partitions
            .iter()
            .try_fold(0, |most, it| Some(it.lag_ms?.max(most)))
    }
}

impl LinkDescription {
    pub fn mirrors(&self) -> impl Iterator<Item = (&String, &LinkedTopic)> {
        self.topics.iter().filter(|it| it.1.is_mirror)
    }

    /// Whether a switchover has closed the primary and has not ended. The report alone can be a few seconds old.
    pub fn is_switching_over(&self) -> bool {
        self.switchover.as_ref().is_some_and(|it| it.part.is_some())
            && self
                .report
                .as_ref()
                .is_some_and(|it| it.has_unfinished_switchover)
    }

    /// The state that needs the most attention.
    pub fn state(&self) -> MirrorState {
        let own = match &self.report {
            _ if self.settings.is_paused => MirrorState::Paused,
            _ if self.settings.is_primary => MirrorState::Promoted,
            Some(report) if report.source_error.is_some() => MirrorState::Waiting,
            Some(_) => MirrorState::Following,
            None => MirrorState::Starting,
        };
        self.topics
            .values()
            .map(LinkedTopic::state)
            .fold(own, MirrorState::max)
    }

    /// It is `None` if a lag is unknown, or nothing is copied.
    pub fn lag(&self) -> Option<u64> {
        self.mirrors()
            .map(|it| it.1.lag())
            .reduce(|sum, it| Some(sum?.saturating_add(it?)))
            .flatten()
    }

    pub fn lag_ms(&self) -> Option<i64> {
        self.mirrors()
            .map(|it| it.1.lag_ms())
            .reduce(|most, it| Some(most?.max(it?)))
            .flatten()
    }

    /// Each reason for which partitions wait or have stopped, with their names.
    pub fn reasons(&self) -> BTreeMap<&str, Vec<String>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for (name, topic) in &self.topics {
            for (number, reason) in topic
                .partitions
                .iter()
                .enumerate()
                .filter_map(|it| Some((it.0, it.1.reason.as_deref()?)))
            {
                all.entry(reason)
                    .or_default()
                    .push(format!("{name}-{number}"));
            }
        }
        all
    }

    fn new(name: &str, entries: &[ConfigEntry]) -> Option<LinkDescription> {
        let configs = BTreeMap::from_iter(
            entries
                .iter()
                .filter(|it| !it.is_read_only)
                .map(|it| (it.name.clone(), it.value.clone())),
        );
        let shown = configs
            .iter()
            .filter_map(|(name, value)| Some((name.clone(), value.clone()?)));
        let leaderless = MirrorStatus {
            state: MirrorState::Waiting,
            reason: Some("it has no leader in this cluster".to_owned()),
            ..MirrorStatus::default()
        };
        let topic = |it: &ConfigEntry| {
            let name = it.name.strip_prefix(TOPIC_STATUS_PREFIX)?.to_owned();
            let LinkedTopicStatus {
                is_mirror,
                partitions,
                source_id,
            } = serde_json::from_str(it.value.as_deref()?).ok()?;
            Some((
                name,
                LinkedTopic {
                    is_mirror,
                    source_id: source_id.and_then(|it| it.parse().ok()),
                    partitions: vec![leaderless.clone(); partitions.min(1 << 20)],
                },
            ))
        };
        Some(LinkDescription {
            name: name.to_owned(),
            settings: LinkSettings::parse(&shown.collect()).ok()?,
            configs,
            report: None,
            topics: entries.iter().filter_map(topic).collect(),
            switchover: entries
                .iter()
                .find(|it| it.name == SWITCHOVER_STATUS)
                .and_then(|it| serde_json::from_str(it.value.as_deref()?).ok()),
        })
    }

    fn add_status(&mut self, entry: &ConfigEntry) -> Option<()> {
        let json = entry.value.as_deref()?;
        if entry.name == REPORT {
            self.report = Some(serde_json::from_str(json).ok()?);
            return Some(());
        }
        let (topic, number) = entry
            .name
            .strip_prefix(PARTITION_STATUS_PREFIX)?
            .rsplit_once('-')?;
        *self
            .topics
            .get_mut(topic)?
            .partitions
            .get_mut(number.parse::<usize>().ok()?)? = serde_json::from_str(json).ok()?;
        Some(())
    }
}

impl Admin<'_> {
    /// The names of all links. A cluster that does not support links fails with UNSUPPORTED_VERSION.
    pub async fn list_links(&self) -> Result<Vec<String>, ClientError> {
        self.list_names(LINK_RESOURCE, "the list of links").await
    }

    /// The names of all topics, including those that this client may not describe.
    pub async fn list_topic_names(&self) -> Result<Vec<String>, ClientError> {
        self.list_names(TOPIC_RESOURCE, "the names of all topics")
            .await
    }

    async fn list_names(&self, kind: i8, subject: &str) -> Result<Vec<String>, ClientError> {
        let build = |_| ListConfigResourcesRequest::default().with_resource_types(vec![kind]);
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            check(
                subject,
                response.error_code,
                None,
                "DESCRIBE_CONFIGS on the cluster",
            )?;
            Ok(response
                .config_resources
                .iter()
                .map(|it| it.resource_name.to_string())
                .collect())
        };
        self.client.retry(attempt).await
    }

    /// Asks one broker, so the result has no report and no status of partitions. Returns `None` if the link does not exist.
    pub async fn link_settings(&self, name: &str) -> Result<Option<LinkDescription>, ClientError> {
        let resource = ConfigResource::Link(name.to_owned());
        let entries = self.describe_configs(&resource, false).await?;
        Ok(LinkDescription::new(name, &entries))
    }

    /// Asks all brokers. Returns `None` if the link does not exist.
    pub async fn describe_link(&self, name: &str) -> Result<Option<LinkDescription>, ClientError> {
        let resource = ConfigResource::Link(name.to_owned());
        let Some(mut link) = self.link_settings(name).await? else {
            return Ok(None);
        };
        let view = self.client.view();
        let asked = Vec::from_iter(view.brokers.keys().map(|it| {
            timeout(
                STATUS_WAIT_MAX,
                self.describe_configs_on(Some(*it), &resource, false),
            )
        }));
        for entry in join_all(asked)
            .await
            .into_iter()
            .flatten()
            .flatten()
            .flatten()
        {
            link.add_status(&entry);
        }
        Ok(Some(link))
    }

    /// The JSON in [`SCHEMAS_TAG`], or `None` if the cluster does not offer it.
    pub async fn schemas_for_link(
        &self,
        known: Option<u64>,
    ) -> Result<Option<bytes::Bytes>, ClientError> {
        let known = serde_json::Value::from(known).to_string();
        let request =
            &DescribeClusterRequest::default().with_unknown_tagged_field(SCHEMAS_TAG, known.into());
        let attempt = |_| async move {
            let mut response = self.client.send_to_any_node(|_| request.clone()).await?;
            check(
                "the schemas",
                response.error_code,
                None,
                "READ on all subjects",
            )?;
            Ok(response.unknown_tagged_fields.remove(&SCHEMAS_TAG))
        };
        match self.client.retry(attempt).await {
            Err(error) if error.is_unsupported() => Ok(None),
            json => json,
        }
    }

    /// Changes the configs of many topics in few requests. Returns the errors of individual topics.
    pub async fn alter_topic_configs(
        &self,
        topics: &[(String, Vec<AlterConfigOp>)],
    ) -> Result<Vec<ClientError>, ClientError> {
        let mut errors = Vec::new();
        for some in topics.chunks(TOPICS_AT_ONCE_MAX) {
            let resources = some.iter().map(|(name, changes)| {
                AlterConfigsResource::default()
                    .with_resource_type(TOPIC_RESOURCE)
                    .with_resource_name(str_bytes(name))
                    .with_configs(changes.iter().map(AlterConfigOp::alterable).collect())
            });
            let request =
                &IncrementalAlterConfigsRequest::default().with_resources(resources.collect());
            let attempt = |_| async move {
                let responses = self
                    .client
                    .send_to_any_node(|_| request.clone())
                    .await?
                    .responses;
                let failed = responses
                    .iter()
                    .filter(|it| it.error_code != ErrorCode::None.code())
                    .map(|it| {
                        ClientError::rejected(
                            format!("topic {}", it.resource_name),
                            ErrorCode::from_code(it.error_code),
                            it.error_message.as_deref(),
                        )
                    });
                let failed = Vec::from_iter(failed);
                let is_transient = |it: &&ClientError| {
                    it.is_retriable() && it.code() != Some(ErrorCode::UnknownTopicOrPartition)
                };
                failed
                    .iter()
                    .find(is_transient)
                    .cloned()
                    .map_or(Ok(failed), Err)
            };
            errors.extend(self.client.retry(attempt).await?);
        }
        Ok(errors)
    }
}
