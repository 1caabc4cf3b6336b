//! Listing and describing topics.

use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::SET_ASIDE_TAG;
use ottla_protocol::messages::MetadataRequest;

use super::Admin;
use crate::client::IfMissing;
use crate::cluster::{ClusterView, TopicMetadata};
use crate::error::ClientError;

impl Admin<'_> {
    /// Lists all topics, sorted by name, from fresh metadata. It includes those that a link has set aside.
    pub async fn list_topics(&self) -> Result<Vec<Arc<TopicMetadata>>, ClientError> {
        let build = |version| {
            MetadataRequest::default()
                .with_topics(None)
                .with_allow_auto_topic_creation(version < 4)
                .with_unknown_tagged_field(SET_ASIDE_TAG, bytes::Bytes::new())
        };
        let response = self
            .client
            .retry(|_| self.client.send_to_any_node(build))
            .await?;
        if let code @ 1.. = response.error_code {
            return Err(ClientError::rejected(
                "metadata",
                ErrorCode::from_code(code),
                None,
            ));
        }
        // Applied to an empty view, so that no cached topic is returned.
        let (view, _) = ClusterView::default().with_response(&response);
        Ok(view.topics.into_values().collect())
    }

    /// Describes one topic from fresh metadata. Does not wait for a topic that does not exist.
    pub async fn describe_topic(&self, name: &str) -> Result<Arc<TopicMetadata>, ClientError> {
        let may_retry = |error: &ClientError| {
            error.is_retriable() && error.code() != Some(ErrorCode::UnknownTopicOrPartition)
        };
        let call_timeout = self.client.config().call_timeout;
        let attempt = |_| async move {
            let errors = self
                .client
                .refresh_metadata(&[name], IfMissing::Fail)
                .await?;
            if let Some(&code) = errors.0.get(name) {
                return Err(ClientError::rejected(format!("topic {name}"), code, None));
            }
            let view = self.client.view();
            view.topics
                .get(name)
                .cloned()
                .ok_or_else(|| ClientError::Incomplete {
                    api: "Metadata",
                    subject: format!("topic {name}"),
                })
        };
        self.client
            .retry_within(call_timeout, may_retry, attempt)
            .await
    }
}
