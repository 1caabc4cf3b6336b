//! The growth of topics, which only Ottla has.

use std::time::Duration;

use ottla_protocol::extensions::growth::{
    GROWTH_STATUS, GrowthState, GrowthStatus, REQUESTED_PARTITIONS,
};
use tokio::time::{Instant, sleep};

use super::{Admin, AlterConfigOp, ConfigResource};
use crate::error::ClientError;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

impl Admin<'_> {
    /// Returns `None` for a topic that has no config of growth.
    pub async fn growth_status(&self, topic: &str) -> Result<Option<GrowthStatus>, ClientError> {
        let resource = ConfigResource::Topic(topic.to_owned());
        let entries = self
            .describe_named_configs(None, &resource, Some(GROWTH_STATUS), false)
            .await?;
        let entry = entries.into_iter().find(|it| it.name == GROWTH_STATUS);
        Ok(entry.and_then(|it| serde_json::from_str(&it.value?).ok()))
    }

    /// The new partitions of a doubling that take writes but look empty. A user who may not describe the topic's configs
    /// learns of none.
    pub async fn held_partitions(&self, topic: &str) -> Result<Vec<i32>, ClientError> {
        match self.growth_status(topic).await {
            Err(error)
                if error.code() == Some(ottla_protocol::ErrorCode::TopicAuthorizationFailed) =>
            {
                Ok(Vec::new())
            }
            status => Ok(status?.map(|it| it.held_partitions).unwrap_or_default()),
        }
    }

    /// Doubles a topic to `total` partitions. If that has not begun in time, it withdraws the request and returns the reason.
    pub async fn double_topic(
        &self,
        topic: &str,
        total: usize,
        within: Duration,
    ) -> Result<Option<String>, ClientError> {
        self.request_growth(topic, Some(total)).await?;
        let deadline = Instant::now() + within;
        loop {
            sleep(POLL_INTERVAL).await;
            let status = self.growth_status(topic).await?;
            if self.describe_topic(topic).await?.partitions.len() >= total {
                return Ok(None);
            }
            let status = status
                .filter(|it| it.requested_partitions == Some(total))
                .unwrap_or_default();
            if status.state == GrowthState::Blocked || Instant::now() >= deadline {
                self.request_growth(topic, None).await?;
                let silence =
                    "the controller has not responded: check the cluster with `ottla doctor`";
                return Ok(Some(
                    status.explanation().unwrap_or_else(|| silence.to_owned()),
                ));
            }
        }
    }

    /// Asks the controller to double a topic for as long as it then has at most this many partitions, or withdraws the request.
    pub async fn request_growth(
        &self,
        topic: &str,
        partitions: Option<usize>,
    ) -> Result<(), ClientError> {
        let value = partitions.map(|it| it.to_string());
        let change = AlterConfigOp::new(REQUESTED_PARTITIONS, value.as_deref());
        self.alter_configs(&ConfigResource::Topic(topic.to_owned()), &[change], false)
            .await
    }
}
