//! What a restore prints: the warnings before it changes anything, and the result afterwards.

use std::collections::BTreeMap;

use ottla_protocol::extensions::job_kind::JobKind;
use serde_json::json;

use super::plan::RestorePlan;
use super::settings::TopicSettings;
use crate::commands::backup::manifest::{HELD_RECORDS, OMITTED_RECORDS};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::output::Output;
use crate::quantities::counted;
use crate::topic_configs::ConfigValues;

pub(super) fn warnings(plan: &RestorePlan) {
    let manifest = &plan.manifest;
    let unknown = plan.topics.iter().filter(|it| it.settings.lacks_retention);
    let unknown: Vec<String> = unknown.map(|it| it.topic.name.clone()).collect();
    for (what, names) in [
        (
            "record offsets are renumbered from 0, and group offsets are adjusted to match, in these partitions",
            &renumbered(plan),
        ),
        (
            "these users are not restored because --passwords has no password for them \
             (add them with `ottla user create`)",
            &plan.users_without_password,
        ),
        (
            "secret configs are not in the backup; set them with `ottla config alter`",
            &manifest.secret_configs,
        ),
        (
            "these jobs are restored paused; start each with `ottla job resume`",
            &paused_jobs(plan),
        ),
        (
            "the secrets and secret headers of these push subscriptions are not in the backup; set them with \
             `ottla push rotate-secret` and `ottla push update`",
            &Vec::from_iter(
                manifest
                    .jobs()
                    .into_iter()
                    .filter(|it| it.kind == JobKind::Push)
                    .map(|it| it.name),
            ),
        ),
        (
            "these running jobs read a restored topic, so they are paused; they continue from the positions in the backup, \
             or else from the start, and may repeat results; check each with `ottla job describe`, and start it with \
             `ottla job resume`",
            &Vec::from_iter(plan.live_jobs.iter().map(|it| it.name.clone())),
        ),
        (OMITTED_RECORDS, &manifest.omitted_partitions()),
        (HELD_RECORDS, &manifest.held_partitions()),
        (
            "these defaults of the old cluster are not restored",
            &plan.rules.replaced_defaults(),
        ),
        (
            "the old cluster's defaults are set as topic-level configs on these topics",
            &listed(&by_topic(plan, |it| &it.preserved)),
        ),
        (
            "check that this cluster's default retention and cleanup policy suit these topics, because their own \
             settings are skipped or not in the backup",
            &unknown,
        ),
    ] {
        if !names.is_empty() {
            message!("ottla: {what}: {}", escaped(&some_of(names)));
        }
    }
    if plan.contents.header_names_not_utf8 > 0 {
        let names = counted(plan.contents.header_names_not_utf8, "header name");
        message!("ottla: invalid UTF-8 bytes are replaced with U+FFFD in {names}");
    }
    if plan.progress.records_deleted > 0 {
        let records = counted(plan.progress.records_deleted, "record");
        message!(
            "ottla: the cluster has deleted {records} that an earlier run restored; to restore a topic again \
             under a new name, use --topic with --as"
        );
    }
    // Each topic is named, because the user needs the values to set them again.
    for (what, topics) in [
        (
            "because of --keep-expired=false, these retention limits delete restored records immediately",
            by_topic(plan, |it| &it.exceeded),
        ),
        (
            "these topic configs could delete restored records immediately, so they are turned off; set the \
             limits that you need with `ottla config alter topic`",
            by_topic(plan, |it| &it.lifted),
        ),
    ] {
        if !topics.is_empty() {
            message!("ottla: {what}:");
        }
        for topic in listed(&topics) {
            message!("  {}", escaped(&topic));
        }
    }
}

pub(super) fn result(
    plan: &RestorePlan,
    is_dry_run: bool,
    as_json: bool,
) -> Result<(), CommandError> {
    let deleted = plan.progress.records_deleted;
    let in_backup: i64 = plan.contents.partitions.values().map(|it| it.records).sum();
    let records = in_backup - deleted;
    if !as_json {
        let done = if is_dry_run {
            "would restore"
        } else {
            "restored"
        };
        message!(
            "{done} {}, {}",
            plan.manifest.summary(),
            counted(records, "record")
        );
        return Ok(());
    }
    let written: i64 = plan.progress.records.values().sum();
    let mut object = plan.manifest.counts_json();
    object["records"] = json!(records);
    object["records_already_there"] = json!(written - deleted);
    object["renumbered_partitions"] = json!(renumbered(plan));
    object["users_without_password"] = json!(plan.users_without_password);
    object["preserved_defaults"] = json!(by_topic(plan, |it| &it.preserved));
    object["exceeded_retention"] = json!(by_topic(plan, |it| &it.exceeded));
    object["disabled_retention"] = json!(by_topic(plan, |it| &it.lifted));
    object["paused_jobs"] = json!(paused_jobs(plan));
    object["dry_run"] = json!(is_dry_run);
    let mut output = Output::new();
    output.json(&object)?;
    Ok(output.finish()?)
}

fn paused_jobs(plan: &RestorePlan) -> Vec<String> {
    plan.manifest.jobs().into_iter().map(|it| it.name).collect()
}

fn renumbered(plan: &RestorePlan) -> Vec<String> {
    let changed = plan
        .contents
        .partitions
        .iter()
        .filter(|(_, it)| it.offsets_change);
    changed
        .map(|(partition, _)| partition.to_string())
        .collect()
}

fn by_topic(
    plan: &RestorePlan,
    choose: fn(&TopicSettings) -> &ConfigValues,
) -> BTreeMap<&str, &ConfigValues> {
    let all = plan
        .topics
        .iter()
        .map(|it| (it.topic.name.as_str(), choose(&it.settings)));
    all.filter(|(_, configs)| !configs.is_empty()).collect()
}

/// For example `orders (retention.ms=1000)`.
fn listed(topics: &BTreeMap<&str, &ConfigValues>) -> Vec<String> {
    let items = topics.iter().map(|(topic, configs)| {
        let pairs = configs
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        format!("{topic} ({})", pairs.collect::<Vec<_>>().join(", "))
    });
    items.collect()
}
