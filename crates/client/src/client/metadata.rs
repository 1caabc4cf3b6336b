//! The cached cluster metadata and its refresh.
//!
//! Every refresh replaces the view as a whole; readers hold an `Arc` of the view that they have read. Refreshes of
//! several callers may overlap: each response is applied to the view that is current when it arrives.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::{ErrorCode, NodeId};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::Client;
use crate::cluster::{ClusterView, LeaderHint, TopicErrors, TopicMetadata};
use crate::error::ClientError;
use crate::wire::messages::metadata_request::MetadataRequestTopic;
use crate::wire::messages::{MetadataRequest, TopicName};
use crate::wire::str_bytes;

/// What to do if a requested topic does not exist.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum IfMissing {
    /// The broker creates it, if its configuration allows that.
    Create,
    Fail,
}

/// The view, and when each topic in it was last refreshed.
pub(super) struct ViewCache {
    state: Mutex<CacheState>,
}

struct CacheState {
    view: Arc<ClusterView>,
    asked: BTreeMap<Arc<str>, Instant>,
}

impl ViewCache {
    pub(super) fn new(view: ClusterView) -> ViewCache {
        let (view, asked) = (Arc::new(view), BTreeMap::new());
        ViewCache {
            state: Mutex::new(CacheState { view, asked }),
        }
    }

    pub(super) fn view(&self) -> Arc<ClusterView> {
        self.state.lock().view.clone()
    }

    fn topic(&self, name: &str, age_max: Duration) -> Option<Arc<TopicMetadata>> {
        let state = self.state.lock();
        let asked = state.asked.get(name)?;
        if asked.elapsed() > age_max {
            return None;
        }
        state.view.topics.get(name).cloned()
    }
}

impl Client {
    /// The metadata as last received.
    pub fn view(&self) -> Arc<ClusterView> {
        self.cache().view()
    }

    /// A topic, from the cache if it is fresh enough. A topic that is unknown to the brokers is requested again for
    /// up to `topic_wait`, because a broker that is creating it, or has just learned of it, needs a moment.
    pub async fn topic(
        &self,
        name: &str,
        if_missing: IfMissing,
    ) -> Result<Arc<TopicMetadata>, ClientError> {
        let config = self.config();
        if let Some(topic) = self.cache().topic(name, config.metadata_age_max) {
            return Ok(topic);
        }
        self.retry_within(config.topic_wait, ClientError::is_retriable, |_| async {
            let errors = self.refresh_metadata(&[name], if_missing).await?;
            if let Some(&code) = errors.0.get(name) {
                return Err(ClientError::rejected(format!("topic {name}"), code, None));
            }
            let topic = self.view().topics.get(name).cloned();
            topic.ok_or_else(|| ClientError::Incomplete {
                api: "Metadata",
                subject: format!("topic {name}"),
            })
        })
        .await
    }

    /// Requests metadata of these topics from any broker, once; without topics only the list of brokers is
    /// refreshed.
    pub(crate) async fn refresh_metadata(
        &self,
        topics: &[&str],
        if_missing: IfMissing,
    ) -> Result<TopicErrors, ClientError> {
        self.refresh_metadata_at(None, topics, if_missing).await
    }

    /// The same, from this broker if one is given.
    pub(crate) async fn refresh_metadata_at(
        &self,
        broker: Option<NodeId>,
        topics: &[&str],
        if_missing: IfMissing,
    ) -> Result<TopicErrors, ClientError> {
        let asked = topics.iter().map(|name| {
            MetadataRequestTopic::default().with_name(Some(TopicName(str_bytes(name))))
        });
        let asked: Vec<MetadataRequestTopic> = asked.collect();
        let build = |version| {
            MetadataRequest::default()
                .with_topics(Some(asked.clone()))
                // Before version 4 there is no such choice.
                .with_allow_auto_topic_creation(version < 4 || if_missing == IfMissing::Create)
        };
        let response = match broker {
            Some(broker) => self.send_to_node(broker, build).await?,
            None => self.send_to_any_node(build).await?,
        };
        check_top_level_error(response.error_code)?;
        self.check_cluster(response.cluster_id.as_deref())
            .map_err(|error| {
                let detail = error.to_string();
                ClientError::rejected("metadata", ErrorCode::InconsistentClusterId, Some(&detail))
            })?;
        let mut state = self.cache().state.lock();
        let (view, errors) = state.view.with_response(&response);
        for topic in view
            .topics
            .keys()
            .filter(|topic| topics.contains(&topic.as_ref()))
        {
            state.asked.insert(topic.clone(), Instant::now());
        }
        state.view = Arc::new(view);
        Ok(errors)
    }

    /// Returns a client with the same connections whose view has the current brokers and exactly these topics, and the errors
    /// of the topics that it lacks. Unlike in a refresh, leader epochs can go back.
    pub async fn with_current_topics(
        &self,
        topics: &[&str],
    ) -> Result<(Client, BTreeMap<Arc<str>, ErrorCode>), ClientError> {
        let client = self.with_view(ClusterView {
            cluster_id: self.view().cluster_id.clone(),
            brokers: self.view().brokers.clone(),
            ..ClusterView::default()
        });
        let errors = client.refresh_metadata(topics, IfMissing::Fail).await?;
        Ok((client, errors.0))
    }

    /// Refreshes topics that exist, once.
    pub(crate) async fn refresh_topics(
        &self,
        topics: &BTreeSet<Arc<str>>,
    ) -> Result<(), ClientError> {
        let names: Vec<&str> = topics.iter().map(Arc::as_ref).collect();
        self.refresh_metadata(&names, IfMissing::Fail)
            .await
            .map(drop)
    }

    /// Applies the leader that an error response named, if its epoch is newer.
    pub(crate) fn apply_leader_hint(&self, topic: &str, partition: i32, hint: &LeaderHint) {
        let mut state = self.cache().state.lock();
        if let Some(view) = state.view.with_leader_hint(topic, partition, hint) {
            state.view = Arc::new(view);
        }
    }
}

/// The error code of the whole response (from version 13 on).
fn check_top_level_error(error_code: i16) -> Result<(), ClientError> {
    match ErrorCode::from_code(error_code) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::rejected("metadata", code, None)),
    }
}
