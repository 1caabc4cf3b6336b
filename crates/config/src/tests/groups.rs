//! The settings of consumer and streams groups.

use std::collections::BTreeMap;

use ottla_group_coordinator::config::{GroupConfig, MigrationPolicy, PartitionAssignor};
use ottla_metadata::config::GroupConfigDefaults;

use super::{built, rejected, set};
use crate::keys;

#[test]
fn assignors_are_named_as_in_kafka_and_java_classes_are_left_out() {
    let range = "org.apache.kafka.coordinator.group.assignor.RangeAssignor";
    let assignors = format!("group.consumer.assignors=com.example.Mine,{range}");
    let built = built(set(&[
        &assignors,
        "group.consumer.migration.policy=UPGRADE",
    ]));
    let expected = GroupConfig {
        consumer_assignors: vec![PartitionAssignor::Range],
        migration_policy: MigrationPolicy::Upgrade,
        ..GroupConfig::default()
    };
    assert_eq!(built.config.groups, expected);
    assert!(
        built
            .warnings
            .iter()
            .any(|it| it.contains("com.example.Mine is ignored"))
    );
}

#[test]
fn a_session_must_outlast_the_time_between_heartbeats() {
    let lines = rejected(set(&["group.streams.session.timeout.ms=5000"]));
    assert!(lines[0].ends_with("greater than group.streams.heartbeat.interval.ms, which is 5000"));
}

/// The metadata has a table of its own, since it cannot depend on this crate.
#[test]
fn group_configs_have_the_defaults_and_bounds_of_these_settings() {
    let all = keys::all().filter_map(|key| Some((key.name.to_owned(), key.default?.to_owned())));
    let (explicit, implicit) = (
        GroupConfigDefaults::new(&all.collect()),
        GroupConfigDefaults::default(),
    );
    let internal = [
        "streams.task.offset.interval.ms",
        "streams.acceptable.recovery.lag",
    ];
    let public = implicit
        .describe(&BTreeMap::new())
        .into_iter()
        .map(|it| it.name);
    for name in public.chain(internal) {
        for value in [None, Some("0"), Some("2147483647")] {
            let configs = value
                .iter()
                .map(|it| (name.to_owned(), (*it).to_owned()))
                .collect();
            assert_eq!(
                explicit.number(&configs, name),
                implicit.number(&configs, name),
                "{name}"
            );
        }
    }
}
