//! What brokers report about disaster recovery, and unclean leader elections.

use bytes::Bytes;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::recovery::{
    PLAN_ELECTIONS, PartitionPlan, RECOVERY_TAG, RecoveryReport,
};
use ottla_protocol::messages::elect_leaders_request::TopicPartitions;
use ottla_protocol::messages::{
    ElectLeadersRequest, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    TopicName,
};

use super::Admin;
use super::reassignments::check;
use crate::error::ClientError;
use crate::wire::str_bytes;

/// The election type of ElectLeaders (KIP-460).
const UNCLEAN: i8 = 1;

impl Admin<'_> {
    /// What one broker knows about copies, lost records and recoveries. `None` if it is not Ottla.
    pub async fn describe_recovery(
        &self,
        node: NodeId,
    ) -> Result<Option<RecoveryReport>, ClientError> {
        let build = |_| self.recovery_request(b"");
        read_report(&self.client.send_to_node(node, build).await?)
    }

    /// What unclean elections would do with the partitions that cannot elect a leader. Changes nothing. `None` if the
    /// broker is not Ottla.
    pub async fn plan_unclean_elections(&self) -> Result<Option<Vec<PartitionPlan>>, ClientError> {
        let build = |_| self.recovery_request(PLAN_ELECTIONS);
        let attempt = |_| async { read_report(&self.client.send_to_controller(build).await?) };
        Ok(self.client.retry(attempt).await?.map(|it| it.elections))
    }

    /// The same, as one broker sees it. It also responds while there is no controller.
    pub async fn plan_unclean_elections_on(
        &self,
        node: NodeId,
    ) -> Result<Option<Vec<PartitionPlan>>, ClientError> {
        let build = |_| self.recovery_request(PLAN_ELECTIONS);
        Ok(read_report(&self.client.send_to_node(node, build).await?)?.map(|it| it.elections))
    }

    fn recovery_request(&self, field: &'static [u8]) -> ListPartitionReassignmentsRequest {
        ListPartitionReassignmentsRequest::default()
            .with_timeout_ms(self.broker_timeout_ms())
            .with_topics(Some(Vec::new()))
            .with_unknown_tagged_field(RECOVERY_TAG, Bytes::from_static(field))
    }

    /// Holds unclean elections, which can lose acknowledged records. Returns the outcome for each partition, by topic and
    /// number.
    pub async fn elect_unclean_leaders(
        &self,
        partitions: &[(&str, i32)],
    ) -> Result<Vec<((String, i32), Result<(), ClientError>)>, ClientError> {
        let build = |_| {
            let topics = partitions
                .chunk_by(|one, other| one.0 == other.0)
                .map(|of_topic| {
                    TopicPartitions::default()
                        .with_topic(TopicName::from(str_bytes(of_topic[0].0)))
                        .with_partitions(of_topic.iter().map(|it| it.1).collect())
                });
            ElectLeadersRequest::default()
                .with_election_type(UNCLEAN)
                .with_topic_partitions(Some(topics.collect()))
                .with_timeout_ms(self.broker_timeout_ms())
        };
        let attempt = |_| async {
            let response = self.client.send_to_controller(build).await?;
            check("elections", response.error_code, None)?;
            Ok(response)
        };
        let mut outcomes = Vec::new();
        for topic in self.client.retry(attempt).await?.replica_election_results {
            for one in topic.partition_result {
                let name = (topic.topic.to_string(), one.partition_id);
                let subject = format!("{}-{}", name.0, name.1);
                outcomes.push((
                    name,
                    check(&subject, one.error_code, one.error_message.as_deref()),
                ));
            }
        }
        Ok(outcomes)
    }
}

fn read_report(
    response: &ListPartitionReassignmentsResponse,
) -> Result<Option<RecoveryReport>, ClientError> {
    check(
        "recovery",
        response.error_code,
        response.error_message.as_deref(),
    )?;
    let report = response.unknown_tagged_fields.get(&RECOVERY_TAG);
    Ok(report.and_then(|json| serde_json::from_slice(json).ok()))
}
