//! The connection to the source of a link.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_client::backoff::Backoff;
use ottla_client::{Address, Client, ClientConfig, ConnectionError, TopicPartition};
use ottla_platform::work::blocking;
use ottla_protocol::extensions::links::LinkSettings;
use ottla_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use ottla_protocol::messages::{BrokerId, OffsetForLeaderEpochRequest, StrBytes, TopicName};
use ottla_protocol::{ErrorCode, LeaderEpoch, NodeId, Offset};
use ottla_storage::EpochEnd;

use crate::error::{LinkError, cannot_read, invalid};
use crate::rules::logs::contradict;

pub(crate) const CLIENT_ID: &str = "ottla-link";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// A partition without a leader must not hold up the others for long.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Of a batch that is decompressed for a comparison.
const RECORDS_BYTES_MAX: usize = 16 << 20;

/// It connects when it is first used.
#[derive(Default)]
pub(crate) struct Source(Option<Client>);

impl Source {
    /// Returns a client that knows these topics, and the errors of those that it lacks.
    ///
    /// # Errors
    /// The source cannot be reached, or is another cluster.
    pub(crate) async fn look_up(
        &mut self,
        broker: &BrokerContext,
        link: &LinkSettings,
        topics: &[&str],
    ) -> Result<(Client, BTreeMap<Arc<str>, ErrorCode>), LinkError> {
        let client = match self.0.take() {
            Some(client) => client,
            None => Client::connect(client_config(broker, link)?)
                .await
                .map_err(cannot_read)?,
        };
        let (client, errors) = client
            .with_current_topics(topics)
            .await
            .map_err(cannot_read)?;
        let found = client.view().cluster_id.clone().unwrap_or_default();
        if found != link.cluster_id {
            return Err(LinkError::OtherCluster {
                servers: link.servers.clone(),
                found,
                expected: link.cluster_id.clone(),
            });
        }
        self.0 = Some(client.clone());
        Ok((client, errors))
    }
}

fn client_config(broker: &BrokerContext, link: &LinkSettings) -> Result<ClientConfig, LinkError> {
    let mut config = ClientConfig {
        client_id: CLIENT_ID.to_owned(),
        connect_timeout: CONNECT_TIMEOUT,
        request_timeout: REQUEST_TIMEOUT,
        call_timeout: CALL_TIMEOUT,
        topic_wait: Duration::ZERO,
        backoff: Backoff {
            initial: Duration::from_millis(20),
            max: Duration::from_millis(500),
        },
        seed: Some(broker.random.lock().next_u64()),
        ..ClientConfig::new(Address::parse_list(&link.servers).map_err(invalid)?)
    };
    config.security.aws_hosts = Some(broker.config.jobs.link_aws_hosts.clone());
    for (name, value) in &link.client {
        if !config.security.set(name, value).map_err(invalid)? {
            return Err(LinkError::UnsupportedConfig(name.clone()));
        }
    }
    Ok(config)
}

/// Asks a leader where leader epochs end. Each partition comes with that epoch and its current one. Returns `None` if the
/// source does not serve this request, as Azure Event Hubs does not.
pub(crate) async fn epoch_ends(
    client: &Client,
    leader: NodeId,
    asked: &[(TopicPartition, LeaderEpoch, LeaderEpoch)],
) -> Result<Option<BTreeMap<TopicPartition, Result<EpochEnd, ErrorCode>>>, LinkError> {
    let mut topics = BTreeMap::<&str, Vec<_>>::new();
    for (source, epoch, current) in asked {
        let asked = OffsetForLeaderPartition::default()
            .with_partition(source.partition)
            .with_leader_epoch(epoch.0);
        topics
            .entry(&source.topic)
            .or_default()
            .push(asked.with_current_leader_epoch(current.0));
    }
    if topics.is_empty() {
        return Ok(Some(BTreeMap::new()));
    }
    let topics = topics.into_iter().map(|(name, partitions)| {
        OffsetForLeaderTopic::default()
            .with_topic(TopicName(StrBytes::from_string(name.to_owned())))
            .with_partitions(partitions)
    });
    let request = OffsetForLeaderEpochRequest::default().with_topics(topics.collect());
    let build = |version| {
        if version < 3 {
            request.clone()
        } else {
            request.clone().with_replica_id(BrokerId(-1))
        }
    };
    let connection = client.connection(leader).await.map_err(cannot_read)?;
    let response = match connection.call_with(build).await {
        Err(ConnectionError::Unsupported { .. }) => return Ok(None),
        response => response.map_err(cannot_read)?,
    };
    let ends = response.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| {
            let end = match ErrorCode::from_code(it.error_code) {
                ErrorCode::None => Ok(EpochEnd {
                    epoch: LeaderEpoch(it.leader_epoch),
                    end_offset: Offset(it.end_offset),
                }),
                code => Err(code),
            };
            (TopicPartition::new(topic.topic.as_str(), it.partition), end)
        })
    });
    Ok(Some(ends.collect()))
}

/// Whether two partitions have different batches just before an offset. A source without leader epochs is a service that only
/// speaks Kafka's protocol, and may form other batches for each response, so its last record is compared instead.
pub(crate) async fn last_batches_differ(
    sides: [(&Client, &TopicPartition); 2],
    (end, has_epochs): (Offset, bool),
) -> Result<bool, LinkError> {
    let (last, mut batches) = (end.saturating_add(-1), Vec::new());
    for (client, partition) in sides.into_iter().filter(|_| end > Offset::ZERO) {
        match client.admin().read_one_batch(partition, last).await {
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {}
            read => batches.extend(read?.batches.first().cloned()),
        }
    }
    if !has_epochs {
        let compare = move || {
            let mut found = batches.iter().filter_map(|batch| {
                let mut records = batch.records(RECORDS_BYTES_MAX).ok()?.map_while(Result::ok);
                records
                    .find(|it| it.offset == last)
                    .map(|it| (it.key, it.value))
            });
            found
                .next()
                .zip(found.next())
                .is_some_and(|it| it.0 != it.1)
        };
        return blocking(compare).await.map_err(invalid);
    }
    let headers = Vec::from_iter(batches.iter().map(|it| it.header));
    Ok(contradict(last, headers.first(), headers.get(1)))
}
