//! The growth of topics, which only Ottla has.

use ottla_protocol::extensions::growth::{GROWTH_STATUS, GrowthStatus, REQUESTED_PARTITIONS};

use super::{Admin, AlterConfigOp, ConfigResource};
use crate::error::ClientError;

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
