//! DescribeShareGroupOffsets: the start offsets of share groups, and how many records they have not finished.

use std::sync::Arc;

use futures::StreamExt;
use futures::future::join_all;
use ottla_broker_state::access::{Reply, VisibleResources};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::limits::{SHARE_TASK_OPERATIONS_AT_ONCE_MAX, SHARE_TASK_TIMEOUT};
use ottla_broker_state::share::{ShareFailure, end_offset, operate_patiently};
use ottla_group_coordinator::operations::GroupRejection;
use ottla_group_coordinator::state::ShareGroup;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::messages::share_offsets::{
    ShareOffsetsGroup, ShareOffsetsGroupQuery, ShareOffsetsPartition, ShareOffsetsTopic,
    ShareOffsetsTopicQuery,
};
use ottla_protocol::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
};
use ottla_protocol::{ErrorCode, Offset};
use ottla_share::key::SharePartitionKey;
use ottla_share::state::ShareStateOperation;
use tokio::time::Instant;

use super::describe::find_group;
use super::session::error_fields;
use crate::handlers::groups::modern::{ServedProtocol, text};

/// A topic of a request, and whether the client may describe it.
type AskedTopic = (ShareOffsetsTopicQuery, bool);

pub(crate) fn handle(call: RequestContext<'_>, request: DescribeShareGroupOffsetsRequest) -> Reply {
    let (access, groups) = call.authorize_each(request.groups, |group| {
        ServedProtocol::Share
            .admit(call, Operation::Describe, &group.group_id)
            .1
    });
    let groups: Vec<_> = groups
        .map(|(group, admitted)| describe(call, group, admitted))
        .collect();
    access.later(async move {
        DescribeShareGroupOffsetsResponse {
            groups: join_all(groups).await,
            ..DescribeShareGroupOffsetsResponse::default()
        }
    })
}

fn describe(
    call: RequestContext<'_>,
    ShareOffsetsGroupQuery {
        group_id, topics, ..
    }: ShareOffsetsGroupQuery,
    admitted: Result<(), GroupRejection>,
) -> impl Future<Output = ShareOffsetsGroup> + Send + use<> {
    let named = topics.iter().flatten().filter(|_| admitted.is_ok());
    let is_allowed = |name: &str| call.is_authorized(Operation::Describe, AclResource::Topic(name));
    let named: Vec<AskedTopic> = named
        .map(|it| (it.clone(), is_allowed(&it.topic_name)))
        .collect();
    let group = (admitted.is_ok() && topics.is_none()).then(|| find_group(call, &group_id, false));
    let (broker, (_, visible)) = (Arc::clone(call.broker), call.visible(Operation::Describe));
    let deadline = Instant::now() + SHARE_TASK_TIMEOUT;
    async move {
        let mut response = ShareOffsetsGroup::default();
        let asked = match group {
            None => admitted.map(|()| named),
            Some(group) => match group.await {
                Ok((group, _)) => Ok(initialized(
                    &group,
                    &broker.metadata_cache.current(),
                    &visible,
                )),
                Err(rejection)
                    if matches!(
                        rejection.error,
                        ErrorCode::GroupIdNotFound | ErrorCode::InvalidGroupId
                    ) =>
                {
                    Ok(Vec::new())
                }
                Err(rejection) => Err(rejection),
            },
        };
        match asked {
            Ok(asked) => {
                for topic in asked {
                    response
                        .topics
                        .push(describe_topic(&broker, &group_id, topic, deadline).await);
                }
            }
            Err(rejection) => {
                (response.error_code, response.error_message) = error_fields(Err(rejection))
            }
        }
        ShareOffsetsGroup {
            group_id,
            ..response
        }
    }
}

fn initialized(
    group: &ShareGroup,
    image: &MetadataImage,
    visible: &VisibleResources,
) -> Vec<AskedTopic> {
    let states = group.state_partitions();
    let topics = states.initialized.iter().filter_map(|(id, it)| {
        let name = &image.topic_by_id(*id)?.name;
        let topic = ShareOffsetsTopicQuery {
            topic_name: text(name),
            partitions: it.partitions.iter().copied().collect(),
            ..ShareOffsetsTopicQuery::default()
        };
        visible
            .contain(AclResource::Topic(name))
            .then_some((topic, true))
    });
    topics.collect()
}

async fn describe_topic(
    broker: &Arc<BrokerContext>,
    group_id: &str,
    (asked, is_allowed): AskedTopic,
    deadline: Instant,
) -> ShareOffsetsTopic {
    let topic = broker
        .metadata_cache
        .current()
        .topic(&asked.topic_name)
        .cloned();
    let topic = &topic.filter(|_| is_allowed);
    let partitions = futures::stream::iter(asked.partitions).map(|partition| async move {
        let mut described = ShareOffsetsPartition {
            partition_index: partition,
            start_offset: -1,
            ..ShareOffsetsPartition::default()
        };
        let result = match topic
            .as_ref()
            .filter(|it| it.partition(partition).is_some())
        {
            Some(topic) => {
                let key = SharePartitionKey {
                    group_id: group_id.to_owned(),
                    topic_id: topic.id,
                    partition,
                };
                let filled = fill(broker, &key, &mut described, deadline).await;
                filled.map_err(|failure| GroupRejection::new(failure.code(), failure.message()))
            }
            None if is_allowed => Ok(()),
            None => Err(ErrorCode::TopicAuthorizationFailed.into()),
        };
        (described.error_code, described.error_message) = error_fields(result);
        described
    });
    ShareOffsetsTopic {
        topic_name: asked.topic_name,
        topic_id: topic.as_ref().map(|it| it.id).unwrap_or_default(),
        partitions: partitions
            .buffered(SHARE_TASK_OPERATIONS_AT_ONCE_MAX)
            .collect()
            .await,
        ..ShareOffsetsTopic::default()
    }
}

async fn fill(
    broker: &Arc<BrokerContext>,
    key: &SharePartitionKey,
    described: &mut ShareOffsetsPartition,
    deadline: Instant,
) -> Result<(), ShareFailure> {
    let Some(state) =
        operate_patiently(broker, key, ShareStateOperation::Summarize, deadline).await?
    else {
        return Ok(());
    };
    let progress = state.progress;
    (described.start_offset, described.leader_epoch) =
        (progress.start_offset.0, state.leader_epoch.0);
    if progress.start_offset >= Offset::ZERO && progress.finished_count >= 0 {
        let end = end_offset(broker, (key.topic_id, key.partition)).await?;
        described.lag = (end - progress.start_offset)
            .saturating_sub(progress.finished_count.into())
            .max(0);
    }
    Ok(())
}
