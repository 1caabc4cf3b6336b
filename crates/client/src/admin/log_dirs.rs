//! The log directories of a broker, with the sizes of their replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::extensions::backlog_report::{BACKLOG_REPORT_TAG, BacklogReport};
use ottla_protocol::extensions::delay_report::{DELAY_REPORT_TAG, DelayReport};
use ottla_protocol::extensions::disk_report::{DISK_REPORT_TAG, DiskReport};
use ottla_protocol::extensions::memory_report::{MEMORY_REPORT_TAG, MemoryShortage};
use ottla_protocol::extensions::network_report::{NETWORK_REPORT_TAG, NetworkReport};
use ottla_protocol::extensions::store_report::{STORE_REPORT_TAG, StoreReport};
use ottla_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use ottla_protocol::messages::describe_log_dirs::{DescribableLogDirTopic, DescribeLogDirsResult};
use ottla_protocol::messages::{AlterReplicaLogDirsRequest, DescribeLogDirsRequest, TopicName};
use ottla_protocol::{ErrorCode, NodeId};

use super::Admin;
use super::authorization::check;
use crate::client::IfMissing;
use crate::error::ClientError;
use crate::partition::TopicPartition;
use crate::wire::str_bytes;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct LogDirDescription {
    pub path: String,
    /// Why it cannot be used.
    pub error: Option<ErrorCode>,
    /// What is wrong with its disk; only Ottla reports that.
    pub disk: Option<DiskReport>,
    /// The parts of the broker's memory budget that are short. Only Ottla reports them, with its first directory.
    pub memory: Vec<MemoryShortage>,
    /// The size of its volume; `None` if the broker does not report it.
    pub total_bytes: Option<u64>,
    pub usable_bytes: Option<u64>,
    pub is_cordoned: bool,
    pub replica_bytes: BTreeMap<TopicPartition, u64>,
}

