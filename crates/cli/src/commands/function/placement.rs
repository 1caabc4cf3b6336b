//! Warns if a new or changed function could give wrong results without failing. A check is skipped if it cannot be made.

use ottla_client::admin::Job;
use ottla_client::{Client, IsolationLevel, OffsetSpec};
use ottla_protocol::extensions::job_definition::{FUNCTION_JQ, FUNCTION_PARTITIONER, PLACEMENT};

use crate::commands::schema::cache::SchemaCache;
use crate::escape::escaped;
use crate::scan;
use crate::topic_configs::read_topics;

/// A path such as `.value.pay.card` does not reach into a value that is under the name of its type.
pub(super) async fn warn_of_named_types(mut schemas: SchemaCache, job: &Job) {
    let Some(program) = job
        .configs
        .get(FUNCTION_JQ)
        .filter(|it| it.contains(".value"))
    else {
        return;
    };
    let Ok(Some(found)) = schemas.named(&format!("{}-value", job.topic)).await else {
        return;
    };
    for (field, name) in found.schema.named_records() {
        if program.contains(&field) && !program.contains(&name) {
            let (field, name) = (escaped(&field), escaped(&name));
            eprintln!(
                "warning: a value of type {name} in the union {field} can appear as {{\"{name}\": {{…}}}}, and the program does not \
                 mention that name: to reach its fields, also use a path with [\"{name}\"]"
            );
        }
    }
}

/// An earlier function may have followed the partitions of the source before one of the topics has grown.
pub(super) async fn warn_of_placement(client: &Client, job: &Job) {
    let admin = client.admin();
    let count_of =
        async |topic: &str| Some(admin.describe_topic(topic).await.ok()?.partitions.len());
    let has_rule = [FUNCTION_PARTITIONER, PLACEMENT]
        .iter()
        .any(|it| job.configs.contains_key(*it));
    let Some(own) = count_of(&job.topic).await.filter(|_| !has_rule) else {
        return;
    };
    for target in job.target_topics() {
        let Some(other) = count_of(target).await else {
            continue;
        };
        let base = own.min(other).max(1);
        if own != other
            && own.max(other).is_multiple_of(base)
            && has_values(client, target, other).await
        {
            let (target, group) = (escaped(target), job.group());
            eprintln!(
                "warning: the compacted topic {target} already has records, and the function places keys with murmur2 because the \
                 numbers of partitions differ. If an earlier function began when both topics had {base}, keep its keys in place with \
                 `ottla config alter group {group} --set {PLACEMENT}={target}:{base}`"
            );
        }
    }
}

/// Whether a topic is compacted and has been written to.
async fn has_values(client: &Client, topic: &str, partitions: usize) -> bool {
    let found = read_topics(client, |it| it == topic)
        .await
        .unwrap_or_default();
    let policy = found
        .get(topic)
        .and_then(|it| it.configs.get("cleanup.policy"));
    if !policy.is_some_and(|it| it.contains("compact")) {
        return false;
    }
    let all = Vec::from_iter(scan::partitions_of(topic, partitions as i32));
    let ends = scan::offsets(
        client,
        &all,
        OffsetSpec::Latest,
        IsolationLevel::ReadUncommitted,
    )
    .await;
    ends.is_ok_and(|it| it.values().any(|end| end.0 > 0))
}
