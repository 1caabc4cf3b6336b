//! Finds out whether a redriven record reaches a compacted topic, directly or through jobs. A topic whose key index has
//! only the latest record counts as one.

use ottla_client::admin::{ConfigResource, Job};
use ottla_job_rules::redriven::reached_topics;
use ottla_protocol::CleanupPolicy;
use ottla_protocol::extensions::lookup::{KEY_INDEX, KeyIndex};

use crate::queue::DeadLetterQueue;
use crate::reader::if_exists;

/// Whether a record of `target` may reach a compacted topic. `reader` is given if only that job reads the target. Its
/// source then counts too, because a newer record there has replaced the old one for the job.
pub(crate) async fn may_reach_compacted_topic(
    queue: &DeadLetterQueue,
    target: &str,
    reader: Option<&Job>,
) -> bool {
    let Ok(jobs) = queue.client.admin().jobs().await else {
        return true;
    };
    let first = reader.map_or_else(|| vec![target], |it| it.target_topics().collect());
    let mut topics = reached_topics(first, |topic| {
        let readers = jobs.iter().filter(|it| &*it.topic == topic);
        readers.flat_map(Job::target_topics).collect()
    });
    topics.extend(reader.map(|it| &*it.topic));
    for topic in topics {
        if is_compacted(queue, topic).await {
            return true;
        }
    }
    false
}

async fn is_compacted(queue: &DeadLetterQueue, topic: &str) -> bool {
    let (admin, resource) = (
        queue.client.admin(),
        ConfigResource::Topic(topic.to_owned()),
    );
    if matches!(if_exists(admin.describe_topic(topic).await), Ok(None)) {
        return false;
    }
    // A topic whose configs cannot be read may be compacted.
    admin
        .describe_configs(&resource, false)
        .await
        .ok()
        .is_none_or(|configs| {
            configs
                .iter()
                .any(|entry| match (&*entry.name, &entry.value) {
                    ("cleanup.policy", Some(policy)) => CleanupPolicy::parse(policy).compact,
                    (KEY_INDEX, Some(index)) => KeyIndex::of_config(index) == KeyIndex::Latest,
                    _ => false,
                })
        })
}