impl Admin<'_> {
    /// Asks a broker once: that it does not answer is news to the caller.
    pub async fn describe_log_dirs(
        &self,
        node: NodeId,
    ) -> Result<Vec<LogDirDescription>, ClientError> {
        self.log_dirs(node, None).await
    }

    /// The same with only these partitions' sizes.
    pub async fn describe_log_dirs_of(
        &self,
        node: NodeId,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<Vec<LogDirDescription>, ClientError> {
        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for it in partitions {
            topics.entry(&it.topic).or_default().push(it.partition);
        }
        let topics = topics.into_iter().map(|(name, numbers)| {
            DescribableLogDirTopic::default()
                .with_topic(TopicName(str_bytes(name)))
                .with_partitions(numbers)
        });
        let topics = topics.collect();
        if !self.client.view().brokers.contains_key(&node) {
            self.client.refresh_metadata(&[], IfMissing::Fail).await?;
        }
        self.log_dirs(node, Some(topics)).await
    }

    /// Asks a broker about its object store. Returns `None` if it has none or does not report it, like Kafka, or if the
    /// user may not describe the cluster.
    pub async fn describe_store(&self, node: NodeId) -> Result<Option<StoreReport>, ClientError> {
        let json = self.broker_report(node, STORE_REPORT_TAG).await?;
        Ok(json.and_then(|json| serde_json::from_slice(&json).ok()))
    }

    /// Asks a broker how slow the others and its own machine are. Returns `None` if it does not report that.
    pub async fn describe_delays(&self, node: NodeId) -> Result<Option<DelayReport>, ClientError> {
        let json = self.broker_report(node, DELAY_REPORT_TAG).await?;
        Ok(json.and_then(|json| serde_json::from_slice(&json).ok()))
    }

    /// Asks a broker which of its connections to the others do not work. Returns `None` if it does not report that.
    pub async fn describe_network(
        &self,
        node: NodeId,
    ) -> Result<Option<NetworkReport>, ClientError> {
        let json = self.broker_report(node, NETWORK_REPORT_TAG).await?;
        Ok(json.and_then(|json| serde_json::from_slice(&json).ok()))
    }

    /// Asks a broker about the moves that it leads and the groups that have lost records. Returns `None` if it does not report that.
    pub async fn describe_backlog(
        &self,
        node: NodeId,
    ) -> Result<Option<BacklogReport>, ClientError> {
        let json = self.broker_report(node, BACKLOG_REPORT_TAG).await?;
        Ok(json.and_then(|json| serde_json::from_slice(&json).ok()))
    }

    /// The contents of a tagged field at the top level of the response.
    async fn broker_report(
        &self,
        node: NodeId,
        tag: i32,
    ) -> Result<Option<bytes::Bytes>, ClientError> {
        let build = |_| {
            let mut request = DescribeLogDirsRequest::default();
            request.0.topics = Some(Vec::new());
            request
                .0
                .unknown_tagged_fields
                .insert(tag, bytes::Bytes::new());
            request
        };
        let response = self.client.send_to_node(node, build).await?;
        Ok(response.unknown_tagged_fields.get(&tag).cloned())
    }

    /// Starts to move a broker's replica to another of its log directories.
    pub async fn move_to_log_dir(
        &self,
        node: NodeId,
        partition: &TopicPartition,
        path: &str,
    ) -> Result<(), ClientError> {
        let topic = AlterReplicaLogDirTopic::default()
            .with_name(TopicName(str_bytes(&partition.topic)))
            .with_partitions(vec![partition.partition]);
        let directory = AlterReplicaLogDir::default()
            .with_path(str_bytes(path))
            .with_topics(vec![topic]);
        let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![directory]);
        let response = self.client.send_to_node(node, |_| request.clone()).await?;
        let subject = format!("{partition} on broker {node}");
        let mut results = response.results.iter().flat_map(|it| &it.partitions);
        match results.next() {
            Some(result) => check(subject, result.error_code, None, "ALTER on the cluster"),
            None => Err(ClientError::Incomplete {
                api: "AlterReplicaLogDirs",
                subject,
            }),
        }
    }

    async fn log_dirs(
        &self,
        node: NodeId,
        topics: Option<Vec<DescribableLogDirTopic>>,
    ) -> Result<Vec<LogDirDescription>, ClientError> {
        let build = |version| {
            let mut request = DescribeLogDirsRequest::default();
            request.0.topics.clone_from(&topics);
            // Earlier versions have no tagged fields.
            if version >= 2 {
                let tagged = &mut request.0.unknown_tagged_fields;
                tagged.insert(DISK_REPORT_TAG, bytes::Bytes::new());
                tagged.insert(MEMORY_REPORT_TAG, bytes::Bytes::new());
            }
            request
        };
        let response = self.client.send_to_node(node, build).await?;
        let subject = format!("the log directories of broker {node}");
        check(
            subject,
            response.error_code,
            None,
            "DESCRIBE on the cluster",
        )?;
        Ok(response.results.iter().map(description).collect())
    }
}

fn description(result: &DescribeLogDirsResult) -> LogDirDescription {
    let mut replica_bytes = BTreeMap::new();
    for topic in &result.topics {
        let name: Arc<str> = topic.name.as_str().into();
        for replica in topic.partitions.iter().filter(|it| !it.is_future_key) {
            let partition = TopicPartition::new(name.clone(), replica.partition_index);
            replica_bytes.insert(partition, replica.partition_size.try_into().unwrap_or(0));
        }
    }
    let disk = result.unknown_tagged_fields.get(&DISK_REPORT_TAG);
    let memory = result.unknown_tagged_fields.get(&MEMORY_REPORT_TAG);
    LogDirDescription {
        memory: memory
            .and_then(|json| serde_json::from_slice(json).ok())
            .unwrap_or_default(),
        disk: disk.and_then(|json| serde_json::from_slice(json).ok()),
        path: result.log_dir.to_string(),
        error: Some(ErrorCode::from_code(result.error_code)).filter(|code| code.is_error()),
        total_bytes: result.total_bytes.try_into().ok(),
        usable_bytes: result.usable_bytes.try_into().ok(),
        is_cordoned: result.is_cordoned,
        replica_bytes,
    }
}
