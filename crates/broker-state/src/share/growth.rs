//! Where a share group is in the parents of a topic that grows.

use std::collections::BTreeMap;

use futures::future::join_all;
use ottla_protocol::{Offset, TopicId};
use ottla_share::key::SharePartitionKey;
use ottla_share::state::ShareStateOperation;

use super::coordinator::operate;
use super::group_config::ShareGroupConfig;
use crate::context::BrokerContext;

/// The start offsets that are known of a group in the first `partitions` of a topic. Returns `None` unless the group delivers
/// in the order of keys.
pub(crate) async fn ordered_start_offsets(
    broker: &BrokerContext,
    group_id: &str,
    topic_id: TopicId,
    partitions: i32,
) -> Option<BTreeMap<i32, Offset>> {
    if !ShareGroupConfig::of(broker, group_id)
        .settings
        .is_ordered_by_key
    {
        return None;
    }
    let mut asked = Vec::new();
    for partition in 0..partitions {
        let key = SharePartitionKey {
            group_id: group_id.to_owned(),
            topic_id,
            partition,
        };
        asked.push(async move {
            let state = operate(broker, &key, ShareStateOperation::Summarize)
                .await
                .ok()??;
            Some((partition, state.progress.start_offset)).filter(|it| it.1 >= Offset::ZERO)
        });
    }
    Some(join_all(asked).await.into_iter().flatten().collect())
}
