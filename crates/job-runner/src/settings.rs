//! What the metadata says about the job of one partition. It is read again before each step.

use std::collections::BTreeSet;

use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::jobs::{JobPrincipal, is_paused, job_configs};
use ottla_broker_state::topic_settings::TopicSettings;
use ottla_broker_state::transactions::{EPOCH_PER_TRANSACTION, transaction_version};
use ottla_job_rules::output::{RoutedTopic, Routes};
use ottla_job_rules::placement::TargetPartitions;
use ottla_metadata::config::Forwarding;
use ottla_metadata::image::{Configs, MetadataImage, TopicImage};
use ottla_protocol::extensions::jobs::{SKIP, forwarding_group, parse_partition_offset};
use ottla_protocol::{Offset, TopicId};

pub(crate) struct JobSettings {
    pub(crate) is_paused: bool,
    /// For people.
    pub(crate) principal: String,
    /// The error says why the job has to wait.
    pub(crate) work: Result<JobWork, String>,
}

pub(crate) struct JobWork {
    pub(crate) routes: Routes,
    pub(crate) principal: JobPrincipal,
    pub(crate) is_by_key: bool,
    /// The records to drop if they are rejected.
    pub(crate) skipped: BTreeSet<Offset>,
}

impl JobSettings {
    /// Returns `None` if the topic is deleted or does not forward its records.
    pub(crate) fn read(
        broker: &BrokerContext,
        (topic_id, partition): (TopicId, i32),
        settings: &TopicSettings,
    ) -> Option<JobSettings> {
        let image = broker.metadata_cache.current();
        let (topic, forwarding) = (image.topic_by_id(topic_id)?, settings.forwarding()?);
        let (group, principal) = (
            forwarding_group(&topic.name),
            JobPrincipal::of_topic(&forwarding.principal, &topic.configs),
        );
        let name = principal.as_ref().map(|it| it.peer().principal.to_string());
        let work = checked(broker, topic, forwarding, principal).and_then(|principal| {
            let routes = Routes {
                source: topic.name.to_string(),
                source_id: topic_id.to_string(),
                partition: partition as usize,
                target: routed(&image, (&group, &topic.name), &forwarding.to)?,
                dead: forwarding
                    .dead_to
                    .as_ref()
                    .map(|it| routed(&image, (&group, &topic.name), it))
                    .transpose()?,
                group: forwarding.group.clone().unwrap_or_else(|| group.clone()),
                retry: settings.retry_policy(),
            };
            let skipped = skipped_offsets(job_configs(&image, &group), partition);
            Ok(JobWork {
                routes,
                principal,
                is_by_key: forwarding.is_by_key,
                skipped,
            })
        });
        Some(JobSettings {
            is_paused: is_paused(&image, &group),
            principal: name.unwrap_or_default(),
            work,
        })
    }
}

pub(crate) fn skipped_offsets(configs: Option<&Configs>, partition: i32) -> BTreeSet<Offset> {
    let items = configs
        .and_then(|it| it.get(SKIP))
        .into_iter()
        .flat_map(|it| it.split(','));
    items
        .filter_map(parse_partition_offset)
        .filter(|it| it.0 == partition)
        .map(|it| it.1)
        .collect()
}

pub(crate) fn check_transactions(broker: &BrokerContext) -> Result<(), String> {
    if transaction_version(broker) < EPOCH_PER_TRANSACTION {
        return Err("jobs need the feature transaction.version at level 2: raise it with `ottla cluster set-feature`".to_owned());
    }
    Ok(())
}

fn checked(
    broker: &BrokerContext,
    topic: &TopicImage,
    forwarding: &Forwarding,
    principal: Option<JobPrincipal>,
) -> Result<JobPrincipal, String> {
    check_transactions(broker)?;
    let principal = principal.ok_or("the job has no user: run `ottla job transfer`")?;
    let targets = [&forwarding.to]
        .into_iter()
        .chain(&forwarding.dead_to)
        .map(String::as_str);
    principal
        .obstacle(broker, [&*topic.name], targets)
        .map_or(Ok(principal), Err)
}

fn routed(
    image: &MetadataImage,
    (group, source): (&str, &str),
    name: &str,
) -> Result<RoutedTopic, String> {
    let topic = image.topic(name).ok_or_else(|| {
        format!("topic {name} does not exist: create it, or choose another target")
    })?;
    Ok(RoutedTopic {
        name: name.to_owned(),
        partitions: TargetPartitions {
            count: topic.partitions.len(),
            base: image.placement_base(group, source, name),
        },
    })
}
