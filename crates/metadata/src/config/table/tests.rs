//! The table agrees with that of Kafka, and is well-formed.

use std::collections::BTreeMap;

use super::*;

/// One row per key, taken from a released Kafka 4.4: name, type, default, valid values,
/// importance, internal, broker settings.
const KAFKA: &str = include_str!("../../../testdata/kafka-4.4-topic-configs.tsv");

#[test]
fn the_table_is_ordered_by_name() {
    assert!(TOPIC_KEYS.is_sorted_by(|one, next| one.name < next.name));
}

#[test]
fn kafkas_keys_have_kafkas_type_default_range_and_broker_settings() {
    let mut ours: BTreeMap<_, _> = TOPIC_KEYS.iter().map(|key| (key.name, key)).collect();
    for row in KAFKA.lines().skip(1) {
        let columns: Vec<&str> = row.split('\t').collect();
        let name = columns[0];
        let key = ours
            .remove(name)
            .unwrap_or_else(|| panic!("{name} is missing"));
        assert_eq!(key.kind.name(), columns[1], "{name}");
        let default = columns[2].trim_matches(['[', ']']);
        assert_eq!(key.default.unwrap_or("null"), default, "{name}");
        let internal = key.visibility == ConfigVisibility::Internal;
        assert_eq!(internal.to_string(), columns[5], "{name}");
        if !internal {
            assert_eq!(key.validator.to_string(), columns[3], "{name}");
        }
        let settings = columns[6].replace("(converted)", "");
        let settings: Vec<&str> = settings.split(',').filter(|one| !one.is_empty()).collect();
        let synonyms: Vec<&str> = key.synonyms.iter().map(|one| one.name).collect();
        assert_eq!(synonyms, settings, "{name}");
    }
    ours.retain(|_, key| {
        !matches!(
            key.visibility,
            ConfigVisibility::WhereSet | ConfigVisibility::Hidden
        )
    });
    let rest: Vec<_> = ours.keys().copied().collect();
    assert_eq!(rest, ["ottla.flush"]);
    assert!(
        ours.values()
            .all(|key| key.visibility == ConfigVisibility::Ottla)
    );
}

#[test]
fn each_key_is_documented_in_one_line() {
    for key in TOPIC_KEYS {
        let text = key.documentation;
        assert!(
            text.ends_with('.') && !text.contains(['\n', '\t']),
            "{}",
            key.name
        );
        assert!(!text.contains("  "), "{}", key.name);
    }
}

#[test]
fn only_known_names_are_found() {
    assert_eq!(topic_key("segment.ms").unwrap().name, "segment.ms");
    assert!(topic_key("segment").is_none() && topic_key("").is_none());
}
