//! Decides whether a record may return to the topic that it came from. It may only if that repeats it for nobody else.

use std::collections::BTreeMap;

use futures::StreamExt;
use ottla_client::admin::ConfigResource;
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::{Client, ClientError};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::jobs::EXPECTED_OFFSETS;

use crate::queue::DeadLetterQueue;

/// The code of the ACL operation DESCRIBE. Without it on the cluster, a list of the groups can be incomplete.
const DESCRIBE: i8 = 8;

/// By topic, why records must not return to it. It has only topics that a redrive trusts.
#[derive(Default)]
pub(crate) struct OtherReaders(BTreeMap<String, Option<String>>);

impl OtherReaders {
    pub(crate) async fn objection(
        &mut self,
        queue: &DeadLetterQueue,
        topic: &str,
    ) -> Option<String> {
        if !self.0.contains_key(topic) {
            let found = harm(queue, topic).await.unwrap_or_else(|error| {
                Some(format!(
                    "it cannot be checked who else reads topic {topic}: {error}"
                ))
            });
            let found = found.map(|it| {
                format!(
                    "{it}; choose a topic that only this group reads with --to, or repeat the record for all readers \
                     with --to {topic}"
                )
            });
            self.0.insert(topic.to_owned(), found);
        }
        self.0[topic].clone()
    }
}

pub(crate) async fn has_expected_offsets(
    client: &Client,
    topic: &str,
) -> Result<bool, ClientError> {
    let resource = ConfigResource::Topic(topic.to_owned());
    let configs = client.admin().describe_configs(&resource, false).await?;
    let expected = configs.into_iter().find(|it| it.name == EXPECTED_OFFSETS);
    let value = expected.and_then(|it| it.value);
    Ok(value.is_some_and(|it| !it.trim().eq_ignore_ascii_case("false")))
}

async fn harm(queue: &DeadLetterQueue, topic: &str) -> Result<Option<String>, ClientError> {
    let (client, admin) = (&queue.client, queue.client.admin());
    if has_expected_offsets(client, topic).await? {
        return Ok(Some(format!(
            "topic {topic} has expected offsets, and the history of the key would have the event twice"
        )));
    }
    let repeats =
        |reader| format!("{reader} also reads topic {topic}, and would receive the record twice");
    let jobs = admin.jobs().await?;
    if let Some(job) = jobs
        .iter()
        .find(|it| &*it.topic == topic && it.group() != queue.group)
    {
        return Ok(Some(repeats(format!("job {}", job.name))));
    }
    admin.check_coordinators().await?;
    let mut groups = admin.list_groups(&[]).await?;
    groups.retain(|it| it.id != queue.group);
    let others = futures::stream::iter(groups).map(|group| async move {
        let topics = client.admin().topics_read_by(&group).await;
        (group.id, topics)
    });
    let mut others = others.buffered(GROUPS_IN_FLIGHT_MAX);
    while let Some((group, topics)) = others.next().await {
        let is_deleted = topics
            .as_ref()
            .is_err_and(|it| it.code() == Some(ErrorCode::GroupIdNotFound));
        if !is_deleted && topics?.contains(topic) {
            return Ok(Some(repeats(format!("group {group}"))));
        }
    }
    Ok(admin.cluster_operations().await.denies(DESCRIBE).then(|| {
        format!("without the DESCRIBE permission on the cluster, you cannot see who else reads topic {topic}")
    }))
}
